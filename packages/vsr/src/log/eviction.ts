// The log is too large for memory, but peers often ask for recent ops. So a window around the applied op stays in
// memory, which is wider for headers than for bodies. Older ops are read from disk.
//
// For example, once op 10,000 is applied and durable, small bodies stay from op 9,937 and headers from op 1,808.

import { assert, pipelineMax } from '@kimberlite/base';
import type { Replica } from '../replica.ts';
import { isDurableAt, slotAt } from './entries.ts';

/** Applied prepares kept in memory for retransmission. */
const bodiesKept = 64;
/**
 * How many applied prepares above `largeBodyBytes` stay in memory. It is less than `bodiesKept`, so that all kept
 * bodies together take about 24 MiB at most.
 */
const largeBodiesKept = 2 * pipelineMax;
const largeBodyBytes = 131_072;
/** Committed prepares above the applied op that stay in memory. */
const bodiesAhead = 256;
/** Headers below the applied op that stay in memory for peers that ask. */
export const headersKept = 8192;
assert(largeBodiesKept <= bodiesKept && bodiesKept <= headersKept, 'a header stays in memory as long as its body');

/**
 * Whether an old op can be evicted from memory. A damaged op with no rewrite pending is evicted too, to keep memory
 * bounded. The next boot finds the damage again.
 */
function mayForget<S>(r: Replica<S>, op: number): boolean {
  if (op === 0 || isDurableAt(r, op)) return true;
  const { faulty, writing } = slotAt(r, op);
  return faulty && writing === null && !r.wal.unwritten.has(op);
}

/** Evicts old bodies and headers from memory. Only a peer that lags far behind needs them, and they remain on disk. */
export function forgetApplied<S>(r: Replica<S>, op: number): void {
  if (op <= r.applied - bodiesKept && isDurableAt(r, op)) r.wal.bodies.delete(op);
  // An op below `low` is in memory only because it was read back to rebuild the state, so evict it again.
  if (op < r.wal.low && isDurableAt(r, op)) {
    r.wal.entries.delete(op);
    r.wal.slots.delete(op);
  }
  while (r.wal.low < r.applied - headersKept && mayForget(r, r.wal.low)) {
    r.repair.damaged.delete(r.wal.low);
    r.repair.fetches.delete(r.wal.low);
    r.wal.bodies.delete(r.wal.low);
    r.wal.entries.delete(r.wal.low);
    r.wal.slots.delete(r.wal.low);
    r.wal.low++;
  }
}

/** Evicts a committed, durable body far above the applied op. Many can arrive during state sync. */
export function forgetAhead<S>(r: Replica<S>, op: number): void {
  if (op <= r.commit && op > r.applied + bodiesAhead && isDurableAt(r, op)) r.wal.bodies.delete(op);
}

/** Evicts the bodies that left their retention window when `op` was applied. */
export function forgetBehind<S>(r: Replica<S>, op: number): void {
  forgetApplied(r, op - bodiesKept);
  const recent = op - largeBodiesKept;
  const isLarge = (r.wal.bodies.get(recent)?.header.bodyLengthBytes ?? 0) > largeBodyBytes;
  if (isLarge && isDurableAt(r, recent)) r.wal.bodies.delete(recent);
}
