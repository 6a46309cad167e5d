/** An op and the view in which it was prepared. */
export interface OpInView {
  readonly op: number;
  readonly view: number;
}

/**
 * Whether erasing up to the committed op `point` must remove a record. Views never decrease along the log, so a later op
 * of an earlier view was truncated and can never return.
 */
export const isErasedBy = (point: OpInView, record: OpInView): boolean =>
  record.op <= point.op || record.view < point.view;

/** The lowest op and the lowest view in each segment, including records that are trimmed or superseded. */
export class SegmentAges {
  private readonly oldest = new Map<number, { op: number; view: number }>();

  note(segment: number, { op, view }: OpInView): void {
    const known = this.oldest.get(segment);
    if (known === undefined) return void this.oldest.set(segment, { op, view });
    known.op = Math.min(known.op, op);
    known.view = Math.min(known.view, view);
  }

  /** Damaged bytes may be the remains of any prepare. */
  noteDamage(segment: number): void {
    this.note(segment, { op: 0, view: 0 });
  }

  dropBelow(lowest: number): void {
    for (const segment of this.oldest.keys()) if (segment < lowest) this.oldest.delete(segment);
  }

  /** The highest segment that erasing up to `point` must remove, or 0. */
  lastErasedBy(point: OpInView): number {
    let last = 0;
    for (const [segment, oldest] of this.oldest) if (isErasedBy(point, oldest)) last = Math.max(last, segment);
    return last;
  }
}
