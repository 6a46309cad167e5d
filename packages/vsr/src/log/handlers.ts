import type { Checksum } from '@kimberlite/base';
import { keepWritten, releaseUnwanted } from '../checkpoint/retention.ts';
import { isNormalPrimary } from '../core/role.ts';
import type { Replica } from '../replica.ts';
import { acknowledge, ackOnceEpochPrefixDurable } from '../replication/commit.ts';
import { refuseQueued } from '../requests/admission.ts';
import { idAt, slotAt } from './entries.ts';
import { forgetAhead, forgetApplied } from './eviction.ts';
import { writeBody } from './writes.ts';

export function onLogWritten<S>(r: Replica<S>, op: number, id: Checksum): void {
  const slot = slotAt(r, op);
  if (slot.writing !== id) return;
  if (slot.faulty) r.mark('faulty-slot-rewritten');
  r.wal.slots.set(op, { durable: id, writing: null, faulty: false });
  r.wal.unwritten.delete(op);
  // A view change may have replaced the entry during the write. Write the new prepare, and do not acknowledge the old
  // one.
  if (idAt(r, op) !== id) {
    r.mark('written-but-unwanted');
    writeBody(r, op);
    return;
  }
  r.repair.damaged.delete(op);
  keepWritten(r);
  ackOnceEpochPrefixDurable(r);
  acknowledge(r, op);
  forgetApplied(r, op);
  forgetAhead(r, op);
}

/** Refuses queued requests when the disk fills. The backups may still commit ops that are already in the log. */
export function onDiskFull<S>(r: Replica<S>, full: boolean): void {
  r.wal.diskFull = full;
  if (full) releaseUnwanted(r);
  if (full && isNormalPrimary(r)) refuseQueued(r, 'disk-full');
}
