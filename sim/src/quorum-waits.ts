import type { Checker, World } from './checkers/checker.ts';
import { replicationQuorumOf } from './checkers/commits.ts';
import { Disks } from './checkers/durable-bytes.ts';

/** How many recent ops are tracked: more than can be waiting for a disk at once. */
const opsWatched = 64;

/** For one op or one read round, when each replica's acknowledgement was available to the primary. */
interface Waited {
  readonly startedUs: number;
  /** Indexed by replica. The primary's own entry is the end of its sync, or the start of a read round. */
  readonly atUs: number[];
}

/** How long the primary waited for a quorum, and how long it would have without one replica. */
export interface Wait {
  readonly withAllUs: number;
  readonly withoutOneUs: number;
}

export interface QuorumWaits {
  readonly checker: Checker;
  /** The waits of the ops prepared since `sinceUs`. */
  readonly commits: (sinceUs: number, without: number) => readonly Wait[];
  /** The waits of the read rounds begun since `sinceUs`. */
  readonly reads: (sinceUs: number, without: number) => readonly Wait[];
}

/** When a quorum had answered, not counting the replica `without`. */
function quorumAt(atUs: readonly (number | undefined)[], quorum: number, without: number): number | null {
  const times: number[] = [];
  atUs.forEach((at, replica) => {
    if (at !== undefined && replica !== without) times.push(at);
  });
  times.sort((a, b) => a - b);
  return times[quorum - 1] ?? null;
}

/**
 * Records when each replica's answer to every op and read round reached the primary. Leaving one backup out of a
 * healthy run's samples gives the wait of a cluster that has lost it.
 */
export function watchQuorumWaits(world: World): QuorumWaits {
  const quorum = replicationQuorumOf(world.nodes);
  const disks = new Disks(world.storage);
  const ops = new Map<number, Waited & { readonly bytes: Uint8Array; readonly primary: number }>();
  const rounds = new Map<number, Waited>();

  const waits = (all: Iterable<Waited>, sinceUs: number, without: number): readonly Wait[] => {
    const found: Wait[] = [];
    for (const { startedUs, atUs } of all) {
      const [withAll, withoutOne] = [quorumAt(atUs, quorum, -1), quorumAt(atUs, quorum, without)];
      if (startedUs < sinceUs || withAll === null || withoutOne === null) continue;
      found.push({ withAllUs: withAll - startedUs, withoutOneUs: withoutOne - startedUs });
    }
    return found;
  };

  const begin = (replica: number, round: number): void => {
    if (rounds.has(round)) return;
    const begun: Waited = { startedUs: world.nowUs(), atUs: [] };
    begun.atUs[replica] = world.nowUs();
    rounds.set(round, begun);
  };

  return {
    checker: {
      ...disks.checker,
      name: 'performance',
      sentTypes: ['prepare', 'heartbeat'],
      sent: (replica, message) => {
        if (message.type === 'heartbeat') begin(replica, message.round);
        if (message.type !== 'prepare' || ops.has(message.prepare.header.op)) return;
        const { header, bytes } = message.prepare;
        ops.set(header.op, { startedUs: world.nowUs(), atUs: [], bytes, primary: replica });
      },
      heardTypes: ['prepare-ok', 'heartbeat-ok'],
      heard: (_replica, message) => {
        const { type } = message;
        if (type !== 'prepare-ok' && type !== 'heartbeat-ok') return;
        const round = rounds.get(message.round);
        if (round !== undefined) round.atUs[message.from] ??= world.nowUs();
        const waited = type === 'prepare-ok' ? ops.get(message.op) : undefined;
        if (waited !== undefined) waited.atUs[message.from] ??= world.nowUs();
      },
      synced: (replica, file) => {
        if (!file.startsWith('segment-')) return;
        for (const [op, { bytes, primary, atUs }] of [...ops].slice(-opsWatched)) {
          if (primary !== replica || atUs[replica] !== undefined) continue;
          if (disks.lookUp(replica, op, bytes) === 'synced') atUs[replica] = world.nowUs();
        }
      },
    },
    commits: (sinceUs, without) => waits(ops.values(), sinceUs, without),
    reads: (sinceUs, without) => waits(rounds.values(), sinceUs, without),
  };
}
