import { assert, type Checksum, type Prepare, type PrepareHeader } from '@kimberlite/base';
import type { Replica } from '../replica.ts';
import { emptySlot, type Slot } from './state.ts';

// What the log wants at each op, and what is on disk there.

/** Table A, row 4, "faulty for w": that prepare may have been here. */
export const isFaultyFor = (slot: Slot, header: PrepareHeader | null): boolean =>
  slot.faulty && (header === null || header.view < (slot.olderThan ?? Number.MAX_SAFE_INTEGER));

export const slotAt = <S>(r: Replica<S>, op: number): Slot => r.wal.slots.get(op) ?? emptySlot;

export const idAt = <S>(r: Replica<S>, op: number): Checksum | null => r.wal.entries.get(op)?.id ?? null;

export const headId = <S>(r: Replica<S>): Checksum => {
  const entry = r.wal.entries.get(r.head);
  assert(entry !== undefined, 'the head of the log is never blank');
  return entry.id;
};

/** The prepare the log wants at `op` is intact and synced here. */
export const isDurableAt = <S>(r: Replica<S>, op: number): boolean => {
  // Below it nothing is looked at any more, but by a replica that goes back to an earlier state.
  if (op < r.wal.low) return !slotAt(r, op).faulty;
  const id = idAt(r, op);
  return id !== null && slotAt(r, op).durable === id;
};

/** The body the log wants at `op`, if it is in memory. */
export const bodyAt = <S>(r: Replica<S>, op: number): Prepare | null => r.wal.bodies.get(op) ?? null;

/** Puts an entry into the log and lets go of a body that no longer belongs there. */
export function setEntry<S>(r: Replica<S>, op: number, id: Checksum, header: PrepareHeader | null): void {
  const body = r.wal.bodies.get(op);
  if (body !== undefined && body.header.id !== id) r.wal.bodies.delete(op);
  if (r.wal.entries.get(op)?.id !== id) forgetSystemOp(r, op);
  const found = recognize(r, op, id);
  const known = header ?? (body?.header.id === id ? body.header : found);
  r.wal.entries.set(op, { id, header: known });
  if (known !== null) r.clock.timestamp = Math.max(r.clock.timestamp, known.timestamp);
}

/** A blank slot that gets its name, and holds just that prepare: row "wanted, intact" of the slot recovery table. */
function recognize<S>(r: Replica<S>, op: number, id: Checksum): PrepareHeader | null {
  const found = r.wal.slots.get(op)?.found;
  if (found === undefined || found.id !== id) return null;
  r.mark('blank-slot-recognized');
  r.wal.slots.set(op, { ...emptySlot, durable: id });
  return found;
}

/** That prepare is on the disk, whether the log wants it or not. */
export function isOnDisk<S>(r: Replica<S>, op: number, id: Checksum): boolean {
  const { durable, found } = slotAt(r, op);
  return durable === id || found?.id === id;
}

/** Forgets what the log wanted at `op`. What is on disk there stays known. */
export function dropEntry<S>(r: Replica<S>, op: number): void {
  r.wal.entries.delete(op);
  r.wal.bodies.delete(op);
  r.wal.unwritten.delete(op);
  r.repair.fetches.delete(op);
  forgetSystemOp(r, op);
}

/** What the op there said of the members holds no more: another takes its place, or none. */
function forgetSystemOp<S>(r: Replica<S>, op: number): void {
  r.members.fences.delete(op);
  r.members.boundaries.delete(op);
}

/** Follows parent links down from the lowest linked op, as far as headers are known. */
export function extendLinks<S>(r: Replica<S>): void {
  while (r.wal.linkedLow > r.applied + 1) {
    const header = r.wal.entries.get(r.wal.linkedLow)?.header ?? null;
    if (header === null) return;
    const below = r.wal.linkedLow - 1;
    const id = idAt(r, below);
    assert(id === null || id === header.parent, () => `op ${below} does not link to the log of view ${r.logView}`);
    if (id === null) setEntry(r, below, header.parent, null);
    r.wal.linkedLow = below;
  }
}
