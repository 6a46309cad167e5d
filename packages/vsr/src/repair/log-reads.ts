import { type Checksum, op as toOp } from '@kimberlite/base';
import { withReplica } from '../protocol/replica-set.ts';
import type { Replica } from '../replica.ts';
import type { LogRead } from './state.ts';

/** The most local log reads in flight. */
const readsMax = 256;

export const readKey = (op: number, id: Checksum): string => `${op}:${id}`;

/** Starts a log read or joins one in flight. Returns false if `readsMax` is reached. */
export function readLog<S>(
  r: Replica<S>,
  op: number,
  id: Checksum,
  want: { readonly own?: true; readonly peer?: number },
): boolean {
  const key = readKey(op, id);
  const pending: LogRead | undefined = r.repair.reads.get(key);
  if (pending === undefined && r.repair.reads.size >= readsMax) return false;
  const peers = want.peer === undefined ? (pending?.peers ?? 0) : withReplica(pending?.peers ?? 0, want.peer);
  r.repair.reads.set(key, { op, id, own: want.own === true || (pending?.own ?? false), peers });
  if (pending === undefined) r.out.push({ type: 'read-from-log', op: toOp(op), id });
  return true;
}

export function readOwn<S>(r: Replica<S>, op: number, id: Checksum): void {
  const pending = r.repair.reads.get(readKey(op, id));
  if (pending?.own !== true) readLog(r, op, id, { own: true });
}
