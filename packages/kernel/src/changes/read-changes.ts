import { err, ok, type Result } from '@kimberlite/base';
import { columnLayout } from '../state/make-table.ts';
import { isRecord } from '../values/canonical-json.ts';
import { showRow } from '../values/cell.ts';
import { type ChangeLog, changesOf } from './change-log.ts';
import type { WriteToLog } from '../effect.ts';
import { columnsHash } from '../state/entry-digest.ts';
import type { KernelError } from '../error.ts';
import { resumeAfterLost } from '../restore/lost-positions.ts';
import { namedKey, tenantKey } from '../values/key.ts';
import { changesExaminedMax, changesReadBytesMax } from '../limits.ts';
import { Matcher } from '../query/matcher.ts';
import { compileWhere } from '../query/where-operators.ts';
import type { Where } from '../query/query-types.ts';
import { invalidCommand } from '../rejections/invalid-input.ts';
import { messagesTable } from '../state/internal-tables.ts';
import type { KernelState } from '../state/state.ts';
import { checkLabel } from '../validation/validate-delivery.ts';
import { isSystemTable, validateQuery } from '../validation/validate-query.ts';
import type { Column, Row, StoredRow } from '../values/value.ts';
import type { ChangeView } from './change-chunk.ts';

/** Selects the changes of a tenant that a watch receives. */
export interface ChangeFilter {
  readonly tenantId: number;
  /** Null selects all tables. */
  readonly table: string | null;
  /** Matches a change if the row satisfies it before or after. Requires `table`. */
  readonly where?: Where;
  /** Selects the messages of this topic instead of changes. Requires that `table` is null. */
  readonly topic?: string;
  /** The same for the direct messages to this inbox. */
  readonly inbox?: string;
}

/** Validates a watch filter by the rules for queries. Accepts a value of any type. */
export function validateChangeFilter(value: unknown): Result<ChangeFilter, KernelError> {
  const problem = (message: string): Result<never, KernelError> => err(invalidCommand('', message));
  if (!isRecord(value)) return problem('a watch must be an object with tenantId and table');
  const { tenantId, table = null, where, topic, inbox, ...others } = value;
  if (Object.keys(others).length > 0)
    return problem(
      `unknown watch field ${JSON.stringify(Object.keys(others)[0]?.slice(0, 64))}; expected tenantId, table or where`,
    );
  if (table === null && where !== undefined)
    return problem('where needs a table, because columns differ between tables; specify table or omit where');
  if (isSystemTable(table)) return problem(`system table ${table} cannot be watched; watch a user table`);
  const query = validateQuery({ tenantId, table: table ?? 'any', ...(where === undefined ? {} : { where }) });
  if (!query.ok) return query;
  const filter = { tenantId: query.value.tenantId, table: table === null ? null : query.value.table };
  if (topic !== undefined || inbox !== undefined) {
    if (table !== null || (topic !== undefined && inbox !== undefined))
      return problem('specify only one of table, topic and inbox');
    const field = topic === undefined ? 'inbox' : 'topic';
    const label = checkLabel(value[field], field);
    return label.ok ? ok({ [field]: label.value, ...filter }) : label;
  }
  return ok(query.value.where === undefined ? filter : { ...filter, where: query.value.where });
}

/** A reader's progress in a change log. */
export interface ChangePlace {
  /** All changes up to and including this position have been read. */
  readonly through: number;
  /** The number of changes read from the next position, if its changes span several batches. */
  readonly taken: number;
}

/** A change with decoded rows. */
export interface Change {
  readonly position: number;
  /** Microseconds since 1970. */
  readonly timestamp: number;
  /** The session of the client that made the change. */
  readonly session: number;
  readonly table: string;
  /** `drop` means that the table was dropped with all its rows. */
  readonly change: WriteToLog['change'];
  readonly before: Row | null;
  readonly after: Row | null;
  /** The table's columns at the time of the change. */
  readonly columns: readonly Column[];
}

export type ChangesRead =
  /** The next batch and the place to resume from. More changes may follow. */
  | { readonly type: 'changes'; readonly changes: readonly Change[]; readonly next: ChangePlace }
  /** The requested changes are no longer retained. History resumes after `oldest`; null if the tenant is gone. */
  | { readonly type: 'gone'; readonly oldest: number | null }
  /** The table was altered and `where` is no longer valid for it, so no further change can match. */
  | { readonly type: 'unfit'; readonly message: string };

/** Reads a tenant's changes in order, one batch at a time, from successive states. */
export class ChangeReading {
  private readonly filter: ChangeFilter;
  /**
   * What `where` comes to, for each form of the table that somebody still has: a form may take a megabyte, and there is another
   * after each AlterTable. Null: it names a column that is not there.
   */
  private readonly tests = new WeakMap<readonly Column[], ((row: StoredRow) => boolean) | null>();

