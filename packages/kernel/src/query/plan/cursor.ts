import { assert } from '@kimberlite/base';
import type { Query, StoredRow } from '@kimberlite/language';
import {
  byteStringAt,
  Digest,
  intKey,
  type Plain,
  scratch,
  tags,
  unpack,
  zeroDigest,
} from '@kimberlite/language/packed';
import { parseBase64, toBase64 } from '@kimberlite/language/values';
import { keyPartAt } from '../../indexes/index-entry.ts';
import { lineageOf } from '../../state/lineage.ts';
import { findTenant, type KernelState, type QueryTable } from '../../state/state.ts';

// A cursor identifies the last row of a page by its sort values, not by a position in an index, so it stays valid if
// indexes are created or dropped between pages. It includes a hash of the query, so that other queries reject it.

/** The sort values and key of a page's last row. */
export interface Place {
  /**
   * The row's values in the `orderBy` columns, in comparable form. A ranked search has one string instead: the row's
   * score, followed by any weights for the rarity of its terms.
   */
  readonly order: readonly string[];
  /** Key parts of the primary key columns. */
  readonly key: readonly string[];
}

/** Whether the query's rows are sorted by how well they match its `search`. */
export const isRanked = ({ search, orderBy, groupBy, aggregates }: Query): boolean =>
  search !== undefined && (orderBy ?? groupBy ?? aggregates) === undefined;

/** A cursor is valid for one query, and not across a restore: its earlier pages may have shown rows that were lost. */
interface Scope extends Paged {
  readonly state: Pick<KernelState, 'restored' | 'tenants'>;
}

/** The cluster that a tenant's cursors are bound to, or null if it has never been restored. */
export const cursorClusterOf = (state: Scope['state'], tenantId: number): string | null =>
  state.restored === null ? null : lineageOf(state, findTenant(state, tenantId)).cursorCluster;

/**
 * Caches the start of the packed query that a cursor's hash covers: everything before the value of `where`. Queries
 * that differ only in their condition share it.
 */
export interface CursorStart {
  known: { readonly tenantId: number; readonly table: string; readonly data: DataView } | null;
}

/**
 * Leaves the members that a cursor is bound to in `scratch`. A query is plain data, although its interfaces do not
 * declare it.
 */
function packBoundMembers(query: Query, start: CursorStart | undefined): void {
  const { tenantId, table, where, groupBy, aggregates, having, orderBy, computed, at } = query;
  scratch.reset();
  if (start === undefined || where === undefined || (groupBy ?? aggregates ?? having ?? computed ?? at) !== undefined)
    return scratch.plain({
      tenantId,
      table,
      where,
      groupBy,
      aggregates,
      having,
      orderBy,
      computed,
      at,
    } as unknown as Plain);
  if (start.known?.tenantId === tenantId && start.known.table === table) {
    scratch.range(start.known.data, 0, start.known.data.byteLength);
  } else {
    // Encode everything up to the value of `where`: it is the last member, so dropping the one byte of its null leaves
    // that prefix.
    scratch.plain({ tenantId, table, orderBy, where: null } as unknown as Plain);
    scratch.length -= 1;
    start.known = { tenantId, table, data: new DataView(scratch.take().buffer) };
  }
  scratch.plain(where as Plain, 1);
}

/** Hashes the query that a cursor belongs to, without `limit`, `offset`, `select`, `with` and `explain`. */
function shapeOf({ query, state, table: { columns, keyPlaces }, order, cursorStart }: Scope): string {
  const cluster = cursorClusterOf(state, query.tenantId);
  const out = new Digest();
  packBoundMembers(query, cursorStart);
  if (query.search !== undefined) scratch.plain([query.search.index, query.search.text, query.search.prefix === true]);
  if (query.search?.match === 'any') scratch.plain('any');
  if (cluster !== null) scratch.plain(cluster);
  // Hash how often each sort column's key encoding has changed, so that such a change invalidates older cursors.
  const formAt = (place: number): number => columns[place]?.rekeyed ?? 0;
  if (keyPlaces.some(formAt) || order.some(({ place }) => formAt(place)))
    scratch.plain([...order.map(({ place }) => place), ...keyPlaces].map(formAt));
  scratch.hash(out, zeroDigest);
  return out.hex();
}

interface Paged {
  readonly query: Query;
  readonly table: QueryTable;
  readonly order: readonly { readonly place: number }[];
  readonly cursorStart?: CursorStart | undefined;
}

