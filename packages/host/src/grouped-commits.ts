import { op as toOp, pipelineMax } from '@kimberlite/base';
import type { Message, Replica } from '@kimberlite/vsr';

// A prepare announces the commit of the op before it, and a backup applies that op before it writes the new one. A lone caller
// would thus wait for each of its ops twice. Applying a small op alone also costs several times as much as applying it in a row
// with others, because the processor's caches have lost the code. A backup without readers therefore takes the commit numbers of
// only some prepares. The others look as they would if the primary had sent them before the acks arrived. Heartbeats always count.

/** The log time that a group may span. The primary has applied its ops within that time, so this also bounds their work. */
const groupUsMax = 15_000;
/** A larger op is a group already. */
const bodyBytesMax = 4096;

/** Returns the message without its news of a commit, if that can wait for a later one. */
export function withoutEarlyCommit<State>(r: Replica<State>, message: Message): Message {
  if (message.type !== 'prepare' || r.status !== 'normal' || message.view !== r.view) return message;
  const { type, from, view, commit, round, prepare } = message;
  const { op, timestamp, bodyLengthBytes } = prepare.header;
  const oldest = r.wal.bodies.get(r.commit + 1)?.header;
  const canWait =
    op === r.head + 1 &&
    commit === r.head &&
    r.applied === r.commit &&
    op - r.commit <= pipelineMax &&
    // Backups end their groups at different ops, so that the others can form a quorum meanwhile.
    (op + r.self) % pipelineMax !== 0 &&
    oldest?.view === view &&
    timestamp - oldest.timestamp <= groupUsMax &&
    Math.max(bodyLengthBytes, oldest.bodyLengthBytes) <= bodyBytesMax &&
    r.members.fences.size + r.members.boundaries.size === 0;
  return canWait ? { type, from, view, commit: toOp(r.commit), round, prepare } : message;
}
