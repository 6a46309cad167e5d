import { err, ok, type Result } from '@kimberlite/base';
import type { FollowedRelation, KernelError, Query, QueryAnswer, Row } from '@kimberlite/language';
import {
  type Fields,
  namedKey,
  type PackedFields,
  rowOfFields,
  type RowReader,
  rowReaderOf,
  tenantKey,
} from '@kimberlite/language/packed';
import { parseFields } from '@kimberlite/language/shapes';
import type { ExpectedTypes } from '@kimberlite/language/values';
import { checkedKey } from '../commands/rows/apply-row.ts';
import { SlicedWork, undoneWritesMax } from '../query/plan/effort.ts';
import { type Answered, pastSteps, presentSteps } from '../query/query.ts';
import { tableNotFound, tenantNotFound } from '../rejections/reject-schema.ts';
import { typesProblem } from '../schema/expected-types.ts';
import { isUnaltered } from '../schema/replaced-settings.ts';
import { findTenant, type KernelState, type TableState } from '../state/state.ts';
import type { RecordMap } from '../storage/pages/record-map.ts';

export type ReadState = Pick<KernelState, 'tables' | 'tenants' | 'restored'>;

/** How a function reads one tenant's tables. Without `table`, every read is a query. */
export interface Reader {
  readonly tenantId: number;
  /** The state, for resolving the table and column names in a call. Using it is not recorded as a read. */
  readonly state?: ReadState;
  /** Set if the tables are read as they were at this position. Only `query` may then be used to read them. */
  readonly at?: number | undefined;
  /** Whether `get` can read from this name. */
  isTable(name: string): boolean;
  /**
   * The table with this name, valid until the next write. Undefined if there is none, and for a projection or a system
   * table, which must be read with `query`.
   */
  table?(name: string): TableState | undefined;
  /** Why the tables do not have these types. It does not count as a read. */
  typesProblem?(types: ExpectedTypes): KernelError | undefined;
  /** Whether the table has had a setting replaced or removed. It does not count as a read. */
  isAltered?(name: string): boolean;
  /** The row with this validated primary key, or null. `shown` must be for the table's present columns. */
  get(table: string, key: Fields, shown?: RowReader): Result<Row | null, KernelError>;
  /**
   * Reads some columns of a row by its key. Returns null if there is no such row, and undefined if the caller must use
   * `query` instead, for example because the key is incomplete.
   *
   * @internal
   */
  select?(table: TableState, key: PackedFields, shown: RowReader): Row | null | undefined;
  /** Runs a validated query. */
  query(query: Query): Result<QueryAnswer, KernelError>;
}

/** One read: a row by its key, or a query with the levels of its `with`. */
export type Source =
  | { readonly table: string; readonly key: Row }
  | { readonly query: Query; readonly followed?: readonly FollowedRelation[] };

/**
 * Undoes later writes in an old version of a map before a handler reads it. It skips a map with few such writes and no
 * overlay yet, because most maps are never read. If the handler does read it, building a new overlay is safe even if
 * the handler is terminated.
 */
function catchUp(map: RecordMap<unknown> | undefined): void {
  if (map === undefined) return;
  const { writes, overlayBytes } = map.backlog;
  if (overlayBytes > 0 || writes > undoneWritesMax) map.catchUp(Number.POSITIVE_INFINITY);
}

/**
 * Prepares an earlier state for a `StateReader`; the preparation lasts until the next write. Reading an earlier state
 * first undoes later writes, in overlays that other readers share. That is done here, outside the handler, because
 * terminating the handler could leave an overlay half written.
 */
export function catchUpTenant(state: KernelState, tenantId: number): void {
  const prefix = tenantKey(tenantId);
  for (const table = state.tables.ascend(prefix); table.key?.startsWith(prefix); table.next()) {
    catchUp(table.value.rows);
    catchUp(table.value.expiries);
  }
  for (const index = state.indexes.ascend(prefix); index.key?.startsWith(prefix); index.next())
    catchUp(index.value.entries);
  for (const projection = state.projections.ascend(prefix); projection.key?.startsWith(prefix); projection.next())
    catchUp(projection.value.view.rows.groups);
  catchUp(state.idempotency.get(prefix)?.outcomes);
}

/**
 * A function's query, which is answered in slices. Its state must be one that later commands leave valid, not a draft.
 */
export class PresentQuery {
  readonly source: Extract<Source, { readonly query: Query }>;
  /** The earlier position whose rows it reads. */
  readonly at: number | undefined;
  /** Undefined until it has finished. */
  answered: Answered | undefined;
  private running: SlicedWork<Answered> | null;

  /**
   * With `isWatched`, the query also records which relations its `with` has followed. Only a live query needs that.
   * With `at`, it reads the rows of that earlier position.
   */
  constructor(state: KernelState, query: Query, isWatched = true, at?: number) {
    const followed: FollowedRelation[] | undefined = isWatched ? query.with && [] : undefined;
    this.source = followed === undefined ? { query } : { query, followed };
    this.at = at;
    this.running = new SlicedWork((effort) => {
      followed?.splice(0);
      effort.followed = followed;
      return at === undefined ? presentSteps(effort, state, query) : pastSteps(effort, state, query, at);
    });
  }

  get memoryBytes(): number {
    return this.running?.memoryBytes ?? 0;
  }

  /** Works for about a millisecond, and returns the units of work. */
  advance(): number {
    const { running } = this;
    if (running === null) return 0;
    const { work } = running;
    this.answered = running.advance();
    if (this.answered !== undefined) this.running = null;
    return running.work - work;
  }
}

/** Reads a state for a query function. It changes nothing, so it can be abandoned in the middle of any call. */
export class StateReader implements Reader {
  readonly tenantId: number;
  /** What has been read, in order. Reads that failed are included. */
  readonly sources: Source[] = [];
  readonly state: KernelState;
  private last: TableState | undefined;

  constructor(state: KernelState, tenantId: number) {
    this.state = state;
    this.tenantId = tenantId;
  }

  isTable(name: string): boolean {
    return this.table(name) !== undefined;
  }

  table(name: string): TableState | undefined {
    if (this.last?.name !== name) this.last = this.state.tables.get(namedKey(this.tenantId, name));
    return this.last;
  }

  typesProblem(types: ExpectedTypes): KernelError | undefined {
    return typesProblem(this.state, this.tenantId, types);
  }

  isAltered(name: string): boolean {
    const table = this.table(name);
    return table !== undefined && !isUnaltered(table);
  }

  get(name: string, fields: Fields, shown?: RowReader): Result<Row | null, KernelError> {
    const { state, tenantId } = this;
    this.sources.push({ table: name, key: rowOfFields(fields) });
    const table = this.table(name);
    if (table === undefined)
      return err(findTenant(state, tenantId) ? tableNotFound(tenantId, name) : tenantNotFound(tenantId));
    const key = checkedKey(table, parseFields(name, fields));
    if (typeof key !== 'string') return err(key);
    const row = table.rows.get(key);
    return ok(row === undefined ? null : (shown ?? rowReaderOf(table.columns)).read(row));
  }

  /** @internal */
  select(table: TableState, fields: PackedFields, shown: RowReader): Row | null | undefined {
    const key = checkedKey(table, fields);
    if (typeof key !== 'string') return undefined;
    this.sources.push({ table: table.name, key: rowOfFields(fields) });
    const found = table.rows.get(key);
    return found === undefined ? null : shown.read(found);
  }

  query(query: Query): Result<QueryAnswer, KernelError> {
    const present = new PresentQuery(this.state, query);
    this.sources.push(present.source);
    while (present.answered === undefined) present.advance();
    return present.answered;
  }
}
