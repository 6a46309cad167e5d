import { op as toOp, pipelineMax, type PrepareHeader } from '@kimberlite/base';
import type { Message, Replica } from '@kimberlite/vsr';

// A prepare announces the commit of the op before it, and a backup applies that op before it writes the new one.
// Callers would thus wait for each op twice: once on the primary, and once on the backups. Applying an op alone also
// costs more than applying it in a row with others, because the processor's caches have lost the code.
//
// A backup without readers therefore takes the commit numbers of only some messages, and applies its ops in groups.
// Backups end their groups at different ops, so that the others can form a quorum meanwhile. With large ops, for
// example, one of two backups applies at commits 4, 8 and 12, and the other at 2, 6 and 10. Ignoring a commit number is
// safe, because every later message repeats it.
//
// Each `spanUsMax` limits the log time of a group. The primary has applied its ops within that time, so it also bounds
// their work.

type PrepareMessage = Extract<Message, { readonly type: 'prepare' }>;
type HeartbeatMessage = Extract<Message, { readonly type: 'heartbeat' }>;

/**
 * The limits for a group of small ops that a backup applies together: the size of each op, and the log time that the
 * group spans. Such a group has up to `pipelineMax` ops, and any heartbeat ends it.
 */
const small = { opBytesMax: 4096, spanUsMax: 15_000 } as const;
/**
 * The limits of a group that has an op above `small.opBytesMax`. A heartbeat need not end such a group. `bytesMax`
 * excludes bulk writes, which would block the backup for too long.
 */
const large = { opsMax: 4, bytesMax: 131_072, spanUsMax: 100_000 } as const;
/**
 * A backup stops grouping large ops when it was last known to be caught up this long ago. It counts as caught up for
 * only a second after a heartbeat whose commits it has applied, and grouping must not let that lapse.
 */
const caughtUpAgeUsMax = 300_000;

/** Decides which commit numbers a backup without readers ignores. */
export class GroupedCommits {
  private lastPrepareUs = Number.NEGATIVE_INFINITY;

  /**
   * Returns the message, changed so that the backup does not act on its commit number if applying those ops can wait
   * for a later message.
   */
  revise<State>(r: Replica<State>, message: Message, nowUs: number): Message {
    if (message.type !== 'prepare' && message.type !== 'heartbeat') return message;
    if (r.status !== 'normal' || message.view !== r.view) return message;
    if (message.type === 'prepare') this.lastPrepareUs = nowUs;
    if (r.applied !== r.commit || message.commit <= r.commit || message.commit > r.head) return message;
    if (r.members.fences.size + r.members.boundaries.size > 0) return message;
    return message.type === 'prepare' ? revisePrepare(r, message, nowUs) : this.reviseHeartbeat(r, message, nowUs);
  }

  /**
   * Marks a heartbeat's commit as deferred while a large group continues. Once writes pause, the heartbeat passes
   * unchanged and ends the group. The commit number is always kept, so that the backup knows that it lags.
   */
  private reviseHeartbeat<State>(r: Replica<State>, message: HeartbeatMessage, nowUs: number): Message {
    const newest = r.wal.bodies.get(r.head)?.header;
    const isBusy = r.head - r.commit > 1 && nowUs - this.lastPrepareUs < r.timing.heartbeatMs * 1000;
    const canWait = isBusy && newest !== undefined && continuesLargeGroup(r, message, newest, nowUs);
    return canWait ? { defersCommit: true, ...message } : message;
  }
}

/**
 * If the prepare's commit can wait, replaces its commit number with the backup's own. The prepare then looks as if the
 * primary had sent it before the latest acks arrived.
 */
function revisePrepare<State>(r: Replica<State>, message: PrepareMessage, nowUs: number): Message {
  const { type, from, view, round, prepare } = message;
  const { header } = prepare;
  const canWait =
    header.op === r.head + 1 &&
    header.op - r.commit <= pipelineMax &&
    (continuesSmallGroup(r, message) || continuesLargeGroup(r, message, header, nowUs));
  return canWait ? { type, from, view, commit: toOp(r.commit), round, prepare } : message;
}

function continuesSmallGroup<State>(r: Replica<State>, { commit, prepare: { header } }: PrepareMessage): boolean {
  const oldest = r.wal.bodies.get(r.commit + 1)?.header;
  return (
    commit === r.head &&
    (header.op + r.self) % pipelineMax !== 0 &&
    oldest?.view === r.view &&
    header.timestamp - oldest.timestamp <= small.spanUsMax &&
    Math.max(header.bodyLengthBytes, oldest.bodyLengthBytes) <= small.opBytesMax
  );
}

function continuesLargeGroup<State>(
  r: Replica<State>,
  { from, commit }: PrepareMessage | HeartbeatMessage,
  newest: PrepareHeader,
  nowUs: number,
): boolean {
  const { caughtUpUs } = r.detector;
  if (caughtUpUs === null || nowUs - caughtUpUs > caughtUpAgeUsMax) return false;
  const backups = r.group.voters.filter((voter) => voter !== from);
  const rank = backups.indexOf(r.self);
  // Group large ops only on one of several voting backups. No quorum waits for a standby, and every quorum waits for a
  // sole backup, so neither gains from taking turns.
  if (rank < 0 || backups.length < 2) return false;
  const ownTurn = Math.floor((rank * large.opsMax) / backups.length);
  let bytes = 0;
  let hasLargeOp = newest.bodyLengthBytes > small.opBytesMax;
  for (let op = r.commit + 1; op <= commit; op++) {
    const header = r.wal.bodies.get(op)?.header;
    if (op % large.opsMax === ownTurn || header?.view !== r.view) return false;
    if (newest.timestamp - header.timestamp > large.spanUsMax) return false;
    bytes += header.bodyLengthBytes;
    hasLargeOp ||= header.bodyLengthBytes > small.opBytesMax;
  }
  return hasLargeOp && bytes <= large.bytesMax;
}
