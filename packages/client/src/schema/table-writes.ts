import type { OrderBy } from '@kimberlite/language';
import type { WriteOptions, WriteResult } from '../calls/call-types.ts';
import type { ComputedInput, Fields, Returned, WhereInput } from '../calls/typed-rows.ts';
import type { Draft } from '../calls/write-commands.ts';
import type {
  Assignments,
  Chained,
  Counted,
  Expiry,
  FirstRows,
  Guard,
  IfVersion,
  Matched,
  Merging,
  Pending,
  Returning,
  ReturningInput,
  WithRow,
  WithRows,
} from '../calls/write-types.ts';
import type { TableDefinition } from './define-table.ts';
import type { Writing, WritingAll } from './json-column.ts';
import type { ComputedOf, ExpressionOf, GuardOf, Ordering, Sortable, WhereOf } from './query-types.ts';
import type * as Rows from './row-types.ts';
import type { Checked, None } from './columns.ts';
import type { Computing } from './computed-types.ts';

/** What the writes of a defined table take. */
export type Defined<D extends TableDefinition, Int> = {
  isDefined: true;
  definition: D;
  row: Rows.RowOf<D, Int>;
  key: Rows.KeyOf<D>;
  insert: Rows.InsertOf<D>;
  changes: Rows.ChangesOf<D>;
  update: Rows.UpdateOf<D>;
  amounts: Rows.AmountsOf<D>;
  bounds: Rows.BoundsOf<D>;
  where: WhereOf<D>;
  guard: GuardOf<D>;
  order: Ordering<Sortable<D>>;
  returning: ReturningInput<Rows.Selectable<D> | '*'>;
  time: Date;
};

/** What the writes of a table without a definition take. */
export type Untyped<R, New> = Record<'key' | 'changes' | 'update' | 'amounts' | 'bounds', Fields<R>> & {
  isDefined: false;
  definition: never;
  row: R;
  insert: New;
  where: WhereInput;
  guard: WhereInput;
  order: OrderBy;
  returning: ReturningInput;
  time: number | Date;
};

type Types = Record<keyof Untyped<never, never>, unknown> & { definition: TableDefinition };
type Place = 'client' | 'transaction' | 'handler';

// These conditions test only literals, so the compiler resolves them even if the table's own type is a type parameter.

type IfDefined<T extends Types, Then, Else> = T['isDefined'] extends true ? Then : Else;
type Input<T extends Types, K extends keyof T, Given> = IfDefined<T, Writing<T[K], Given>, T[K]>;
type Inputs<T extends Types, Given> = IfDefined<T, WritingAll<T['insert'], Given>, readonly T['insert'][]>;
type Changed<T extends Types, Names> = IfDefined<T, Rows.ReturnedOf<T['row'], Names>, Returned<T['row'], Names>>;
type Inserted<T extends Types, Names> = IfDefined<
  T,
  Rows.InsertedOf<T['definition'], T['row'], Names>,
  Changed<T, Names>
>;

type Options<P, Names> = P extends 'client' ? WriteOptions & Returning<Names> : Returning<Names>;
type Further<T extends Types, Own extends string> = Expiry<T['time']> &
  Omit<Assignments<T['update'], T['amounts'], T['bounds']>, Own>;

type Searched<T extends Types, C> = [keyof C] extends [never]
  ? T
  : IfDefined<T, Defined<Computing<T['definition'], C>, number>, T>;

/** The options that choose the rows of `updateWhere` and `deleteWhere`. */
interface Choosing<T extends Types, C> extends FirstRows<NoInfer<Searched<T, C>['order']>> {
  /** Columns that `where`, `orderBy` and `assign` can name. They are not stored. */
  readonly computed?: Checked<C, NoInfer<IfDefined<T, ComputedOf<T['definition'], C>, ComputedInput>>>;
}

/** The option of `updateWhere` that stores computed values. */
interface Assigning<T extends Types, C> {
  /**
   * Maps columns to expressions for their new values. All read the rows as they were before the write.
   * @example { price: { round: [{ multiply: ['price', 1.1] }, 2] } }
   */
  readonly assign?: IfDefined<
    T,
    { readonly [N in keyof T['update']]?: ExpressionOf<T['definition'], keyof C> },
    ComputedInput
  >;
}

