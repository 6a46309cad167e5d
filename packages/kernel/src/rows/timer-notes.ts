import { pack, type Plain, unpack } from '@kimberlite/language/packed';
import { isRecord } from '@kimberlite/language/values';

// The columns of `$timers` are a fixed format, so the fields that protocol version 6 adds are stored inside the packed
// `transaction` column: as `notes`, or as `call.notes` if the timer calls a mutation. Earlier versions ignore that
// member, so a tenant can still move to a cluster that runs an earlier version.

/** Records that a timer's latest attempt for the due time `dueAt` has failed. */
export type TimerFailure = {
  readonly dueAt: number;
  /**
   * `declined` means that the transaction's precondition did not hold, or that a mutation without an edition rejected.
   * Both are normal ends, so warnings about failed timers do not count them.
   */
  readonly status: 'failed' | 'retrying' | 'declined';
  /** The time of the first failed try, while it is `retrying`. */
  readonly since?: number;
};

export type TimerNotes = {
  /** The value from which the actions that this timer starts derive their `runId`. See `run-ids.ts`. */
  readonly origin?: string | undefined;
  readonly failure?: TimerFailure | undefined;
};

type Members = Record<string, unknown>;

const none: TimerNotes = {};

/**
 * Unpacks a timer's `transaction` column. Returns it with the object that has the `notes` member: its `call`, or else
 * itself. Both are empty if the bytes are corrupt.
 */
function open(packed: Uint8Array): readonly [work: Members, holder: Members] {
  const stored = unpack(packed);
  const work: Members = stored.ok && isRecord(stored.value) ? stored.value : {};
  return [work, isRecord(work['call']) ? work['call'] : work];
}

/**
 * Whether the packed record has just two members, `if` and `commands`, and so no notes. It reads the member count
 * without unpacking.
 */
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
