import { type Cell, distinctValueOverheadBytes, type StoredRow } from '@kimberlite/language';
import { Digest, keyPart, scratch, zeroDigest } from '@kimberlite/language/packed';
import { decimalDigitsMax } from '@kimberlite/language/values';
import type { Fold } from '../aggregates/aggregate.ts';
import { isBeyond, valuesPrefix } from '../aggregates/group-rows.ts';
import { changeTotals, emptyGroup, emptyGroupBytes, exactSumAt, foldAt, keepsValues } from '../aggregates/group.ts';
import type { ProjectionState } from '../state/derived.ts';
import type { TableState } from '../state/state.ts';
import { rowKey } from './index-entry.ts';
import { memberOf } from './projection.ts';

const hash = new Digest();

/** The sum of the aggregate at `at`, in multiples of the least decimal or float. */
function unitsAt({ type }: Fold, group: readonly Cell[], at: number): bigint {
  if (type === 'decimal') {
    const [whole, fraction = ''] = (group[at + 1] as string).split('.');
    return BigInt(whole + fraction.padEnd(decimalDigitsMax, '0'));
  }
  const { units, exponent } = exactSumAt(group, at).parts();
  return type === 'float' ? units << BigInt(exponent + 1074) : units;
}

/**
 * Compares a projection with its table in constant memory. Each count and sum is multiplied by a hash that identifies
 * its group and aggregate. Rows add these products and the stored records subtract them, so a correct projection leaves
 * zero.
 */
export class GroupBalance {
  readonly projection: ProjectionState;
  private balance = 0n;
  private bytes = 0;

  constructor(projection: ProjectionState) {
    this.projection = projection;
  }

  get isSettled(): boolean {
    return this.balance === 0n && this.bytes === this.projection.groupBytes;
  }

  addRow(table: TableState, row: StoredRow): void {
    const member = memberOf(this.projection, table, row);
    if (member === null) return;
    const { key, cells } = member;
    const { grouping } = this.projection;
    const alone = emptyGroup(grouping, cells);
    changeTotals(grouping, alone, cells, 1);
    this.addTotals(key, alone, 1n);
    for (const [i, fold] of grouping.folds.entries()) {
      const cell = keepsValues(fold) ? (cells[fold.place] as Cell) : null;
      if (cell !== null) this.add(valuesPrefix(key, i) + keyPart(fold.type, false, cell), 0, 1n);
    }
  }

  /** Subtracts a stored group from the balance. Returns false if the group's record is inconsistent in itself. */
  subtractGroup(key: string, group: readonly Cell[]): boolean {
    const { grouping, view } = this.projection;
    this.addTotals(key, group, -1n);
    this.bytes += emptyGroupBytes(grouping, key);
    for (const [i, fold] of grouping.folds.entries()) {
      const result = keepsValues(fold) ? group[foldAt(i) + 1] : null;
      if (result !== null)
        this.add(key, foldAt(i) + 1, fold.kind === 'countDistinct' ? -BigInt(result as number) : -1n);
    }
    return (group[0] as number) > 0 && rowKey(view, view.rows.rowOf(group)) === key;
  }

  /**
   * Subtracts a stored value frequency from the balance, and adds what the value contributes to its group's `min`,
   * `max` or `countDistinct`. Returns false if the value contradicts that stored result.
   */
  subtractFrequency(key: string, [count, cell]: readonly Cell[]): boolean {
    const { grouping, view } = this.projection;
    const owner = view.rows.groups.descend(key);
    if (owner.key === undefined || !key.startsWith(owner.key)) return false;
    const [index, part] = [key.charCodeAt(owner.key.length), key.slice(owner.key.length + 1)];
    const fold = grouping.folds[index] as Fold;
    const at = foldAt(index) + 1;
    this.add(key, 0, -BigInt(count as number));
    this.bytes += part.length + distinctValueOverheadBytes;
    const result = owner.value[at] as Cell;
    const isCounted = fold.kind === 'countDistinct';
    if (isCounted || part === keyPart(fold.type, false, result)) this.add(owner.key, at, 1n);
    else if (isBeyond(fold, part, result)) return false;
    return (count as number) > 0 && (isCounted || part === keyPart(fold.type, false, cell as Cell));
  }

  private addTotals(key: string, group: readonly Cell[], sign: bigint): void {
    this.add(key, 0, sign * BigInt(group[0] as number));
    for (const [i, fold] of this.projection.grouping.folds.entries()) {
      const at = foldAt(i);
      if (group[at] === 0) continue;
      this.add(key, at, sign * BigInt(group[at] as number));
      if (fold.kind === 'sum' || fold.kind === 'avg') this.add(key, at + 1, sign * unitsAt(fold, group, at));
    }
  }

  private add(key: string, place: number, amount: bigint): void {
    scratch.reset().byteString(key);
    scratch.u16(place);
    scratch.hash(hash, zeroDigest);
    this.balance += BigInt(hash.a | 1) * amount;
  }
}
