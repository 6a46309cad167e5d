/** An op and the view in which it was prepared. */
export interface OpInView {
  readonly op: number;
  readonly view: number;
}

/**
 * Whether erasing up to the committed op `point` must remove a record. Views never decrease along the log, so a later
 * op of an earlier view was truncated and can never return.
 */
export const isErasedBy = (point: OpInView, record: OpInView): boolean =>
  record.op <= point.op || record.view < point.view;

/** The lowest op and the lowest view in each log file, including records that are trimmed or superseded. */
export class LogFileAges {
  private readonly oldest = new Map<number, { op: number; view: number }>();

  note(logFile: number, { op, view }: OpInView): void {
    const known = this.oldest.get(logFile);
    if (known === undefined) return void this.oldest.set(logFile, { op, view });
    known.op = Math.min(known.op, op);
    known.view = Math.min(known.view, view);
  }

  /**
   * Treats a damaged file as holding the oldest possible op, because damaged bytes may be the remains of any prepare.
   */
  noteDamage(logFile: number): void {
    this.note(logFile, { op: 0, view: 0 });
  }

  dropBelow(lowest: number): void {
    for (const logFile of this.oldest.keys()) if (logFile < lowest) this.oldest.delete(logFile);
  }

  /** The highest log file that erasing up to `point` must remove, or 0. */
  lastErasedBy(point: OpInView): number {
    let last = 0;
    for (const [logFile, oldest] of this.oldest) if (isErasedBy(point, oldest)) last = Math.max(last, logFile);
    return last;
  }
}
