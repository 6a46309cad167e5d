import type { Cell, Column, StoredRow, TimerCall } from '@kimberlite/language';
import { unpack } from '@kimberlite/language/packed';
import { isRecord, toJson } from '@kimberlite/language/values';
import type { Cursor, SortedMap } from '../storage/collections/sorted-map.ts';
import { timerColumns } from './internal-tables.ts';
import { notesOf, withNotes } from './timer-notes.ts';

// `$timers` as queries see it from protocol version 6: the stored columns, and others that are decoded from the packed
// `transaction` column (see `timer-notes.ts`).

const placeOf = (name: string): number => timerColumns.findIndex((column) => column.name === name);
const [statePlace, failuresPlace, workPlace] = [placeOf('state'), placeOf('failures'), placeOf('transaction')];
const errorPlace = placeOf('lastError');
const optional = (name: string, type: Column['type']): Column => ({ name, type, nullable: true });

const listedColumns = [
  ...timerColumns.slice(0, workPlace),
  optional('failedDueAt', 'timestamp'),
  optional('mutation', 'text'),
  optional('input', 'text'),
];

/**
 * The columns that exports read. A failed timer's work is in `failedTransaction`, because earlier releases treat any
 * `transaction` as pending.
 */
const allColumns = [
  ...listedColumns,
  optional('transaction', 'bytes'),
  optional('failedTransaction', 'bytes'),
  optional('origin', 'text'),
];

const derivedNames: ReadonlySet<unknown> = new Set(allColumns.slice(workPlace).map(({ name }) => name));

/**
 * Whether a part of a valid query may name a column that only `ShownTimers` has. The test is conservative: a compared
 * value that equals such a name also gives true.
 */
export function namesDerivedColumn(part: unknown): boolean {
  if (Array.isArray(part)) return part.some(namesDerivedColumn);
  return isRecord(part) ? Object.entries(part).some(namesDerivedColumn) : derivedNames.has(part);
}

/**
 * Returns the name of the mutation that a timer calls, and its input as JSON. For a timer that holds a transaction
 * instead, it returns null and that transaction as JSON.
 */
function describe(work: Uint8Array): readonly [Cell, Cell] {
  const stored = unpack(work);
  if (!stored.ok || !isRecord(stored.value)) return [null, null];
  const call = stored.value['call'] as TimerCall | undefined;
  return call === undefined ? [null, JSON.stringify(toJson(stored.value))] : [call.name, call.input];
}

/** What a query sees of `$timers`. */
export interface TimersView {
  /** Whether it has the columns that exports read. */
  readonly withWork: boolean;
  /** Whether it has the column `rejected`, which marks a rejection that does not count as a failure. */
  readonly marksRejections: boolean;
  /**
   * Whether it shows the input of such a rejection. A query that names none of these columns has them only because
   * another timer has failed, and does not.
   */
  readonly showsRejections: boolean;
}

export class ShownTimers implements SortedMap<StoredRow> {
  readonly stored: SortedMap<StoredRow>;
  private readonly view: TimersView;

  constructor(stored: SortedMap<StoredRow>, view: TimersView) {
    this.stored = stored;
    this.view = view;
  }

  get columns(): readonly Column[] {
    const columns = this.view.withWork ? allColumns : listedColumns;
    return this.view.marksRejections ? [...columns, optional('rejected', 'bool')] : columns;
  }

  get size(): number {
    return this.stored.size;
  }

  get(key: string): StoredRow | undefined {
    const row = this.stored.get(key);
    return row && this.show(row);
  }

  ascend(from?: string, until?: string): Cursor<StoredRow> {
    return this.follow(this.stored.ascend(from, until));
  }

  descend(before?: string, until?: string): Cursor<StoredRow> {
    return this.follow(this.stored.descend(before, until));
  }

  private follow(at: Cursor<StoredRow>): Cursor<StoredRow> {
    const current = (): StoredRow => this.show(at.value);
    return {
      get key() {
        return at.key;
      },
      get value() {
        return current();
      },
      next: () => at.next(),
    };
  }

  private show({ version, expiresAt, cells: stored }: StoredRow): StoredRow {
    const { withWork, marksRejections, showsRejections } = this.view;
    const packed = withWork || stored[failuresPlace] !== 0 ? (stored[workPlace] as Uint8Array | null) : null;
    const { origin, failure } = notesOf(packed);
    const work = packed !== null && (origin ?? failure) !== undefined ? withNotes(packed, {}) : packed;
    const cells = stored.slice(0, workPlace);
    const isRejection = failure?.status === 'declined' && stored[errorPlace] === 'FunctionRejected';
    if (failure === undefined || work === null || (isRejection && !showsRejections)) cells.push(null, null, null);
    else cells.push(failure.dueAt, ...describe(work));
    const hasFailed = stored[statePlace] === 'failed';
    if (withWork) cells.push(hasFailed ? null : work, hasFailed ? work : null, origin ?? null);
    if (marksRejections) cells.push(isRejection);
    return { version, expiresAt, cells };
  }
}
