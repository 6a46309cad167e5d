import { assert, formatView } from '@kimberlite/base';
import { isMember, isNormalPrimary, primaryOf } from '../core/role.ts';
import { send } from '../core/send.ts';
import { noteBackupContact } from '../failure-detection/abdication.ts';
import { extendLinks, headId, idAt, setEntry } from '../log/entries.ts';
import type { RequestStartViewMessage, StartViewMessage } from '../protocol/message.ts';
import { startRepair } from '../repair/fetch.ts';
import type { Replica } from '../replica.ts';
import { takeStashed } from '../replication/backup.ts';
import { commitByMessage } from '../replication/commit.ts';
import { installReady } from '../state-sync/install.ts';
import { leaveView } from './enter-view.ts';
import { installLog } from './install-log.ts';
import { startViewMessage } from './messages.ts';
import { sendRequestStartView, stopAsking } from './request-start-view.ts';
import { type StartViewFacts, startViewTable } from './start-view-rules.ts';

// Answers requests for start_view, and applies the rules for receiving one (Table C).

export function onRequestStartView<S>(r: Replica<S>, m: RequestStartViewMessage): void {
  if (!isNormalPrimary(r) || m.view > r.view) return;
  noteBackupContact(r, m.from, m.view);
  send(r, m.from, startViewMessage(r, m.nonce));
}

export function onStartView<S>(r: Replica<S>, m: StartViewMessage): void {
  if (m.view < r.view || m.from !== primaryOf(r, m.view) || m.from === r.self) return;
  if (!isMember(r)) return stopIfRemoved(r, m);
  const head = m.suffix.at(-1)?.op ?? 0;
  const facts: StartViewFacts = {
    status: r.status,
    sameView: m.view === r.view,
    longer: head > r.head,
    thisBoot: m.nonce === r.nonce,
    coversFound: head >= r.recovery.foundHead,
  };
  // This view's log is already being installed.
  if (facts.sameView && r.status === 'view-change' && r.viewChange.phase !== 'collecting') return;
  const row = startViewTable.find((candidate) => candidate.matches(facts));
  assert(row !== undefined, 'the start_view rules cover every case');
  if (row.action === 'ignore') {
    r.mark('late-start-view-ignored');
    if (r.status === 'normal') stopAsking(r);
    return;
  }
  if (row.action === 'extend') return extend(r, m, head);
  install(r, m, head);
}

/** Extends the log. Within a view it must never shrink, because its ops may have been acknowledged. */
function extend<S>(r: Replica<S>, m: StartViewMessage, head: number): void {
  assert(r.status === 'normal' && m.view === r.view, 'start_view extends only the log of its own view');
  assert(head > r.head, 'an extended log is longer');
  r.mark('start-view-extends');
  const oldHead = r.head;
  const oldId = headId(r);
  for (const header of m.suffix) {
    if (header.op <= oldHead) {
      const known = idAt(r, header.op);
      assert(known === null || known === header.id, () => `op ${header.op} differs within ${formatView(m.view)}`);
      if (known === null) continue;
    } else if (header.op === oldHead + 1) {
      assert(header.parent === oldId, () => `start_view does not link to op ${oldHead} of its own view`);
    }
    setEntry(r, header.op, header.id, header);
  }
  r.head = head;
  const low = m.suffix[0]?.op ?? head;
  // If the suffix leaves a gap above the old head, parent ids confirm the log only down to `low`. Repair fetches the
  // gap's headers from the top down.
  if (low > oldHead + 1) r.wal.linkedLow = low;
  extendLinks(r);
  stopAsking(r);
  takeStashed(r);
  commitByMessage(r, m.commit);
  installReady(r);
  startRepair(r);
}

/** Installs the log of a view this replica was not normal in. */
function install<S>(r: Replica<S>, m: StartViewMessage, head: number): void {
  assert(r.status !== 'normal' || m.view > r.view, 'a normal replica installs only the log of a later view');
  if (r.status === 'normal') r.mark('start-view-replaces-normal-log');
  if (r.status === 'recovering-head')
    r.mark(m.view === r.view ? 'start-view-for-this-boot' : 'start-view-ends-uncertainty');
  if (m.view === r.view && r.status === 'recovering-head') noteNeverPrepared(r, head);
  if (m.view > r.view || r.status === 'recovering-head') leaveView(r);
  r.view = m.view;
  installLog(
    r,
    m.suffix.map((header) => ({ op: header.op, id: header.id, header })),
    head,
    m.commit,
  );
}

/**
 * Allows nacks of this view's prepares in damaged slots above `head`, which the primary reported after this boot. It
 * had not prepared those ops yet, so this replica cannot have acknowledged them. The slots may still have held prepares
 * of earlier views, which must not be nacked.
 */
function noteNeverPrepared<S>(r: Replica<S>, head: number): void {
  for (const [op, slot] of r.wal.slots) {
    if (op > head && slot.olderThan !== undefined) r.wal.slots.set(op, { ...slot, olderThan: r.view });
  }
}

/**
 * Stops a removed replica once the new group has committed an op, which proves that a quorum of it has all earlier ops.
 */
function stopIfRemoved<S>(r: Replica<S>, m: StartViewMessage): void {
  if (m.commit <= (r.boundary?.op ?? 0)) return;
  r.mark('removed');
  r.out.push({ type: 'removed' });
  r.shutdown.stopped = true;
}

export function onRequestStartViewTimer<S>(r: Replica<S>): void {
  if (r.viewChange.askingView === null) return;
  const moot = r.viewChange.askingView < r.view || r.viewChange.askingAttempts > 5;
  if (moot && r.status !== 'recovering-head') return stopAsking(r);
  r.viewChange.askingAttempts++;
  sendRequestStartView(r);
}
