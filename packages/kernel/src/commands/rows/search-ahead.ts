import { assert, err, ok, protocolVersion, type Result } from '@kimberlite/base';
import type { KernelError, Parsed, Query, Row, UpdateWhere } from '@kimberlite/language';
import { bulkBytesMax, bulkRowsMax, bulkWork, rowsExaminedMax, searchSurcharge } from '@kimberlite/language';
import { namedKey } from '@kimberlite/language/packed';
import type { Draft } from '../../draft/draft.ts';
import { Effort, type Steps } from '../../query/plan/effort.ts';
import type { QueryState } from '../../query/plan/prepare-query.ts';
import { relatedTablesOf } from '../../query/plan/query-tables.ts';
import { presentSteps } from '../../query/query.ts';
import { keyNames } from '../../rows/columns.ts';
import type { KernelState, TableState } from '../../state/state.ts';
import { forkBranch } from '../../storage/collections/ordered-map.ts';
import { newValues } from './assigned-columns.ts';

// An UpdateWhere or DeleteWhere cannot pause, so a slow search for its rows would block the replica. The search can
// instead run beforehand, in slices. The command uses that result only if its table and indexes are the very objects
// that were searched. Those are immutable, so the outcome is the same as if the command had searched.

/**
 * The most times to search ahead for one command while its table keeps changing. The last attempt only loads the rows
 * into the cache, and the command then repeats the search itself.
 */
const attemptsMax = 3;

interface Kept {
  readonly indexes: readonly unknown[];
  readonly asked: unknown;
  readonly searched: Searched;
}

/**
 * The result of searching ahead in each table: at most one page of keys, kept until the table's next search or write.
 */
const kept = new WeakMap<TableState, Kept>();

const pausing = (): Effort => new Effort(true, 'pause');
const deferring = (): Effort => new Effort(true, 'defer');
const blocking = (): Effort => new Effort(true);

const indexesOf = (state: QueryState, table: TableState): unknown[] =>
  table.indexes.map((key) => state.indexes.get(key));
const askedBy = (table: TableState, choice: Choice, version: number): unknown => [
  version,
  choice.limit,
  queryFor(table, choice),
];

/** Compares validated values deeply. Member order matters, because the order of conditions affects a search's work. */
function isSame(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return Object.is(a, b);
  if (a instanceof Uint8Array && b instanceof Uint8Array)
    return a.length === b.length && a.every((byte, i) => byte === b[i]);
  if (Array.isArray(a) && Array.isArray(b)) return a.length === b.length && a.every((item, i) => isSame(item, b[i]));
  const isPlain = (value: object): boolean => (Object.getPrototypeOf(value) ?? Object.prototype) === Object.prototype;
  return isPlain(a) && isPlain(b) && isSame(Object.entries(a), Object.entries(b));
}

const canSearchAhead = (state: QueryState, table: TableState, choice: Choice): boolean =>
  table.rows.hasGaps && relatedTablesOf(state, table, queryFor(table, choice)).length === 0;

/**
 * Whether a search should run ahead of its command, because it may read from disk and takes more than one slice. This
 * runs the first slice to find out.
 */
export const needsSearchAhead = (state: KernelState, table: TableState, choice: Choice): boolean =>
  canSearchAhead(state, table, choice) &&
  findMatches({ version: protocolVersion, ...state }, table, choice, pausing).next().done !== true;

/** Searches in slices, and keeps the result if the command `mayTake` it. Undefined if the table is missing. */
export function* searchTable(
  current: () => KernelState,
  key: string,
  choice: Choice,
  version: number,
  mayTake: boolean,
): Steps<(Searched & { readonly table: TableState }) | undefined> {
  for (let attempt = 1; ; attempt++) {
    const state = { version, ...current() };
    const table = state.tables.get(key);
    if (table === undefined) return undefined;
    const keeps = mayTake && relatedTablesOf(state, table, queryFor(table, choice)).length === 0;
    const indexes = indexesOf(state, table);
    const steps = findMatches(state, table, choice, pausing);
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) {
      yield;
      if (keeps && attempt < attemptsMax && current().tables.get(key) !== table) break;
    }
    if (step.done !== true) continue;
    if (keeps && current().tables.get(key) === table)
      kept.set(table, { indexes, asked: askedBy(table, choice, version), searched: step.value });
    return { table, ...step.value };
  }
}

