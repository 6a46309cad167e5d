import { assert, pipelineMax } from '@kimberlite/base';
import { hasPeers } from '../core/role.ts';
import { dropEntry, extendLinks, idAt, isDurableAt, setEntry, slotAt } from '../log/entries.ts';
import { emptySlot } from '../log/state.ts';
import { irreparable } from '../repair/irreparable.ts';
import type { Replica } from '../replica.ts';

/** Takes over the verdicts of the slot recovery table. What the log wants is linked from the head down, the rest is blank. */
export function loadLog<S>(r: Replica<S>): void {
  const { slots, head } = r.recovery.recovered;
  for (const { op, id, header, state, found } of slots) {
    if (state === 'durable') r.wal.slots.set(op, { ...emptySlot, durable: id });
    // The mark stays with the slot until it is rewritten (pitfall 48).
    else if (state === 'faulty') {
      r.wal.slots.set(op, { ...emptySlot, faulty: true, ...(found === undefined ? {} : { found }) });
    }
    if (state === 'faulty') r.mark('damage-found-at-boot');
    if (id !== null) setEntry(r, op, id, header);
  }
  // Whatever the log turns out to have there may have been acknowledged from here, and is no nack.
  for (const op of r.recovery.recovered.undecided ?? []) {
    r.wal.slots.set(op, { ...emptySlot, faulty: true, olderThan: r.logView + 1 });
  }
  for (const { op, id, header } of r.viewChange.suffix) {
    if (id !== null && op <= head && op > r.wal.low) setEntry(r, op, id, header);
  }
  r.head = head;
  r.wal.linkedLow = head;
  // Every primary kept its head within P of its commit number, so everything further down is committed.
  r.commit = Math.max(r.durable.commit, head - pipelineMax, r.durable.checkpoint);
  r.execution.replayUntil = r.commit;
  assert(r.commit <= head, () => `op ${r.commit} was committed, but the log ends at ${head}`);
  linkDown(r);
  // What the checkpoint covers is applied without the log; peers, or an older checkpoint, may need it all the same.
  for (const [op, { faulty }] of r.wal.slots)
    if (faulty && op <= r.applied && idAt(r, op) !== null) r.repair.damaged.add(op);
  r.last = { ...r.last, commit: r.commit };
}

/**
 * Ids of the suffix and of prepares made in the log view stand by themselves. Below them a prepare is trusted only
 * where links lead to it: an older one that was never replaced gives way, and below a break nothing is known.
 */
function linkDown<S>(r: Replica<S>): void {
  const lowest = r.wal.low + 1;
  const anchor = Math.max(lowest, r.viewChange.suffix[0]?.op ?? lowest);
  let linked = anchor;
  while (linked > lowest) {
    const parent = r.wal.entries.get(linked)?.header?.parent ?? null;
    if (parent === null || idAt(r, linked - 1) !== parent) break;
    linked--;
  }
  if (linked > lowest) r.mark('broken-chain-dropped');
  // Only what is there: a replica far behind lacks millions of ops.
  for (const op of r.wal.entries.keys()) if (op >= lowest && op < Math.min(linked, r.head)) dropEntry(r, op);
  extendLinks(r);
}

/** One replica alone cannot repair: damage is named, never stepped over. What is committed a standby may have. */
export function refuseDamage<S>(r: Replica<S>): void {
  for (let op = hasPeers(r) ? r.commit + 1 : r.wal.low + 1; op <= r.head; op++) {
    const lost = slotAt(r, op).faulty || (op <= r.commit && !isDurableAt(r, op));
    if (lost) throw irreparable(r, `op ${op} of the log is damaged`);
  }
  // It appends them in order: where the next one certainly never was, there is none behind it.
  const [unsure] = r.recovery.recovered.undecided ?? [];
  if (unsure === r.head + 1) throw irreparable(r, `op ${unsure} of the log, if there was one, is damaged`);
}
