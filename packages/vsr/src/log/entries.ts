import { assert, type Checksum, formatView, type Prepare, type PrepareHeader } from '@kimberlite/base';
import type { Replica } from '../replica.ts';
import { emptySlot, type Slot } from './state.ts';

// Accessors for log entries, which say which prepare belongs at an op, and slots, which say what the disk holds.

/**
 * Whether the slot is damaged and may have held this prepare. If so, the replica may have acknowledged the prepare, and
 * must not nack it (Table A.4).
 */
export const isFaultyFor = (slot: Slot, header: PrepareHeader | null): boolean =>
  slot.faulty && (header === null || header.view < (slot.olderThan ?? Number.MAX_SAFE_INTEGER));

export const slotAt = <S>(r: Replica<S>, op: number): Slot => r.wal.slots.get(op) ?? emptySlot;

export const idAt = <S>(r: Replica<S>, op: number): Checksum | null => r.wal.entries.get(op)?.id ?? null;

export const headId = <S>(r: Replica<S>): Checksum => {
  const entry = r.wal.entries.get(r.head);
  assert(entry !== undefined, 'the head of the log is never blank');
  return entry.id;
};

/** Whether the log's prepare for `op` is intact and synced locally. */
export const isDurableAt = <S>(r: Replica<S>, op: number): boolean => {
  // Evicted ops count as durable unless a replica that rebuilds its state has found them damaged.
  if (op < r.wal.low) return !slotAt(r, op).faulty;
  const id = idAt(r, op);
  return id !== null && slotAt(r, op).durable === id;
};

/** The log's prepare for `op`, if it is in memory. */
export const bodyAt = <S>(r: Replica<S>, op: number): Prepare | null => r.wal.bodies.get(op) ?? null;

/** Sets a log entry, and drops a body with a different id. */
export function setEntry<S>(r: Replica<S>, op: number, id: Checksum, header: PrepareHeader | null): void {
  const body = r.wal.bodies.get(op);
  if (body !== undefined && body.header.id !== id) r.wal.bodies.delete(op);
  if (r.wal.entries.get(op)?.id !== id) forgetSystemOp(r, op);
  const found = recognize(r, op, id);
  const known = header ?? (body?.header.id === id ? body.header : found);
  r.wal.entries.set(op, { id, header: known });
  if (known !== null) r.clock.timestamp = Math.max(r.clock.timestamp, known.timestamp);
}

/** Marks a slot durable when its id becomes known and matches the intact prepare found there at boot. */
function recognize<S>(r: Replica<S>, op: number, id: Checksum): PrepareHeader | null {
  const found = r.wal.slots.get(op)?.found;
  if (found === undefined || found.id !== id) return null;
  r.mark('blank-slot-recognized');
  r.wal.slots.set(op, { ...emptySlot, durable: id });
  return found;
}

/** Whether the prepare is on disk, even if the log does not contain it. */
export function isOnDisk<S>(r: Replica<S>, op: number, id: Checksum): boolean {
  const { durable, found } = slotAt(r, op);
  return durable === id || found?.id === id;
}

/** Removes the entry for `op`. The slot still describes the disk. */
export function dropEntry<S>(r: Replica<S>, op: number): void {
  r.wal.entries.delete(op);
  r.wal.bodies.delete(op);
  r.wal.unwritten.delete(op);
  r.repair.fetches.delete(op);
  forgetSystemOp(r, op);
}

/** Cancels the membership effects of an op that is replaced or truncated. */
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
    assert(
      id === null || id === header.parent,
      () => `op ${below} does not link to the log of ${formatView(r.logView)}`,
    );
    if (id === null) setEntry(r, below, header.parent, null);
    r.wal.linkedLow = below;
  }
}
