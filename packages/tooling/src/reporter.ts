/** Receives a library's progress and notes. Results are return values and do not go through it. */
export interface Reporter {
  /** Replaces the current progress. `text` is called only if the progress is shown, so a loop may call this often. */
  readonly progress: (text: () => string) => void;
  /** Reports a permanent line, which later progress does not overwrite. */
  readonly note: (text: string) => void;
  /** Clears the progress. */
  readonly endProgress: () => void;
}

/** `1 row`, `2 rows`. */
export const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`;
