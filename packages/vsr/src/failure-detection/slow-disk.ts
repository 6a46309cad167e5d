import { isNormalPrimary, isSoleVoter } from '../core/role.ts';
import { slotAt } from '../log/entries.ts';
import type { Replica } from '../replica.ts';
import { voteToLeave } from '../view-change/votes.ts';

// To the protocol, full and slow disks both mean unfinished writes. The replica acknowledges nothing and its peers
// continue. A primary with such a disk hands over so that it does not delay the cluster.

/**
 * Prepares an empty op to learn whether the backups have disk space, since no client request is being prepared. If they
 * do, the op commits ahead of the local write and triggers a hand-over. Otherwise it waits.
 */
export function probeIfDiskFull<S>(r: Replica<S>): void {
  const { members } = r;
  const isIdle = r.head === r.commit && r.detector.diskLag === null && members.queue.length === 0;
  if (r.wal.diskFull && isIdle && isNormalPrimary(r) && !isSoleVoter(r)) members.queue = [{ type: 'nothing' }];
}

/**
 * Hands over if a committed op stays unwritten locally for `diskLagMs`. The backups can continue without this replica,
 * and prepares would accumulate in its memory. If all disks are full or equally slow, nothing commits ahead of the
 * local write and the view stays.
 */
export function handOverIfDiskLags<S>(r: Replica<S>): void {
  const lag = r.detector.diskLag;
  const isWriting = (op: number): boolean => slotAt(r, op).writing !== null;
  if (lag === null || !isWriting(lag.op)) {
    r.detector.diskLag = isWriting(r.commit) ? { op: r.commit, atUs: r.now } : null;
    return;
  }
  if (r.now - lag.atUs < r.timing.diskLagMs * 1000) return;
  r.mark('slow-disk-hands-over');
  voteToLeave(r);
}
