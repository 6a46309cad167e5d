import { isInForce } from '@kimberlite/base';
import { revocationForTenant, revocationsMax } from '@kimberlite/kernel';
import { askWhole, type Reporter } from '@kimberlite/tooling';
import type { CheckProblem } from './checks.ts';
import type { MoveCluster } from './move-cluster.ts';

// A subject that the source has revoked is normally revoked at the target only for the moved tenant. Once the target's
// list is half full, the kernel saves entries by revoking it for all tenants. If the source has revoked the user "42",
// every tenant of the target then loses the tokens of its own user "42". This check finds that before the copy starts.

type Cells = Parameters<typeof revocationForTenant>[0];

interface Move {
  readonly tenantId: number;
  readonly source: MoveCluster;
  readonly target: MoveCluster;
  readonly reporter: Reporter;
}

/** The size of the list from which the kernel's `storeRevocation` revokes for all tenants. */
const scopedEntriesMax = revocationsMax / 2;

const keyOf = ([kind, value]: Cells): string => `${kind} ${value}`;
const isSubject = ([kind]: Cells): boolean => kind !== 'tokenId';

/** A cluster's revocations, without their times. */
async function revocationsOf({ client }: MoveCluster): Promise<readonly Cells[]> {
  const { rows } = await askWhole(client, { tenantId: 0, table: '$revocations', select: ['kind', 'value'] });
  return rows.map(({ kind, value }) => [kind as Cells[0], String(value), 0, null]);
}

/**
 * Reports a move that may sign out users of the target's other tenants. Release 0.5.0 made such a move, so this only
 * warns unless the target's module names an edition.
 */
export async function revocationProblems({ tenantId, source, target, reporter }: Move): Promise<CheckProblem[]> {
  if (!isInForce('tenant-revocations', target.version)) return [];
  const arriving = (await revocationsOf(source))
    .map((cells) => revocationForTenant(cells, tenantId, true))
    .filter((cells) => cells !== undefined);
  if (!arriving.some(isSubject)) return [];
  const present = new Set((await revocationsOf(target)).map(keyOf));
  const added = arriving.filter((cells) => !present.has(keyOf(cells)));
  const total = present.size + new Set(added.map(keyOf)).size;
  if (total <= scopedEntriesMax || !added.some(isSubject)) return [];
  const problem = `would have ${total} revocations. Beyond ${scopedEntriesMax}, it revokes arriving subjects for all its tenants, which signs out their users of the same ids.`;
  if (target.nodes.some(({ edition }) => edition !== undefined))
    return [{ check: 'revocations', message: `The target ${problem} Choose a cluster with fewer revocations.` }];
  reporter.note(`warning: the target ${problem}`);
  return [];
}
