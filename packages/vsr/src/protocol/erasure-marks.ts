import type { FixedReader, FixedWriter } from '@kimberlite/base';

/** An op and the view in which it was prepared. */
export interface ErasurePoint {
  readonly op: number;
  readonly view: number;
}

/**
 * Tracks which deleted data must be erased from disk. The marks are replicated and checkpointed, so that a replica that
 * restarts or fetches its state still erases its files.
 */
export interface ErasureMarks {
  /** The last op that deleted data. While it is 0, the other fields stay 0 too. */
  readonly deleted: number;
  /**
   * The op of the last checkpoint taken outside the regular schedule. Its stored replies contain no data that was
   * deleted up to that op.
   */
  readonly checkpoint: ErasurePoint;
  /**
   * The value of `checkpoint` at the last compaction. Earlier checkpoints, and the log up to this op, must be erased
   * from every file.
   */
  readonly requested: ErasurePoint;
}

export const noErasure: ErasureMarks = { deleted: 0, checkpoint: { op: 0, view: 0 }, requested: { op: 0, view: 0 } };

export const erasureMarksBytes = 5 * 8;

export function writeErasureMarks(writer: FixedWriter, { deleted, checkpoint, requested }: ErasureMarks): void {
  writer.u64(deleted).u64(checkpoint.op).u64(checkpoint.view).u64(requested.op).u64(requested.view);
}

export function readErasureMarks(reader: FixedReader): ErasureMarks {
  const point = (): ErasurePoint => ({ op: reader.u64(), view: reader.u64() });
  return { deleted: reader.u64(), checkpoint: point(), requested: point() };
}
