import type { Lanes } from '@kimberlite/language';
import type { LoggedMutation, MutationChanges } from '@kimberlite/language/commands';
import { checkOf, entryKinds, MutationReader, MutationWriter } from '@kimberlite/language/mutations';
import { isSameHash, isSameRange, keyOffset, type PackedWriter, type RowView } from '@kimberlite/language/packed';
import type { EntryMove } from '../commands/rows/entry-moves.ts';
import type { Draft } from '../draft/draft.ts';
import type { WordChanges } from '../indexes/text-index.ts';
import { readRow, recordAt } from '../rows/row-record.ts';
import type { KeyPlace } from '../storage/pages/page-tree.ts';
import { slabs } from '../storage/pages/record-slab.ts';

// The log holds the changes of a mutation's run in a compact form, from which a replica builds, hashes and indexes each
// row. The primary already did that work when it ran the mutation on its fork. It keeps the results, called sealed
// changes, and reuses them when the run commits.

/** One logged change of a mutation, with the row and the index changes that the primary has already computed for it. */
export class SealedChange implements KeyPlace {
  readonly kind: number;
  readonly table: string;
  readonly tableIndex: number;
  readonly key: string;
  /**
   * Part of the hash of the row that this change replaces or removes (see `oldCheck`). For a counter, such as a table's
   * last id, it is the new value.
   */
  readonly value: number;
  /** The value in the entry of a removal or a counter. */
  loggedValue: number | null = null;
  row: RowView | null = null;
  moves: readonly EntryMove[] | undefined = undefined;
  words: WordChanges | null = null;
  head = 0;
  tail = 0;
  page: KeyPlace['page'] = null;
  slot = 0;

  constructor(kind: number, table: string, tableIndex: number, key: string, value: number) {
    this.kind = kind;
    this.table = table;
    this.tableIndex = tableIndex;
    this.key = key;
    this.value = value;
  }
}

/** Part of a row's hash, cut to the integers that V8 stores without an allocation. */
export const oldCheck = (old: RowView | null): number => (old === null ? -1 : checkOf(old) >>> 2);

/** The most changes per run that remember their row's page and slot. Each may keep an evicted page in memory. */
const placesMax = 256;

/** Writes a run's entries, and keeps a `SealedChange` for each. */
export class SealingWriter extends MutationWriter {
  readonly changes: SealedChange[] = [];
  private readonly draft: Draft;
  private readonly tenantId: number;

  constructor(buffer: PackedWriter, draft: Draft, tenantId: number) {
    super(buffer);
    this.draft = draft;
    this.tenantId = tenantId;
  }

  /** Returns a copy of the row that stays valid until the fork's slab is released. */
  override put(
    table: string,
    key: string,
    row: RowView,
    old: RowView | null,
    moves?: readonly EntryMove[],
    words: WordChanges | null = null,
  ): RowView {
    super.put(table, key, row, old);
    const slab = slabs.current;
    const at = slab.keep(row.memory.data, recordAt(row));
    const change = this.add(entryKinds.put, table, key, oldCheck(old));
    change.row = readRow(slab.block, at);
    change.moves = moves;
    change.words = words;
    change.head = this.head;
    change.tail = this.tail;
    return change.row;
  }

  override remove(table: string, key: string, old: RowView): void {
    super.remove(table, key, old);
    this.add(entryKinds.remove, table, key, oldCheck(old)).loggedValue = checkOf(old);
  }

  override counter(table: string, value: number): void {
    super.counter(table, value);
    this.add(entryKinds.counter, table, '', value).loggedValue = value;
  }

  override abandon(): void {
    super.abandon();
    this.changes.length = 0;
  }

  private add(kind: number, table: string, key: string, value: number): SealedChange {
    const change = new SealedChange(kind, table, this.tableIndex, key, value);
    if (this.isComplete) this.changes.push(change);
    if (key !== '' && this.changes.length <= placesMax)
      this.draft.table(this.tenantId, table)?.rows.newestTree.notePlace(change);
    return change;
  }
}

function holdsRow(entry: MutationReader, row: RowView, { head, tail }: SealedChange): boolean {
  const from = row.cellsAt + head;
  const length = row.to - tail - from;
  if (entry.head !== head || entry.tail !== tail || entry.at - entry.bytesAt !== length) return false;
  const logged = entry.memory.data;
  const sealed = row.memory.data;
  return (
    entry.keyLength === row.keyLength &&
    isSameRange(logged, entry.keyAt, sealed, recordAt(row) + keyOffset, row.keyLength) &&
    isSameRange(logged, entry.bytesAt, sealed, from, length) &&
    entry.value === checkOf(row) &&
    entry.expiresAt === row.expiresAt
  );
}

/**
 * Whether the entries in the log describe exactly these sealed changes. Comparing them with the bytes that the fork
 * encoded would not be enough: if those were corrupted in memory, both would match, and the primary would acknowledge a
 * mutation that every backup rejects.
 */
function describes({ memory, from, to }: MutationChanges, changes: readonly SealedChange[]): boolean {
  const entry = new MutationReader(memory, from, to);
  for (const change of changes) {
    const { kind, table, key, row } = change;
    if (!entry.next() || entry.kind !== kind || entry.table !== table) return false;
    const isSame =
      row === null ? entry.value === change.loggedValue && entry.readKey() === key : holdsRow(entry, row, change);
    if (!isSame) return false;
  }
  return !entry.next() && !entry.failed;
}

/**
 * A mutation that this replica ran as the primary, with its computed changes. The log may end up with a different one
 * at the same position, for example after a view change.
 */
export class SealedRun {
  readonly changes: readonly SealedChange[];
  private readonly tenantId: number;
  /** Identifies the state that the mutation ran on: the tenant's digest, or the run that came directly before it. */
  private readonly basis: Lanes | SealedRun;
  private isInLog = false;

  constructor(tenantId: number, basis: Lanes | SealedRun, changes: readonly SealedChange[]) {
    this.tenantId = tenantId;
    this.basis = basis;
    this.changes = changes;
  }

  /**
   * Whether the mutation that the log holds at this position ran on the same state and has the same changes, so that
   * the sealed rows can be used for it. Call it in log order, because it uses the previous run's result.
   */
  compareWith(tenantId: number, { digest, changes }: LoggedMutation): boolean {
    const { basis } = this;
    const hasSameGuard =
      basis instanceof SealedRun ? digest === null && basis.isInLog : digest !== null && isSameHash(digest, basis);
    this.isInLog = tenantId === this.tenantId && hasSameGuard && changes !== null && describes(changes, this.changes);
    return this.isInLog;
  }
}

/** The runs of one op, by position. */
export type SealedRuns = ReadonlyMap<number, SealedRun>;