type One<P, Handle, Row, Next> = P extends 'client'
  ? Promise<WriteResult & WithRow<Row>>
  : P extends 'transaction'
    ? Chained<Handle, Row, Next>
    : WithRow<Row>;

type Many<P, Handle, Count, Row> = P extends 'client'
  ? Promise<WriteResult & Count & WithRows<Row>>
  : P extends 'transaction'
    ? Handle & Pending<Count & WithRows<Row>>
    : Count & WithRows<Row>;

/** Names the method by which a subclass of {@link TableWrites} performs a write. */
export const performWrite: unique symbol = Symbol('performWrite');

/**
 * The writes of every table handle. A result has `row`, or `rows` for several, if you pass `returning`.
 *
 * | Handle | A write returns | If the write fails |
 * | --- | --- | --- |
 * | {@link Table}, {@link TypedTable} | A promise of its result with a {@link WriteResult}. It also takes {@link WriteOptions}. | The promise rejects. |
 * | {@link TransactionTable}, {@link TypedTransactionTable} | The handle, for chaining. It is also a {@link Pending} result if there is one. | The transaction fails. |
 * | {@link MutationTable}, {@link UntypedMutationTable} | Its result, at once. | The mutation fails. |
 * @typeParam T The types of the arguments: {@link Defined} or {@link Untyped}.
 * @typeParam P Where the handle is used.
 * @typeParam H The handle that a write in a transaction returns.
 */
export interface TableWrites<T extends Types, P extends Place, H = never> {
  /**
   * Inserts a row. An omitted column takes its default, or null if it is nullable. If a defined table generates keys,
   * the result's `row` has the primary key.
   * @throws `DuplicateKey` if a row has that primary key.
   * @example
   * const { row } = await patients.insert({ name: 'Ada' }, { returning: true });
   */
  insert<const Names extends T['returning'] = never, Given = unknown>(
    row: Input<T, 'insert', Given>,
    options?: Options<P, Names> & Expiry<T['time']>,
  ): One<P, H, Inserted<T, Names>, IfDefined<T, H, this>>;

  /**
   * Inserts up to 10,000 rows as one write: all of them or none.
   * @throws `DuplicateKey` if a row has one of the primary keys.
   */
  insertMany<const Names extends T['returning'] = never, Given = unknown>(
    rows: Inputs<T, Given>,
    options?: Options<P, Names> & Expiry<T['time']>,
  ): Many<P, H, Counted, Inserted<T, Names>>;

  /**
   * Inserts a row, or replaces the entire row with that primary key, including its expiry. An omitted column takes its
   * default, not its old value, unless you pass `merge: true`.
   * @throws `PreconditionFailed` if `ifVersion` does not match.
   */
  upsert<const Names extends T['returning'] = never, Given = unknown, Merge extends boolean = false>(
    row: IfDefined<T, Writing<Rows.UpsertOf<T['definition'], Merge>, Given>, T['insert']>,
    options?: Options<P, Names> & Expiry<T['time']> & IfVersion & Merging<IfDefined<T, Merge, boolean>>,
  ): One<P, H, Inserted<T, Names>, IfDefined<T, H, this>>;

  /**
   * Changes some columns of an existing row. The row keeps its expiry unless the options set one.
   * @param key Every column of the primary key.
   * @param set The new values. It may repeat the key, which cannot change.
   * @throws `RowNotFound` if the row does not exist, or `PreconditionFailed` if `ifVersion` does not match.
   * @example
   * await patients.update({ id: 1 }, { ward: 2 }, { ifVersion: position });
   */
  update<const Names extends T['returning'] = never, Given = unknown>(
    key: T['key'],
    set: Input<T, 'changes', Given>,
    options?: Options<P, Names> & Expiry<T['time']> & IfVersion,
  ): One<P, H, Changed<T, Names>, IfDefined<T, H, this>>;

  /**
   * Atomically adds to columns of an existing row. A null counts as 0, and overflow is an error.
   * @throws `RowNotFound` if the row does not exist, or `PreconditionFailed` if it does not match `where`.
   * @example
   * await accounts.increment({ id: 1 }, { balance: -30 }, { where: { balance: { gte: 30 } } });
   */
  increment<const Names extends T['returning'] = never>(
    key: T['key'],
    amounts: T['amounts'],
    options?: Options<P, Names> & IfVersion & Guard<T['guard']> & Further<T, 'add'>,
  ): One<P, H, Changed<T, Names>, IfDefined<T, H, this>>;

