import { assert } from '@kimberlite/base';
import type { Column, KernelError, Row } from '@kimberlite/language';
import { blockedExpiryDelayUs, bulkWork, bulkWorkMax, cascadeRowsMax } from '@kimberlite/language';
import type { RowView } from '@kimberlite/language/packed';
import type { Draft } from '../../draft/draft.ts';
import { spend, rowsWork, surcharge } from '../../draft/write-limits.ts';
import { cascadeTooLarge, stillReferenced } from '../../rejections/reject-constraint.ts';
import { shownKeyOf } from '../../rows/shown-key.ts';
import { type Child, firstChild, keyPartsOf, linkedTable } from '../../schema/relations.ts';
import { allReferences } from '../../schema/schema.ts';
import type { StoredReference } from '../../state/schema-records.ts';
import type { TableState } from '../../state/state.ts';
import { type Existing, postponeExpiry, removeRow, setColumns } from './write-row.ts';

type Failure = KernelError | undefined;

/** A deleted row that others may refer to. */
interface Removed {
  readonly table: TableState;
  readonly parts: readonly string[];
  readonly shown: Row;
}

/**
 * Deletes rows of a table that others refer to, and applies each reference's `onDelete`. It must run under a savepoint.
 */
export class Cascade {
  /** The other rows that were deleted or changed, and the work of finding and writing them. */
  private rows = 0;
  private work = 0;
  private readonly draft: Draft;

  constructor(draft: Draft) {
    assert(draft.hasSavepoint, 'a cascade can be undone');
    this.draft = draft;
  }

  /** Whether the command should leave its remaining rows for another one. */
  get isFull(): boolean {
    return this.rows >= cascadeRowsMax || this.work >= bulkWorkMax;
  }

  /**
   * Deletes a row, and follows the references to it. The limits start afresh for each call, so whether a row can be
   * deleted does not depend on the rows before it.
   */
  remove(table: TableState, key: string, old: RowView): Failure {
    const { rows, work } = this;
    this.rows = 0;
    this.work = 0;
    const queue: Removed[] = [];
    this.removeOne(queue, table, key, old);
    // Removing the row's own words from text indexes does not count towards the cascade's limit, or a row with a long
    // text could never be deleted.
    if (this.work > 0) surcharge(this.draft, this.work);
    this.work = 0;
    let failure: Failure;
    for (let i = 0; i < queue.length && failure === undefined; i++) failure = this.follow(queue, queue[i] as Removed);
    spend(this.draft, this.work);
    this.rows += rows;
    this.work += work;
    return failure;
  }

  private removeOne(queue: Removed[], table: TableState, key: string, old: RowView): void {
    if (table.referrers.length > 0) queue.push({ table, parts: keyPartsOf(table, old), shown: shownKeyOf(table, old) });
    this.work += removeRow(this.draft, table, key, old);
  }

  private follow(queue: Removed[], parent: Removed): Failure {
    for (const childKey of parent.table.referrers) {
      const child = linkedTable(this.draft, childKey);
      for (const reference of allReferences(child)) {
        if (reference.table !== parent.table.name) continue;
        this.work += bulkWork.reference;
        // Treat a reference that is still being added as `restrict`. Adding it may yet fail, so it must not delete
        // anything.
        if (reference.onDelete === 'restrict' || !child.references.includes(reference)) {
          this.restrict(parent, childKey, reference);
          continue;
        }
        const failure = this.changeChildren(queue, parent, childKey, reference);
        if (failure !== undefined) return failure;
      }
    }
    return this.work > cascadeWorkMax ? tooLarge(queue) : undefined;
  }

  /**
   * Enforces `restrict` for a deleted row. The check is deferred, because the children may still be deleted, or their
   * parent inserted again, before the savepoint ends.
   */
  private restrict({ table, parts, shown }: Removed, childKey: string, reference: StoredReference): void {
    const { draft } = this;
    const hasChild = (): boolean => firstChild(draft, linkedTable(draft, childKey), reference, parts) !== undefined;
    if (!hasChild()) return;
    draft.defer(() =>
      linkedTable(draft, table.key).rows.has(parts.join('')) || !hasChild()
        ? undefined
        : stillReferenced(table, shown, linkedTable(draft, childKey).name, reference.name),
    );
  }

  private changeChildren(queue: Removed[], parent: Removed, childKey: string, reference: StoredReference): Failure {
    const { draft } = this;
    for (let found: Child | undefined; ;) {
      const child = linkedTable(draft, childKey);
      found = firstChild(draft, child, reference, parent.parts, found);
      if (found === undefined) return undefined;
      const { key } = found;
      const old = child.rows.get(key);
      assert(old !== undefined, 'an index entry leads to a row');
      this.work += rowsWork(child, 1, old.countedBytes(draft.accounting));
      if (++this.rows > cascadeRowsMax || this.work > cascadeWorkMax) return tooLarge(queue);
      if (reference.onDelete === 'cascade') {
        this.removeOne(queue, child, key, old);
        continue;
      }
      const failure = unlinkRow(draft, child, { key, old }, reference);
      if (failure !== undefined) return failure;
    }
  }
}

/** Sets the columns of a row's reference to null. */
export function unlinkRow(
  draft: Draft,
  child: TableState,
  { key, old }: Existing,
  reference: StoredReference,
): Failure {
  const nulls = reference.places.map((place) => [(child.columns[place] as Column).name, null] as const);
  return setColumns(draft, child, { key, old }, Object.fromEntries(nulls), old.expiresAt);
}

/**
 * The most work that deleting one row may cause through cascades. It is enough for `cascadeRowsMax` rows of a kilobyte,
 * each with several indexes and references.
 */
const cascadeWorkMax = 2 * bulkWorkMax;

function tooLarge([first]: readonly Removed[]): KernelError {
  assert(first !== undefined, 'a cascade starts from a row');
  return cascadeTooLarge(first.table, first.shown, cascadeRowsMax);
}

/** Deletes an expired row. If its references forbid that, the row stays and is due again later. */
export function expireRow(draft: Draft, table: TableState, key: string, row: RowView): void {
  if (table.referrers.length === 0) {
    const work = removeRow(draft, table, key, row);
    if (work > 0) spend(draft, work);
    return;
  }
  const { timerMoved } = draft.context;
  const failure = draft.atomically(() => new Cascade(draft).remove(table, key, row), null);
  draft.context.timerMoved ||= timerMoved;
  if (failure !== undefined)
    postponeExpiry(draft, linkedTable(draft, table.key), key, draft.timestamp + blockedExpiryDelayUs);
}
