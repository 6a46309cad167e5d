import { assert } from '@kimberlite/base';

// The rules for the present and nack bits that a do_view_change carries for each op (Table A.4).

export interface Mark {
  /** Where the log's prepare is. `memory` includes a queued or unfinished write. */
  readonly here: 'durable' | 'memory' | 'none' | 'blank';
  /** The slot holds something that may have been acknowledged and is damaged. */
  readonly faulty: boolean;
}

export interface MarkBits {
  readonly present: boolean;
  /** Promises that no ack of this prepare from this replica counts, or can still be sent, in an earlier view. */
  readonly nack: boolean;
}

export interface MarkRow extends MarkBits {
  readonly name: string;
  readonly matches: (mark: Mark) => boolean;
}

/**
 * A faulty slot is never nacked, even with the prepare in memory, because it may have been acknowledged before the
 * damage.
 */
export const markTable: readonly MarkRow[] = [
  { name: 'durable', matches: (m) => m.here === 'durable', present: true, nack: false },
  { name: 'in memory', matches: (m) => m.here === 'memory' && !m.faulty, present: true, nack: true },
  { name: 'in memory, slot faulty', matches: (m) => m.here === 'memory' && m.faulty, present: true, nack: false },
  { name: 'not here', matches: (m) => m.here === 'none' && !m.faulty, present: false, nack: true },
  { name: 'faulty', matches: (m) => m.here === 'none' && m.faulty, present: false, nack: false },
  { name: 'blank, slot empty', matches: (m) => m.here === 'blank' && !m.faulty, present: false, nack: true },
  { name: 'blank, slot faulty', matches: (m) => m.here === 'blank' && m.faulty, present: false, nack: false },
];

export function markOf(mark: Mark): MarkBits {
  const row = markTable.find((candidate) => candidate.matches(mark));
  assert(row !== undefined, 'the nack rules cover every case');
  return row;
}