  constructor(filter: ChangeFilter) {
    const { tenantId, topic, inbox } = filter;
    const where = topic !== undefined ? { topic } : inbox !== undefined ? { inbox } : undefined;
    this.filter = where === undefined ? filter : { tenantId, table: messagesTable, where };
  }

  /** Reads the next batch, with bounded work. */
  next(state: KernelState, from: ChangePlace): ChangesRead {
    const read = this.read(state, from);
    // What it can still show comes first. A replica that is behind the watcher's place has an older table, and says nothing.
    const isAtEnd = read.type === 'changes' && read.changes.length === 0 && read.next.through === state.position;
    return (isAtEnd ? this.misfit(state) : undefined) ?? read;
  }

  private read(state: KernelState, from: ChangePlace): ChangesRead {
    const { tenantId } = this.filter;
    // This replica has not come that far itself.
    if (from.through >= state.position) return { type: 'changes', changes: [], next: from };
    const tenant = state.tenants.get(tenantKey(tenantId));
    if (tenant === undefined) return { type: 'gone', oldest: null };
    const log = state.changes.get(tenantKey(tenantId));
    const floor = log?.floor ?? tenant.created;
    // From the very beginning is all right as long as nothing has gone.
    const isFromBeginning = from.through === 0 && floor === tenant.created;
    if (from.through < floor && !isFromBeginning) return { type: 'gone', oldest: floor };
    const resume = resumeAfterLost(state, log, from.through);
    if (resume !== null) return { type: 'gone', oldest: resume };
    const end = { through: state.position, taken: 0 };
    return log === undefined ? { type: 'changes', changes: [], next: end } : this.slice(log, from, end);
  }

  private slice(log: ChangeLog, from: ChangePlace, end: ChangePlace): ChangesRead {
    const changes: Change[] = [];
    let place = from;
    let examined = 0;
    let bytes = 0;
    let skipped = 0;
    let last = 0;
    for (const change of changesOf(log, from.through)) {
      if (skipped < from.taken) {
        skipped += 1;
        last = change.position;
        continue;
      }
      // The changes before it were all of their position.
      if (change.position !== last && last !== 0) place = { through: last, taken: 0 };
      const isFull = examined >= changesExaminedMax || bytes >= changesReadBytesMax;
      if (isFull) return { type: 'changes', changes, next: place };
      last = change.position;
      place = { through: place.through, taken: place.taken + 1 };
      examined += 1;
      bytes += (change.before?.countedBytes(1) ?? 0) + (change.after?.countedBytes(1) ?? 0);
      if (!this.isWanted(change)) continue;
      bytes += columnsBytes(change, changes.at(-1));
      changes.push(shown(change));
    }
    return { type: 'changes', changes, next: end };
  }

  /** Tells when `where` cannot be answered of the table as it is now. */
  private misfit({ tables }: KernelState): ChangesRead | undefined {
    const { tenantId, table: name, where } = this.filter;
    const table = name === null ? undefined : tables.get(namedKey(tenantId, name));
    if (table === undefined || where === undefined) return undefined;
    if (this.testOf(table.name, table.columns, where) !== null) return undefined;
    const compiled = compileWhere(table, where);
    if (compiled.ok) return undefined;
    const why = `its where filter is no longer valid for the table and must be changed: ${compiled.error.message}`;
    return { type: 'unfit', message: why };
  }

  private isWanted(change: WriteToLog): boolean {
    const { table, where } = this.filter;
    if (table === null ? change.table === messagesTable : change.table !== table) return false;
    if (where === undefined || change.change === 'drop') return true;
    const { before, after, columns } = change;
    const test = this.testOf(change.table, columns, where);
    return test !== null && ((before !== null && test(before)) || (after !== null && test(after)));
  }

  private testOf(name: string, columns: readonly Column[], where: Where): ((row: StoredRow) => boolean) | null {
    const known = this.tests.get(columns);
    if (known !== undefined) return known;
    const layout = columnLayout(columns, [0]);
    const compiled = compileWhere({ tenantId: this.filter.tenantId, name, ...layout }, where);
    const matcher = compiled.ok ? new Matcher(compiled.value, layout) : null;
    const test = matcher && ((row: StoredRow) => matcher.matches(row));
    this.tests.set(columns, test);
    return test;
  }
}

function shown({ position, timestamp, session, table, change, columns, before, after }: WriteToLog): Change {
  const show = (row: StoredRow | null): Row | null => row && showRow(columns, row);
  return { position, timestamp, session, table, change, before: show(before), after: show(after), columns };
}

/**
 * Bytes that a change is told with beyond those of its rows: what its columns are, where the one before it has others, and
 * the defaults of columns that its row is older than. Those may be far longer than the row, and each such row is told with them.
 */
function columnsBytes({ before, columns }: ChangeView, last: Change | undefined): number {
  const isOlder = before !== null && before.cellCount < columns.length;
  return isOlder || last?.columns !== columns ? columnsHash(columns).bytes : 0;
}
