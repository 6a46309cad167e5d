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
   * The index of the next part of a checkpoint, or entry of a pack. It is unused for a log file, which is read again
   * from its start, the only offset that is known to begin a record.
   */
  readonly piece: number;
  /**
   * The sequence number of the last pack that this pass checks. Newer packs wait for the next pass, or a pass might
   * never end.
   */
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