/** The cursor of a page that ends with this row. */
export function cursorAfter(
  { query, table, order, cursorStart }: Paged,
  state: Scope['state'],
  last: StoredRow,
  rank?: string,
): string {
  assert(table.keyPlaces.length > 0, 'a cursor includes the primary key');
  const shape = shapeOf({ query, table, order, state, cursorStart });
  const partAt = (place: number): string => keyPartAt(table, last, place);
  const sortParts = rank === undefined ? order.map(({ place }) => partAt(place)) : [rank];
  return encodeCursor(shape, { order: sortParts, key: table.keyPlaces.map(partAt) });
}

/** The packed form of `[shape, order, key]`, written without a buffer for each part. */
function encodeCursor(shape: string, { order, key }: Place): string {
  scratch.reset().u8(tags.list);
  scratch.u32(3);
  scratch.cell(shape);
  for (const parts of [order, key]) {
    scratch.u8(tags.list);
    scratch.u32(parts.length);
    for (const part of parts) {
      scratch.u8(tags.bytes);
      scratch.byteString(part);
    }
  }
  return toBase64(scratch.bytes.subarray(0, scratch.length));
}

function byteStrings(value: Plain | undefined, count: number): readonly string[] | undefined {
  if (!Array.isArray(value) || value.length !== count) return undefined;
  const texts: string[] = [];
  for (const item of value) {
    if (!(item instanceof Uint8Array)) return undefined;
    scratch.reset().raw(item);
    texts.push(byteStringAt(scratch.data, 0, item.length));
  }
  return texts;
}

/** Empty if the cursor is malformed. */
function partsOf(cursor: string): readonly Plain[] {
  const bytes = parseBase64(cursor);
  const plain = bytes === undefined ? undefined : unpack(bytes);
  return plain?.ok === true && Array.isArray(plain.value) ? plain.value : [];
}

/**
 * The bytes of the score in a ranked search's cursor. Any bytes after it hold the rarity of each term, so that all
 * pages compute scores alike.
 */
export const scoreBytes = 8;

/**
 * Makes a ranked search read its first page again with the term rarities stored in `cursor`, so that its scores agree
 * with those of later pages. It does so by giving the query a cursor above every possible score.
 */
export function rankedLike(query: Query, cursor: string): Query {
  if (!isRanked(query) || query.cursor !== undefined) return query;
  const [shape, order, key] = partsOf(cursor);
  const [rank] = byteStrings(order, 1) ?? [];
  if (typeof shape !== 'string' || rank === undefined || !Array.isArray(key)) return query;
  const top = intKey(Number.MAX_SAFE_INTEGER) + rank.slice(scoreBytes);
  return { ...query, cursor: encodeCursor(shape, { order: [top], key: key.map(() => '') }) };
}

/**
 * Turns a cursor of the query `from` into one of `to`, which differs only in the names of columns. Any other cursor
 * stays as it is. `orderBy` has the table's present names.
 */
export function carryCursor(
  state: Scope['state'],
  table: QueryTable,
  orderBy: Query['orderBy'] = [],
  { cursor, from, to }: { readonly cursor: string; readonly from: Query; readonly to: Query },
): string {
  const order = orderBy.map((by) => ({ place: table.places.get(typeof by === 'string' ? by : by.column) ?? -1 }));
  const [shape, ...lists] = partsOf(cursor);
  const [sorted, key] = lists.map((list) => byteStrings(list, Array.isArray(list) ? list.length : 0));
  if (sorted === undefined || key === undefined || shape !== shapeOf({ query: from, table, order, state }))
    return cursor;
  return encodeCursor(shapeOf({ query: to, table, order, state }), { order: sorted, key });
}

/**
 * Whether the query reads its first page, to which `offset` applies. A cursor from `rankedLike`, recognised by its
 * empty key, also starts at the first page.
 */
export const isFirstPage = (query: Query, after: Place | undefined): boolean =>
  after === undefined || (query.search?.match === 'any' && after.key.every((part) => part === ''));

/** Undefined if the cursor is malformed or belongs to another query. */
export function decodeCursor(scope: Scope, text: string): Place | undefined {
  const [shape, givenOrder, givenKey] = partsOf(text);
  if (shape === undefined) return undefined;
  const order = byteStrings(givenOrder, isRanked(scope.query) ? 1 : scope.order.length);
  const key = byteStrings(givenKey, scope.table.keyPlaces.length);
  return shape === shapeOf(scope) && order !== undefined && key !== undefined ? { order, key } : undefined;
}
