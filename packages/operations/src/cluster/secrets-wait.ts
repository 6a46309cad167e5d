import { secretsDigest } from '@kimberlite/node';
import { type AnsweredRow, fail } from '@kimberlite/tooling';
import { layout } from '../hosts/index.ts';
import type { Cluster, MemberState } from './model.ts';
import type { Ports } from './ports.ts';
import { rowOf } from './quorum.ts';
import { secretsOn } from './secrets.ts';

const pollMs = 250;
/** How long a node may take to use new secrets. It loads its module three times, each within a minute. */
const loadMsMax = 200_000;
/** How long the node may give no status meanwhile, as when it is running the top level of a large module. */
const silentMsMax = 30_000;

/**
 * Returns true if the node runs its functions with the secrets that have this `digest`, false if it is too early to
 * tell, and the reason as a string if it has failed to.
 */
function outcomeOf(row: AnsweredRow, digest: string, hadFunctions: boolean): boolean | string {
  const warning = (code: string): string | undefined => row.warnings?.find((each) => each.code === code)?.message;
  const refusal = warning('secrets-reload-failed')?.split(`${digest}, `)[1];
  if (refusal !== undefined) return refusal;
  if ((row.secretsDigest ?? digest) !== digest) return warning('secrets-need-restart') !== undefined;
  if (!hadFunctions) return true;
  return warning('release-load-failed') ?? row.functionsHash !== undefined;
}

/**
 * After a reload or restart, waits until a node uses the secrets in its host's file. Rejects with `ServiceFailed` if it
 * cannot.
 */
export async function awaitSecrets(ports: Ports, { status, members }: Cluster, member: MemberState): Promise<void> {
  const before = rowOf(status, member.replica);
  if (before === undefined || !member.node.files.some(({ path }) => path === layout.node.secrets)) return;
  const digest = secretsDigest(await secretsOn(member));
  const startMs = ports.nowMs();
  for (let answeredMs = startMs; ; await ports.pause(pollMs)) {
    const now = await ports.status(members);
    const row = typeof now === 'string' ? undefined : rowOf(now, member.replica);
    const outcome = row !== undefined && outcomeOf(row, digest, before.functionsHash !== undefined);
    if (outcome === true) return;
    if (row !== undefined) answeredMs = ports.nowMs();
    if (outcome === false && ports.nowMs() < Math.min(startMs + loadMsMax, answeredMs + silentMsMax)) continue;
    const reason =
      outcome || (row === undefined ? 'it no longer answers' : `it was still loading after ${loadMsMax / 1000} s`);
    throw fail('ServiceFailed', `The node on ${member.name} cannot run its functions with this change: ${reason}`);
  }
}
