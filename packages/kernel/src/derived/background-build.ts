import { assert } from '@kimberlite/base';
import { buildProblem } from '../rejections/build-problem.ts';
import { isRecord } from '../values/canonical-json.ts';
import { Digest } from '../state/digest.ts';
import type { Draft } from '../state/draft.ts';
import type { KernelError } from '../error.ts';
import { intKey } from '../values/key.ts';
import { workRowsMax, workRowsPerOp } from '../limits.ts';
import { spentIn, type TableState } from '../state/state.ts';
import type { StoredRow } from '../values/value.ts';

// What is made of the rows of a table and kept up with each write. On a table with many rows it is filled in slices: it
// is there at once, has every row that is written from then on, and takes the others in the order of their keys. Which
// rows it has follows from its record and theirs, so this is all that has to be known to go on after a restart.

export interface Derived {
  readonly kind: 'index' | 'projection';
  readonly key: string;
  readonly tenantId: number;
  /** Name of the table whose rows it is made of. */
  readonly table: string;
  /** Position of the command that made it. */
  readonly created: number;
  /** Has the rows up to this key, and all that were written after it was created; null: all there are. */
  filled: string | null;
  /** What was wrong with a row that it could not take. It has none any more then, until it is dropped. */
  problem: string | null;
}

export const newlyDerived = { filled: '', problem: null } as const;

/** Whether it has the row with this key and version. */
export const includes = ({ created, filled, problem }: Derived, key: string, version: number): boolean =>
  filled === null || (problem === null && (version > created || key <= filled));

export const isUnfinished = ({ filled, problem }: Derived): boolean => filled !== null && problem === null;

/** The progress as it is encoded: nothing, once all rows are in. */
export const progressPlain = ({ filled, problem }: Derived) => ({
  filled: filled ?? undefined,
  problem: problem ?? undefined,
});

/** What is left to do of it; nothing, where that is not said. */
export function readProgress(value: unknown): { readonly filled?: string; readonly problem?: string } {
  if (!isRecord(value) || typeof value['filled'] !== 'string') return {};
  const { filled, problem } = value;
  return typeof problem === 'string' ? { filled, problem } : { filled };
}

/** Gives it at most so many of the rows it has not yet, the least keys first. Ends early with the reason if it cannot have one. */
export function fill(
  table: TableState,
  derived: Derived,
  rowsMax: number,
  take: (key: string, row: StoredRow) => KernelError | undefined,
): KernelError | undefined {
  const { filled, created } = derived;
  // No key lies between one and the same with a character behind.
  const at = table.rows.ascend(filled === '' ? '' : `${filled}\u0000`);
  for (let rows = 0; at.key !== undefined; rows++, at.next()) {
    if (rows === rowsMax) return undefined;
    const { key, value } = at;
    const failure = value.version > created ? undefined : take(key, value);
    if (failure !== undefined) return failure;
    derived.filled = key;
  }
  derived.filled = null;
  return undefined;
}

/** Rows of the table that something new may take at once. The others, if there are more, come in slices. */
export function rowsAtOnce(draft: Draft, table: TableState): number {
  const spent = spentIn(draft, draft.op);
  const rows = Math.min(table.rows.size, workRowsMax, workRowsPerOp - spent.filled);
  draft.spent = { ...spent, filled: spent.filled + rows };
  assert(rows >= 0, 'an op stays within its build limit');
  return rows;
}

/** What is still to be filled. Key: `intKey(created)`, so that it is done in the order in which it began. */
export type Unfinished = Pick<Derived, 'kind' | 'key'>;

/** Keeps it among the unfinished work for as long as there is some. */
export function noteProgress(draft: Pick<Draft, 'work' | 'edit'>, derived: Derived): void {
  const { kind, key } = derived;
  const at = intKey(derived.created);
  draft.work = isUnfinished(derived)
    ? draft.work.set(at, { kind, key }, draft.edit)
    : draft.work.delete(at, draft.edit);
}

/** It goes, finished or not. */
export function forgetWork(draft: Draft, derived: Derived): void {
  if (isUnfinished(derived)) draft.work = draft.work.delete(intKey(derived.created), draft.edit);
}

/** How something derived is filled. */
export interface BuildSteps {
  /** Hashes its record into `out`. Gives the bytes it counts for, with what is in it. */
  readonly digest: (out: Digest) => number;
  readonly take: (key: string, row: StoredRow) => KernelError | undefined;
  readonly empty: () => void;
}

const entity = new Digest();

/** Goes on with it, within the budget. Where it cannot have a row it fails: lets go of all, and stays to say so. */
export function continueBuild(
  draft: Draft,
  derived: Derived & { readonly name: string },
  rowsMax: number,
  { digest, take, empty }: BuildSteps,
): void {
  const table = draft.table(derived.tenantId, derived.table);
  assert(table !== undefined, 'the source table of a build exists');
  const before = digest(entity);
  draft.digest.subtract(entity);
  const failure = fill(table, derived, rowsMax, take) ?? draft.growthProblem(derived.tenantId, digest(entity) - before);
  if (failure !== undefined) {
    derived.filled = '';
    derived.problem = buildProblem(derived, failure);
    empty();
  }
  const after = digest(entity);
  draft.digest.add(entity);
  draft.count(derived.tenantId, after - before);
  noteProgress(draft, derived);
}
