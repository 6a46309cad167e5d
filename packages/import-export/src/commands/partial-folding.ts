import { isObject } from '@kimberlite/base/internal';
import type { Database, Derived } from '@kimberlite/client';
import { type ExecRow, executeOne } from '@kimberlite/tooling';

// Release 0.3.0 told apart some texts that `ignoreCase` now counts as equal, such as "µm" and "μm". An upgraded cluster
// keeps such rows under its unique index, and an export does not show the index's age. So if creating such an index
// finds duplicates, the import tries again with `partialFolding`, the case folding of 0.3.0. The index then has the
// same state as after an upgrade.

interface Options {
  readonly signal: AbortSignal;
}

const isUniqueIgnoringCase = (index: unknown): index is Readonly<Record<string, unknown>> =>
  isObject(index) && index['unique'] === true && index['ignoreCase'] === true;

export const partialFoldingNote = (index: string): string =>
  `Index "${index}" keeps rows that differ only in case, which release 0.3.0 told apart. It rejects new duplicates.`;

/**
 * If a unique `ignoreCase` index was rejected for duplicates, submits its CreateIndex again with the case folding of
 * release 0.3.0. Returns null if the first rejection stands.
 */
export async function createWithPartialFolding(
  client: Database,
  command: unknown,
  first: ExecRow,
  options: Options,
): Promise<ExecRow | null> {
  if (first.ok || first.error.code !== 'UniqueViolation' || !isUniqueIgnoringCase(command)) return null;
  const second = await executeOne(client, { ...command, partialFolding: true }, options);
  return second.ok ? second : null;
}

/** Replaces an index whose background build has found duplicates. Returns false if the failure stands. */
export async function rebuildWithPartialFolding(
  client: Database,
  { tenantId, kind, name: index }: Derived,
  options: Options,
): Promise<boolean> {
  if (kind !== 'index') return false;
  const [row] = (await client.query({ tenantId, table: '$indexes', where: { index } }, options)).rows;
  if (!isUniqueIgnoringCase(row) || !String(row['problem']).startsWith('unique index')) return false;
  const { table, columns } = row;
  const settings = { unique: true, ignoreCase: true, partialFolding: true };
  const create = { type: 'CreateIndex', tenantId, table, index, columns, ...settings };
  // Before dropping the index, check that the cluster accepts the new command. Only then does it answer
  // `IndexAlreadyExists`.
  const probe = await executeOne(client, create, options);
  if (probe.ok || probe.error.code !== 'IndexAlreadyExists') return false;
  // Send the drop and the create together, so that an import which is killed leaves an index for its resume to check.
  const sent = [{ type: 'DropIndex', tenantId, index }, create].map((each) => executeOne(client, each, options));
  return (await Promise.all(sent)).every(({ ok }) => ok);
}
