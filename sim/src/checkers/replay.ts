import { createKernelStateMachine } from '@kimberlite/adapter';
import { bytesEqual, concatBytes, replicasMax } from '@kimberlite/base';
import { encode, type KernelState, recomputeStateHash } from '@kimberlite/kernel';
import { createReplay, type Replica, smallSessionTable } from '@kimberlite/vsr';
import type { Checker, Fail, World } from './checker.ts';
import type { Commits } from './commits.ts';
import type { Disks } from './durable-bytes.ts';
import type { KnownPrepare, Prepares } from './prepares.ts';

const bytesOf = (state: KernelState): Uint8Array => concatBytes(encode(state));

/**
 * Replaying the log on the disks at the end of a run gives every replica's state, byte for byte, and the incremental
 * state hash equals a recomputed one. The replay is skipped after a late restart, which has already replayed the log
 * while the ledger compared each request.
 */
export function replay(world: World, disks: Disks, prepares: Prepares, commits: Commits, fail: Fail): Checker {
  /** By replica: the highest committed op at its last boot, up to which it has replayed. */
  const played: number[] = [];

  /** The committed prepare at this op, if any disk has it intact. */
  const onAnyDisk = (op: number): KnownPrepare | null => {
    const id = commits.at(op)?.id;
    const known = id === undefined ? undefined : prepares.get(id);
    if (known === undefined || known.bytes === null) return null;
    for (let replica = 0; replica < replicasMax; replica++) {
      if (disks.lookUp(replica, op, known.bytes) === 'synced') return known;
    }
    return null;
  };

  /** The state after op `applied`, or null if some op up to it is intact on no disk. */
  const stateAt = (applied: number): KernelState | null => {
    const machine = createKernelStateMachine();
    let state = machine.initial();
    const player = createReplay<KernelState>({
      cluster: world.cluster,
      hasher: world.hasher,
      versions: world.versions,
      sessionLimits: smallSessionTable,
      stateMachine: {
        ...machine,
        apply: (before, request) => {
          const result = machine.apply(before, request);
          state = result.state;
          return result;
        },
      },
    });
    for (let op = 1; op <= applied; op++) {
      const known = onAnyDisk(op);
      if (known === null || known.bytes === null) return null;
      const done = player.apply({ header: known.header, bytes: known.bytes });
      if (!done.ok) fail('replay', `the log on the disks cannot be replayed: ${done.error}`);
    }
    return state;
  };

  const playAgain = (replica: Replica<KernelState>): void => {
    const state = stateAt(replica.applied);
    if (state === null || bytesEqual(bytesOf(state), bytesOf(replica.state))) return;
    fail(
      'replay',
      `replica ${replica.self} ends at op ${replica.applied} in a state that differs from a replay of the log`,
    );
  };

  return {
    name: 'replay',
    booted: (replica) => {
      played[replica] = commits.highest;
    },
    ended: ({ replicas }) => {
      const [first] = replicas;
      if (first === undefined) return;
      const kept = first.machine.stateHash(first.state);
      for (const { self, applied, machine, state } of replicas) {
        const hash = machine.stateHash(state);
        if (applied !== first.applied || hash === kept) continue;
        fail('replay', `replica ${self} ends at op ${applied} with state ${hash}; replica ${first.self} has ${kept}`);
      }
      const computed = recomputeStateHash(first.state);
      if (computed !== kept) fail('replay', `the state hash is ${kept}; computed from the state it is ${computed}`);
      // Skip the replay if a replica restarted after more than half of the ops had committed. It replayed them then,
      // and the ledger checked the results.
      const most = commits.highest / 2;
      if (!replicas.some(({ self }) => (played[self] ?? 0) > most)) playAgain(first);
    },
  };
}
