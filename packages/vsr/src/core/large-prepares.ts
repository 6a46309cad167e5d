import type { Prepare } from '@kimberlite/base';
import type { Replica } from '../replica.ts';

/** From this size, a prepare takes a noticeable share of a slow link. */
const largeBytesMin = 65_536;

export const isLarge = ({ bytes }: Prepare): boolean => bytes.length >= largeBytesMin;

export function hasLargeUncommitted<S>(r: Replica<S>): boolean {
  for (let op = r.commit + 1; op <= r.head; op++) {
    const prepare = r.wal.bodies.get(op);
    if (prepare !== undefined && isLarge(prepare)) return true;
  }
  return false;
}
