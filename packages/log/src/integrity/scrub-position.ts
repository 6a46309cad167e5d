/** The parts of a pass that can take long, in order. The superblock comes before them, and the free space last. */
const stages = ['checkpoint', 'packs', 'segment', 'headers'] as const;

/**
 * Where a pass of the scrub continues after a restart. Any position is safe, because it only selects what is read next.
 */
export interface ScrubPosition {
  readonly at: (typeof stages)[number];
  /** The op of a checkpoint, or the sequence of a pack or a log file. */
  readonly file: number;
  /**
   * The part of a checkpoint or the entry of a pack. A log file is read from its start, which is known to begin a
   * record.
   */
  readonly piece: number;
  /** The last pack of this pass. Later ones wait for the next, or a pass might never end. */
  readonly lastPack: number;
}

const isNatural = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;

/** Null unless `value` is a position. */
export function parseScrubPosition(value: unknown): ScrubPosition | null {
  if (typeof value !== 'object' || value === null) return null;
  const { at: name, file, piece, lastPack } = value as Record<string, unknown>;
  const at = stages.find((stage) => stage === name);
  return at !== undefined && isNatural(file) && isNatural(piece) && isNatural(lastPack)
    ? { at, file, piece, lastPack }
    : null;
}
