import { fail } from '@kimberlite/tooling';
import type { Replay } from '@kimberlite/vsr';
import { coveredTo, newestState } from './archive/archive.ts';
import type { Range } from './archive/catalog.ts';
import type { MissingOps } from './network/missing-ops.ts';
import { runInSlices } from './segments/run-in-slices.ts';

// The state hashes of a restored archive and of the live cluster at one position. A busy cluster is always ahead of its
// archive, so a node is asked for its hash before the restore begins. The restored state is then advanced to that point
// with the few ops that the archive lacked.

export interface HashComparison {
  readonly position: number;
  readonly restored: string;
  readonly live: string;
  /**
   * Where `live` came from. It is `archive` if the nodes could not send the ops that the archive lacked, in which case
   * a hash that they gave the archiver earlier is used.
   */
  readonly source: 'node' | 'archive';
}

/** What would be gone if every host had been lost when the archive was read. */
export interface Loss {
  /** The age of the oldest write that the archive lacked, or 0. */
  readonly ms: number;
  /** False if the nodes have trimmed that write, so that `ms` is an upper bound. */
  readonly isExact: boolean;
  readonly firstOp: number | null;
}

export interface LiveComparison {
  /** Null if no hash of the cluster is known for any state of the replay. */
  readonly hashes: HashComparison | null;
  readonly loss: Loss;
}

function recordedHashes(replay: Replay, range: Range): HashComparison | null {
  const state = newestState(range);
  if (state === undefined) return null;
  const recorded = { position: state.position, live: state.stateHash, source: 'archive' } as const;
  if (state.op === replay.op()) return { restored: replay.stateHash(), ...recorded };
  // The replay has passed this state. If a log file records it, the hashes were equal, or the replay would have failed.
  return range.logs.some((log) => log.state === state) ? { restored: state.stateHash, ...recorded } : null;
}

/**
 * Compares a restored archive with the live cluster. `replay` must be at the end of `range`; this applies to it the ops
 * that the archive lacks.
 */
export async function compareWithLive(
  replay: Replay,
  range: Range,
  { prepares, state, askedAtMs }: MissingOps,
): Promise<LiveComparison> {
  const [recorded, op, position] = [recordedHashes(replay, range), replay.op(), replay.position()];
  const ageMs = (timestamp: number): number => Math.max(0, Math.round(askedAtMs - timestamp / 1000));
  let loss: Loss | undefined;
  for (const prepare of prepares) {
    let applied = replay.apply(prepare);
    if (applied.ok) applied = await runInSlices(replay.settle(), () => {});
    if (!applied.ok)
      throw fail('CannotCompare', `The cluster's log does not apply to the restored state: ${applied.error}.`);
    // An op that takes no position, such as a checkpoint or a new session, holds no write.
    if (replay.position() > position)
      loss ??= { ms: ageMs(prepare.header.timestamp), isExact: true, firstOp: prepare.header.op };
  }
  if (state === null)
    return { hashes: recorded, loss: loss ?? { ms: ageMs(coveredTo(range)), isExact: false, firstOp: op + 1 } };
  return {
    hashes: { position: state.position, restored: replay.stateHash(), live: state.stateHash, source: 'node' },
    loss: loss ?? { ms: 0, isExact: true, firstOp: null },
  };
}
