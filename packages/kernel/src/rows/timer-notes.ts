import { pack, type Plain, unpack } from '@kimberlite/language/packed';
import { isRecord } from '@kimberlite/language/values';

// The columns of `$timers` are fixed, so what protocol version 6 adds to a timer is the member `notes` of its packed
// `transaction`. In a call it goes inside the call. Earlier versions ignore it there, so a tenant can still move to a
// cluster that runs one.

/** A due time whose last run has failed. */
export type TimerFailure = {
  readonly dueAt: number;
  /**
   * `declined` is for a precondition that did not hold. That is how such a timer is meant to end, so no warning counts
   * it.
   */
  readonly status: 'failed' | 'retrying' | 'declined';
  /** The time of the first failed try, while it is `retrying`. */
  readonly since?: number;
};

export type TimerNotes = {
  /** See `run-ids.ts`. */
  readonly origin?: string | undefined;
  readonly failure?: TimerFailure | undefined;
};

type Members = Record<string, unknown>;

const none: TimerNotes = {};

/** The unpacked work, and the record in it that holds the notes. Both are empty if memory is damaged. */
function open(packed: Uint8Array): readonly [work: Members, holder: Members] {
  const stored = unpack(packed);
  const work: Members = stored.ok && isRecord(stored.value) ? stored.value : {};
  return [work, isRecord(work['call']) ? work['call'] : work];
}

/** Whether the record has only `if` and `commands`, which saves unpacking it. */
const isBareTransaction = (packed: Uint8Array): boolean => packed[4] === 2;

export const notesOf = (packed: Uint8Array | null | undefined): TimerNotes =>
  packed == null || isBareTransaction(packed) ? none : ((open(packed)[1]['notes'] as TimerNotes | undefined) ?? none);

/** The packed work with these notes in place of its own. */
export function withNotes(packed: Uint8Array, { origin, failure }: TimerNotes): Uint8Array {
  const [work, holder] = open(packed);
  if (origin === undefined && failure === undefined) delete holder['notes'];
  else holder['notes'] = { ...(origin !== undefined && { origin }), ...(failure && { failure }) };
  return pack(work as Plain);
}
