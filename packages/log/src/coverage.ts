/** Branches of the log that tests must cover. The log reports each one it takes through `mark`. */
export const logMarks = [
  // Opening.
  'superblock-copy-rewritten',
  'file-header-rewritten',
  'header-record-rebuilt',
  'header-record-completed',
  'header-record-moved',
  'newer-prepare-may-be-hidden',
  'torn-write-cleared',
  'damage-left-alone',
  'unfinished-file-removed',
  // Log slot recovery (Table D).
  'slot-faulty',
  'slot-torn',
  'stray-bits-cleared',
  'head-uncertain',
  // Appending.
  'append-waits-for-file',
  'low-on-space',
  'log-full',
  'scrub-found-damage',
  'log-goes-on',
  'prepare-there-already',
  'headers-of-one-op-kept-apart',
  'read-found-damage',
  // Checkpoints and trimming.
  'checkpoint-written',
  'checkpoint-no-space',
  'checkpoint-damaged',
  'checkpoint-resumed',
  'checkpoint-received',
  'log-trimmed',
  'log-erased',
  'trimmed-file-removed',
  // Packs.
  'pack-written',
  'pack-removed',
  'pack-compacted',
] as const;

export type LogMark = (typeof logMarks)[number];

/** An optional listener for coverage marks. */
export interface MarkPort {
  readonly mark?: (name: LogMark) => void;
}
