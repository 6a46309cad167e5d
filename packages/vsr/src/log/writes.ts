import { assert, type Prepare } from '@kimberlite/base';
import { noteSystemOp } from '../membership/system-ops.ts';
import type { Replica } from '../replica.ts';
import { readAheadFor } from '../segments/read-ahead.ts';
import { bodyAt, idAt, isDurableAt, setEntry, slotAt } from './entries.ts';

// Writes prepares to their slots.

/**
 * Slots may change only once the log view is durable. Otherwise a crash could leave the old log view with overwritten
 * ops.
 */
const slotsOpen = <S>(r: Replica<S>): boolean => r.durable.logView === r.logView;

/** Accepts a prepare that belongs in the log, and writes it unless it is already durable. */
export function takeBody<S>(r: Replica<S>, prepare: Prepare): void {
  const { header } = prepare;
  assert(header.op <= r.head && idAt(r, header.op) === header.id, 'the log takes a body only for one of its entries');
  setEntry(r, header.op, header.id, header);
  r.wal.bodies.set(header.op, prepare);
  noteSystemOp(r, prepare);
  readAheadFor(r, prepare);
  r.repair.fetches.delete(header.op);
  writeBody(r, header.op);
}

/** Starts the write of the body at `op`, or notes that it has to wait. An intact slot is never rewritten. */
export function writeBody<S>(r: Replica<S>, op: number): void {
  const prepare = bodyAt(r, op);
  if (prepare === null || isDurableAt(r, op)) return;
  const slot = slotAt(r, op);
  if (slot.writing === prepare.header.id) return;
  // Allow one write per slot at a time, or the older write could land last.
  if (slot.writing !== null || !slotsOpen(r)) {
    r.mark('write-waits-its-turn');
    r.wal.unwritten.add(op);
    return;
  }
  r.wal.unwritten.delete(op);
  r.wal.slots.set(op, { durable: null, writing: prepare.header.id, faulty: slot.faulty });
  r.out.push({ type: 'write-to-log', prepare });
}

/** Starts the writes that waited for the log view to become durable. */
export function writeWaiting<S>(r: Replica<S>): void {
  if (!slotsOpen(r)) return;
  for (const op of [...r.wal.unwritten].sort((a, b) => a - b)) writeBody(r, op);
}
