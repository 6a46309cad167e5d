import { concatBytes, op as toOp, type Prepare, replicaId, sha256Hasher as hasher } from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import { expect } from 'vitest';
import type { Build } from './build.ts';

export interface Trace {
  /** One line per op with its state hash and checkpoint checksum, and one per report that peers would compare. */
  readonly hashes: readonly string[];
  /** Stored replies by op. The node's own requests can share an op with the recorded client's. */
  readonly replies: ReadonlyMap<number, readonly Uint8Array[]>;
  /** The state after the last op. */
  readonly state: KernelState;
}

/** Replays a data directory from its first op with the code of `build`. */
export function traceReplay(build: Build, path: string): Promise<Trace> {
  const vsr = build.load('vsr/index');
  return build.load('backup/directory/directory').withDirectory(path, async (inspect) => {
    const { reader, durable, head } = await build.load('backup/directory/whole-log').openWholeLog(inspect);
    const { checkpointInterval, foundedIn } = durable;
    const stateMachine = build.load('wire/index').createKernelStateMachine();
    const shared = { cluster: reader.superblock.cluster, hasher, stateMachine };
    const replay = vsr.createReplay({ ...shared, checkpointInterval, foundedIn });
    // A `Replay` hides its session table, so a bare replica applies the same ops.
    const replica = vsr.createReplica({
      ...shared,
      replica: replicaId(0),
      replicaCount: 1,
      seed: 0,
      nonce: '0'.repeat(32),
      durable: { ...vsr.initialDurableState(checkpointInterval), foundedIn, versionInForce: foundedIn },
      recovered: { slots: [], head: toOp(0), headCertain: true },
    });
    const hashes: string[] = [];
    const replies = new Map<number, Uint8Array[]>();
    for (let op = 1; op <= head; op++) {
      const prepare = await new Promise<Prepare | null>((resolve) => reader.read(op, resolve));
      expect(prepare && replay.apply(prepare), `op ${op}`).toMatchObject({ ok: true });
      build.load('vsr/execution/apply').applyOp(replica, prepare);
      hashes.push(`${op} state ${replay.stateHash()} checkpoint ${hasher(concatBytes([...replay.content()]))}`);
      if (replica.report?.op === op) hashes.push(`${op} sessions ${replica.report.sessions}`);
      for (const { outcomes } of replica.sessions.values()) {
        // Erasure may change a stored reply later.
        for (const outcome of outcomes.values())
          if (outcome.op === op) replies.set(op, [...(replies.get(op) ?? []), outcome.body]);
      }
    }
    return { hashes, replies, state: replay.state() as KernelState };
  });
}
