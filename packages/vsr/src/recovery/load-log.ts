import { assert, pipelineMax } from '@kimberlite/base';
import { hasPeers } from '../core/role.ts';
import { dropEntry, extendLinks, idAt, isDurableAt, setEntry, slotAt } from '../log/entries.ts';
import { emptySlot } from '../log/state.ts';
import { irreparable } from '../repair/irreparable.ts';
import type { Replica } from '../replica.ts';

/** Loads the result of slot recovery (Table D). Entries that do not link to the head become blank. */
export function loadLog<S>(r: Replica<S>): void {
  const { slots, head } = r.recovery.recovered;
  for (const { op, id, header, state, found } of slots) {
    if (state === 'durable') r.wal.slots.set(op, { ...emptySlot, durable: id });
    // The slot stays faulty until it is rewritten, so that its op is never nacked.
    else if (state === 'faulty') {
      r.wal.slots.set(op, { ...emptySlot, faulty: true, ...(found === undefined ? {} : { found }) });
    }
    if (state === 'faulty') r.mark('damage-found-at-boot');
    if (id !== null) setEntry(r, op, id, header);
  }
  // Mark slots as faulty if recovery could not tell whether they held a prepare. This replica may have acknowledged one
  // there, so it must not nack it.
  for (const op of r.recovery.recovered.undecided ?? []) {
    r.wal.slots.set(op, { ...emptySlot, faulty: true, olderThan: r.logView + 1 });
  }
  for (const { op, id, header } of r.viewChange.suffix) {
    if (id !== null && op <= head && op > r.wal.low) setEntry(r, op, id, header);
  }
  r.head = head;
  r.wal.linkedLow = head;
  // Every primary kept its head within `pipelineMax` ops of its commit number, so everything further down is committed.
  r.commit = Math.max(r.durable.commit, head - pipelineMax, r.durable.checkpoint);
  r.execution.replayUntil = r.commit;
  assert(r.commit <= head, () => `op ${r.commit} was committed, but the log ends at ${head}`);
  linkDown(r);
  // Repair damage below the checkpoint too, because peers or the older checkpoint may need those ops.
  for (const [op, { faulty }] of r.wal.slots)
    if (faulty && op <= r.applied && idAt(r, op) !== null) r.repair.damaged.add(op);
  r.last = { ...r.last, commit: r.commit };
}

/**
 * Drops entries that parent links do not confirm. The suffix and prepares from the log view are trusted directly. Below
 * them a slot may hold a stale prepare, and nothing is known below a break in the chain.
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
  // Iterate over existing entries, because a lagging replica can lack millions of ops.
  for (const op of r.wal.entries.keys()) if (op >= lowest && op < Math.min(linked, r.head)) dropEntry(r, op);
  extendLinks(r);
}

/**
 * Throws if a sole voter has damage that it cannot repair. It never skips an op. A standby may supply committed ones.
 */
export function refuseDamage<S>(r: Replica<S>): void {
  for (let op = hasPeers(r) ? r.commit + 1 : r.wal.low + 1; op <= r.head; op++) {
    const lost = slotAt(r, op).faulty || (op <= r.commit && !isDurableAt(r, op));
    if (lost) throw irreparable(r, `op ${op} of the log is damaged`);
  }
  // A sole voter appends in order, so if the slot after the head is certainly empty, all later ones are too.
  const [unsure] = r.recovery.recovered.undecided ?? [];
  if (unsure === r.head + 1)
    throw irreparable(r, `the log slot of op ${unsure} is damaged and may have held a prepare`);
}
