import { isInForce, queryQueueMax, view as toView } from '@kimberlite/base';
import { isNormalBackup, primaryOf } from '../core/role.ts';
import { refuseQuery, send } from '../core/send.ts';
import { armTimer } from '../core/timers.ts';
import { trustedState } from '../divergence/state.ts';
import type { ClientQuery } from '../protocol/client-messages.ts';
import type { Replica } from '../replica.ts';
import { answer, startFresh } from './answers.ts';
import { renewQueries } from './state.ts';
import { captureState } from './waiting-queries.ts';

// Linearizable reads at a backup (Table F). The backup asks the primary for a read index after they have arrived, and
// answers once it has applied that op. Time only decides when it gives up.

/**
 * While a read-index request is unanswered, a backup waits this long before it sends another for newer reads. It does
 * not wait for the reply indefinitely, because the primary may be far away or the request lost.
 */
const askAgainUs = 10_000;
/** The most read-index replies whose ops a backup has yet to apply. With more, the backup counts as lagging. */
const indexesMax = 1_024;

/** How long a read may wait at a backup. */
export const backupReadTimeoutUs = <S>(r: Replica<S>): number => r.timing.heartbeatTimeoutFloorMs * 1000;

/**
 * Whether this replica may answer a linearizable query as a backup. The query must have no session, because only the
 * primary can order it among a session's requests.
 */
export const isBackupRead = <S>(r: Replica<S>, { session, after }: Pick<ClientQuery, 'session' | 'after'>): boolean =>
  session === 0 && after === 0 && isNormalBackup(r) && isInForce('backup-reads', r.versions.inForce);

export function addBackupRead<S>(r: Replica<S>, query: ClientQuery): void {
  if (r.machine.needsPrimary?.(query.body) === true) return refuseQuery(r, query, 'not-primary');
  const { backup, queries } = r.reading;
  const key = r.reading.querySequence++;
  // Ask for a read index even if the query is refused below. A backup that has suspended its reads resumes them only
  // after a reply from the primary.
  backup.wanted = key + 1;
  if (backup.isSuspended || queries.size >= queryQueueMax) return refuseQuery(r, query, 'not-primary');
  const deadlineUs = r.now + backupReadTimeoutUs(r);
  queries.set(key, { query, needed: Infinity, round: Infinity, deadlineUs, ordered: true, captured: null });
  armTimer(r, 'read-round', r.timing.queryExpiryMs);
}

/**
 * Refuses the waiting reads as `not-primary`, so that their clients go to the primary. Later reads are refused at once
 * until the suspension ends, so that they do not each wait for a timeout.
 */
export function suspendBackupReads<S>(r: Replica<S>): void {
  const { backup, queries } = r.reading;
  r.mark('backup-reads-suspended');
  backup.isSuspended = true;
  backup.indexes = [];
  for (const { query } of queries.values()) refuseQuery(r, query, 'not-primary');
  queries.clear();
}

/**
 * Requests a read index if one is needed, and answers the reads whose index is applied. Runs after every event, because
 * many handlers apply ops.
 */
export function advanceBackupReads<S>(r: Replica<S>): void {
  const { backup } = r.reading;
  if (backup.wanted === backup.asked && backup.indexes.length === 0) return;
  // As on the primary, nothing is answered once the epoch's last op is applied.
  if (!isNormalBackup(r) || r.members.next !== null || trustedState(r) === null) return;
  // A suspension ends only after a timely reply to the latest request. A suspended backup therefore waits the full
  // timeout before it asks again.
  const waitUs = backup.isSuspended ? backupReadTimeoutUs(r) : askAgainUs;
  if (backup.wanted > backup.asked && (backup.replied === backup.asked || r.now - backup.askedUs >= waitUs)) {
    backup.asked = backup.wanted;
    backup.askedUs = r.now;
    const [primary, view] = [primaryOf(r, r.view), toView(r.view)];
    send(r, primary, { type: 'request-read-index', from: r.self, view, nonce: r.nonce, number: backup.asked });
  }
  answerApplied(r);
  if (backup.indexes.length > indexesMax) suspendBackupReads(r);
}

function answerApplied<S>(r: Replica<S>): void {
  const { backup, queries } = r.reading;
  const reached = backup.indexes.findLast((index) => index.op <= r.applied);
  if (reached === undefined) return;
  backup.indexes = backup.indexes.filter(({ number }) => number > reached.number);
  const captured = captureState(r);
  const before = queries.size;
  for (const [key, { query }] of queries) {
    if (key >= reached.number) break;
    r.mark('read-at-backup');
    queries.delete(key);
    answer(r, query, captured);
  }
  renewQueries(r.reading, before);
  startFresh(r);
}
