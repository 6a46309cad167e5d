import type { Replica } from '../replica.ts';
import { isDurableAt, slotAt } from './entries.ts';

/** Committed prepares that stay in memory to be sent again. */
const bodiesKept = 64;
/** Committed prepares above the applied op that stay in memory. */
const bodiesAhead = 256;
/** Headers below the applied op that stay in memory for peers that ask. */
export const headersKept = 8192;

/** A damaged op that nobody could bring all the while is left to the next boot, or memory would grow without end. */
function mayForget<S>(r: Replica<S>, op: number): boolean {
  if (op === 0 || isDurableAt(r, op)) return true;
  const { faulty, writing } = slotAt(r, op);
  return faulty && writing === null && !r.wal.unwritten.has(op);
}

/** Lets go of bodies and headers that only a replica far behind could ask for; the log on disk has them. */
export function forgetApplied<S>(r: Replica<S>, op: number): void {
  if (op <= r.applied - bodiesKept && isDurableAt(r, op)) r.wal.bodies.delete(op);
  // Read once more by a replica that went back.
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

/** Committed prepares far ahead of the applied op stay on the disk alone: while a state is fetched there may be many. */
export function forgetAhead<S>(r: Replica<S>, op: number): void {
  if (op <= r.commit && op > r.applied + bodiesAhead && isDurableAt(r, op)) r.wal.bodies.delete(op);
}

/** After applying `op`: the body that just left the window. */
export const forgetBehind = <S>(r: Replica<S>, op: number): void => forgetApplied(r, op - bodiesKept);
