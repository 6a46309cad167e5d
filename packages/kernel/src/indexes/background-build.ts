import { assert } from '@kimberlite/base';
import { type KernelError, workRowsMax, workRowsPerOp } from '@kimberlite/language';
import { Digest, intKey, intOfKey, type RowView, tenantKey } from '@kimberlite/language/packed';
import type { Draft } from '../draft/draft.ts';
import { buildProblem } from '../rejections/build-problem.ts';
import { type BuildTurns, type Derived, isUnfinished, noBuildTurns, type Unfinished } from '../state/derived.ts';
import type { Alteration } from '../state/schema-records.ts';
import type { IndexState, KernelState, TableState } from '../state/state.ts';

// Indexes and projections are derived from a table's rows and updated with each write. On a large table they are built
// in slices: they include every row written after their creation, and add the older rows in key order. `created` and
// `filled` therefore determine which rows they include, and are enough to resume a build after a restart.

/** Adds up to `rowsMax` of the remaining rows in key order. Stops at a row that is rejected, and returns the error. */
export function fill(
  table: TableState,
  derived: Pick<Derived, 'filled' | 'created'>,
  rowsMax: number,
  take: (key: string, row: RowView) => KernelError | undefined,
  isSliceFull?: () => boolean,
): KernelError | undefined {
  const { filled, created } = derived;
  // Appending a zero byte gives the next possible key.
  const at = table.rows.ascend(filled === '' ? '' : `${filled}\u0000`);
  for (let rows = 0; at.key !== undefined; rows++, at.next()) {
    if (rows === rowsMax || isSliceFull?.()) return undefined;
    const { key, value } = at;
    const failure = value.version > created ? undefined : take(key, value);
    if (failure !== undefined) return failure;
    derived.filled = key;
  }
  derived.filled = null;
  return undefined;
}

/** The work that is counted for each row of a build. It covers a row of a text index, and a tested constraint. */
const builtRowWork = 16;

/** Counts a slice of a build as work. The bytes that it writes are not enough, because a slice may only read. */
export function countBuiltRows(draft: Draft, rows: number): void {
  draft.counters.work += builtRowWork * rows;
}

/** Reserves the rows that a new index or projection processes immediately. The rest is built in slices. */
export function rowsAtOnce(draft: Draft, table: TableState): number {
  const spent = draft.spentInOp;
  const rows = Math.min(table.rows.size, workRowsMax, workRowsPerOp - spent.filled);
  draft.counters.spent = { ...spent, filled: spent.filled + rows };
  assert(rows >= 0, 'an op stays within its build limit');
  countBuiltRows(draft, rows);
  return rows;
}

/** The state that is being changed: a batch's draft, or one that a decoder is building. */
type Listing = Pick<Draft, 'work' | 'buildTurns' | 'edit'>;
type Build = Unfinished & Pick<Derived, 'created'>;

export const alterationBuild = ({ key }: TableState, { created }: Alteration): Build => ({
  kind: 'alteration',
  key,
  created,
});

/**
 * The key that sorts builds in order of creation. Among the builds of one command, an alteration comes after the
 * indexes that it needs.
 */
const workKey = ({ kind, key, created }: Build): string => intKey(created) + (kind === 'alteration' ? '\u00ff' : key);

/** A build's key in the queue. It starts with the tenant's key, which is taken from the start of the build's own. */
const queueKey = (build: Build): string => tenantKey(intOfKey(build.key)) + workKey(build);

/**
 * Installs a queue to which this build was added or from which it was removed, and updates its tenant's entry in
 * `withoutText`.
 */
function setQueue(into: Listing, { key }: Build, queue: BuildTurns['queue']): void {
  const { buildTurns, edit } = into;
  const tenant = tenantKey(intOfKey(key));
  const oldest = queue.ascend(tenant);
  const withoutText =
    oldest.key?.startsWith(tenant) && !oldest.value.search
      ? buildTurns.withoutText.set(tenant, oldest.value, edit)
      : buildTurns.withoutText.delete(tenant, edit);
  into.buildTurns = queue.size === 0 ? noBuildTurns() : { ...buildTurns, queue, withoutText };
}

/**
 * Records in `mergedBytes` how many bytes an index build has merged from its sorted runs. Pass null for `runs` if the
 * index is being dropped.
 */
export function noteRuns(into: Listing, key: string, runs: IndexState['runs']): void {
  const { buildTurns, edit } = into;
  const { mergedBytes } = buildTurns;
  if (runs?.merged != null) into.buildTurns = { ...buildTurns, mergedBytes: mergedBytes.set(key, runs.bytes, edit) };
  else if (mergedBytes.has(key)) into.buildTurns = { ...buildTurns, mergedBytes: mergedBytes.delete(key, edit) };
}

/**
 * The bytes of the entries that index builds have merged but still hold in their sorted runs. These are stored twice,
 * while the budget counts them once.
 */
export function mergedRunBytes({ buildTurns }: KernelState): number {
  let bytes = 0;
  for (const at = buildTurns.mergedBytes.ascend(); at.key !== undefined; at.next()) bytes += at.value;
  return bytes;
}

export function listBuild(into: Listing, build: Build): void {
  const { work, buildTurns, edit } = into;
  if (work.has(workKey(build))) return;
  const listed = { kind: build.kind, key: build.key, search: build.search === true };
  into.work = work.set(workKey(build), listed, edit);
  setQueue(into, build, buildTurns.queue.set(queueKey(build), listed, edit));
}

/** Removes a build that has ended or is being dropped, if it is listed. */
export function unlistBuild(into: Listing, build: Build): void {
  const { work, buildTurns, edit } = into;
  if (!work.has(workKey(build))) return;
  into.work = work.delete(workKey(build), edit);
  setQueue(into, build, buildTurns.queue.delete(queueKey(build), edit));
}

/** Lists a build while it is unfinished, and removes it afterwards. */
export const noteProgress = (into: Listing, derived: Derived): void =>
  isUnfinished(derived) ? listBuild(into, derived) : unlistBuild(into, derived);

/** The steps of a build that differ between indexes and projections. */
export interface BuildSteps {
  /**
   * Hashes the index's or projection's definition into `out`. Returns the bytes that it counts for, including its
   * entries or groups.
   */
  readonly digest: (out: Digest) => number;
  readonly advance: () => KernelError | undefined;
  /** Whether the slice skips the quotas and the budget, because it adds no content. */
  readonly isExempt?: boolean;
  readonly empty: () => void;
}

const entity = new Digest();

/** Builds the next slice. If a row is rejected or exceeds the budget, empties the structure and records the problem. */
export function continueBuild(
  draft: Draft,
  derived: Derived & { readonly name: string },
  { digest, advance, isExempt, empty }: BuildSteps,
): void {
  const before = digest(entity);
  draft.digest.subtract(entity);
  const failure = advance() ?? (isExempt ? undefined : draft.growthProblem(derived.tenantId, digest(entity) - before));
  if (failure !== undefined) {
    derived.filled = '';
    derived.problem = buildProblem(derived, failure);
    empty();
  }
  const after = digest(entity);
  draft.digest.add(entity);
  draft.count(derived.tenantId, after - before);
  draft.counters.changedBytes += Math.max(0, after - before);
  noteProgress(draft, derived);
}