  /** Like {@link increment}, but stores the lesser of each current and given value. It replaces a null. */
  min<const Names extends T['returning'] = never>(
    key: T['key'],
    values: T['bounds'],
    options?: Options<P, Names> & IfVersion & Guard<T['guard']> & Further<T, 'min'>,
  ): One<P, H, Changed<T, Names>, IfDefined<T, H, this>>;

  /** Like {@link increment}, but stores the greater of each current and given value. It replaces a null. */
  max<const Names extends T['returning'] = never>(
    key: T['key'],
    values: T['bounds'],
    options?: Options<P, Names> & IfVersion & Guard<T['guard']> & Further<T, 'max'>,
  ): One<P, H, Changed<T, Names>, IfDefined<T, H, this>>;

  /**
   * Atomically updates up to `limit` matching rows, 10,000 by default. `{}` matches every row. The result's `more` is
   * true if further rows matched.
   * @example
   * const { rows } = await jobs.updateWhere({ worker: null }, { worker: 'a' }, { limit: 1, returning: true });
   */
  updateWhere<const Names extends T['returning'] = never, Given = unknown, const C = None>(
    where: NoInfer<Searched<T, C>['where']>,
    set: Input<T, 'update', Given>,
    options?: Options<P, Names> & Choosing<T, C> & NoInfer<Assigning<T, C>> & Further<T, 'set'>,
  ): Many<P, H, Matched, Changed<T, Names>>;

  /**
   * Deletes the row with this primary key.
   * @throws `RowNotFound` if the row does not exist, or `PreconditionFailed` if `ifVersion` does not match.
   */
  delete<const Names extends T['returning'] = never>(
    key: T['key'],
    options?: Options<P, Names> & IfVersion,
  ): One<P, H, Changed<T, Names>, IfDefined<T, H, this>>;

  /**
   * Atomically deletes up to `limit` matching rows, 10,000 by default. `{}` matches every row. The result's `more` is
   * true if further rows matched.
   */
  deleteWhere<const Names extends T['returning'] = never, const C = None>(
    where: NoInfer<Searched<T, C>['where']>,
    options?: Options<P, Names> & Choosing<T, C>,
  ): Many<P, H, Matched, Changed<T, Names>>;
}

/**
 * Implements `TableWrites`. The method types are in that separate interface, because the compiler drops a class's
 * methods from a spread, such as one that builds a test double.
 */
abstract class Writes implements Record<keyof TableWrites<Types, Place>, unknown> {
  abstract [performWrite](draft: Draft, options: unknown): unknown;

  insert(row: unknown, options: unknown): unknown {
    return this[performWrite]({ type: 'Insert', row }, options);
  }

  insertMany(rows: unknown, options: unknown): unknown {
    return this[performWrite]({ type: 'InsertMany', rows }, options);
  }

  upsert(row: unknown, options: unknown): unknown {
    return this[performWrite]({ type: 'Upsert', row }, options);
  }

  update(key: unknown, set: unknown, options: unknown): unknown {
    return this[performWrite]({ type: 'Update', key, set }, options);
  }

  increment(key: unknown, amounts: unknown, options: unknown): unknown {
    return this[performWrite]({ type: 'Increment', key, add: amounts }, options);
  }

  min(key: unknown, values: unknown, options: unknown): unknown {
    return this[performWrite]({ type: 'Increment', key, min: values }, options);
  }

  max(key: unknown, values: unknown, options: unknown): unknown {
    return this[performWrite]({ type: 'Increment', key, max: values }, options);
  }

  updateWhere(where: unknown, set: unknown, options: unknown): unknown {
    return this[performWrite]({ type: 'UpdateWhere', where, set }, options);
  }

  delete(key: unknown, options: unknown): unknown {
    return this[performWrite]({ type: 'Delete', key }, options);
  }

  deleteWhere(where: unknown, options: unknown): unknown {
    return this[performWrite]({ type: 'DeleteWhere', where }, options);
  }
}

export const TableWrites = Writes as unknown as abstract new <
  T extends Types,
  P extends Place,
  H = never,
>() => TableWrites<T, P, H>;
