import type { Query } from '@kimberlite/language';
import { type ChangeBlock, type ChangeView, changesIn, type Shape } from '../../history/change-chunk.ts';
import { type ChangeLog, changesBack } from '../../history/change-log.ts';
import type { TableState } from '../../state/state.ts';
import type { Effort } from '../plan/effort.ts';
import { isGrouped, prepare, type QueryState } from '../plan/prepare-query.ts';

// A page in primary key order shows no row up to its cursor, so changes to those rows need not be undone. A scan that updates
// the rows it has read would otherwise undo all its earlier writes again for every page.

interface Paged {
  readonly table: string;
  /** The position of the snapshot. */
  readonly position: number;
  /** The cursor's key. */
  readonly key: string;
}

/** The changes of a block that the last page needed. The next page needs only some of them, because its cursor is higher. */
interface Needed {
  readonly table: string;
  readonly key: string;
  readonly firstPosition: number;
  readonly indexes: readonly number[];
}

const neededByBlock = new WeakMap<ChangeBlock, Needed>();

/** The changes of a block above the cursor, or all of them if the block reaches back to the snapshot. */
function neededIn(
  tenantId: number,
  shapes: readonly Shape[],
  block: ChangeBlock,
  { table, position, key }: Paged,
  effort: Effort,
): ChangeView[] {
  const cached = neededByBlock.get(block);
  const known = cached?.table === table && cached.key <= key && cached.firstPosition > position ? cached : undefined;
  if (known?.indexes.length === 0) return [];
  const changes = changesIn(tenantId, shapes, block, -1, known?.indexes);
  effort.work += 16 + 2 * changes.length;
  const firstPosition = known?.firstPosition ?? changes[0]?.position ?? 0;
  if (firstPosition <= position) return changes;
  const indexes: number[] = [];
  const needed = changes.filter((change, i) => {
    const isNeeded = change.table === table && change.key > key;
    if (isNeeded) indexes.push(known?.indexes[i] ?? i);
    return isNeeded;
  });
  if (indexes.length !== known?.indexes.length) {
    neededByBlock.set(block, { table, key, firstPosition, indexes });
  }
  return needed;
}

/** The key up to which the query shows no row, or null. A query in the log has none: its work is replicated behaviour. */
export function cursorKey(state: QueryState, table: TableState, asked: Query, effort: Effort): string | null {
  if (effort.isInLog || asked.cursor === undefined || isGrouped(asked) || asked.search !== undefined) return null;
  const prepared = prepare(state, table, asked, undefined);
  if (!prepared.ok) return null;
  const { order, after } = prepared.value;
  const isKeyOrder = order.every(({ place, descending }, i) => !descending && place === table.keyPlaces[i]);
  return isKeyOrder && after !== undefined ? after.key.join('') : null;
}

/** Like `changesBack`, with only the changes that a page may need. */
export const changesAboveKey = (log: ChangeLog, paged: Paged, effort: Effort): ReturnType<typeof changesBack> =>
  changesBack(log, (tenantId, shapes, block) => neededIn(tenantId, shapes, block, paged, effort));