/** Searches for the first UpdateWhere or DeleteWhere on each table. `current` must not return a draft. */
export function* searchAhead(current: () => KernelState, commands: readonly Parsed[], version: number): Steps<void> {
  const seen = new Set<string>();
  for (const command of commands) {
    for (const part of command.type === 'Transaction' ? command.commands : [command]) {
      if (part.type !== 'UpdateWhere' && part.type !== 'DeleteWhere') continue;
      const key = namedKey(part.tenantId, part.table);
      if (seen.has(key)) continue;
      seen.add(key);
      yield* searchTable(current, key, part, version, true);
      yield;
    }
  }
}

function takeKept(draft: Draft, table: TableState, choice: Choice): Searched | undefined {
  const found = kept.get(table);
  // A fork must search by itself, because it compares each row that it reads with the row's hash.
  if (found === undefined || draft.edit.branch === forkBranch) return undefined;
  kept.delete(table);
  const hasSameIndexes = indexesOf(draft, table).every((index, i) => index === found.indexes[i]);
  return hasSameIndexes && isSame(found.asked, askedBy(table, choice, draft.version)) ? found.searched : undefined;
}

/**
 * The search of a command that is being applied. `table` is the one that it found in the draft. May throw
 * `SearchDeferred`.
 */
export function searchNow(draft: Draft, table: TableState, choice: Choice): Searched {
  let searched = takeKept(draft, table, choice);
  if (searched !== undefined) return searched;
  const defers = table.rows.cache?.defersSearches === true && canSearchAhead(draft, table, choice);
  const steps = findMatches(draft, table, choice, defers ? deferring : blocking);
  while (searched === undefined) searched = steps.next().value;
  return searched;
}

/** The members of an UpdateWhere or a DeleteWhere that its search needs. */
type Choice = Pick<UpdateWhere, 'where' | 'orderBy' | 'limit' | 'computed' | 'assign'>;

interface Matches {
  /**
   * The primary keys and assigned values of the first rows that match: one more than the limit, if there are as many.
   */
  readonly keys: readonly Row[];
  /** Whether the query left out further rows. */
  readonly isCut: boolean;
}

interface Searched {
  readonly matches: Result<Matches, KernelError>;
  /** The cost of each query that the search ran, which the command is charged for. */
  readonly costs: readonly { readonly examined: number; readonly work: number }[];
}

function queryFor(table: TableState, choice: Choice, extraRows = 1): Query {
  const { where, orderBy, limit = bulkRowsMax, computed, assign } = choice;
  const { tenantId, name } = table;
  const asked = { tenantId, table: name, where, select: keyNames(table), limit: limit + extraRows, explain: true };
  const ordered = orderBy === undefined ? asked : { orderBy, ...asked };
  if (computed === undefined && assign === undefined) return ordered;
  const values = newValues(assign);
  return { ...ordered, computed: { ...computed, ...values }, select: [...asked.select, ...Object.keys(values)] };
}

/**
 * Finds the rows that an UpdateWhere or DeleteWhere will change. Neither the rows nor the reported costs depend on
 * where the search pauses.
 */
function* findMatches(state: QueryState, table: TableState, choice: Choice, newEffort: () => Effort): Steps<Searched> {
  const costs = [];
  for (let extraRows = 1; ; extraRows = 0) {
    const effort = newEffort();
    if (choice.assign !== undefined) effort.pageBytesMax = bulkBytesMax;
    const steps = presentSteps(effort, state, queryFor(table, choice, extraRows));
    let answer;
    while ((answer = effort.startSlice() ? steps.next().value : undefined) === undefined) yield;
    if (answer.ok) {
      const { rows, cursor, plan } = answer.value;
      assert(plan !== undefined, 'an explained answer has a plan');
      const examined = plan.examined * (plan.sorted ? bulkWork.sorted : 1);
      costs.push({ examined, work: effort.work - rows.length * searchSurcharge.foundRow });
      return { matches: ok({ keys: rows, isCut: cursor !== undefined }), costs };
    }
    const isTooExpensive = answer.error.code === 'QueryTooExpensive';
    if (isTooExpensive) costs.push({ examined: rowsExaminedMax, work: effort.work });
    // An expression can overflow as late as the last row, so the failed search is charged for what it examined.
    else if ((choice.computed ?? choice.assign) !== undefined)
      costs.push({ examined: effort.examined, work: effort.work });
    // If the search was too expensive, try again without the one row beyond the limit. That row only decides `more`, so
    // looking for it must not fail the command.
    if (!isTooExpensive || extraRows === 0 || choice.limit === undefined) return { matches: err(answer.error), costs };
  }
}
