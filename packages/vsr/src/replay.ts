import {
  type CheckpointRef,
  type Checksum,
  type ClusterId,
  err,
  type Hasher,
  makePrepare,
  ok,
  op as toOp,
  type Prepare,
  prepareBody,
  type PrepareHeader,
  replicaId,
  type Result,
  type VersionRange,
} from '@kimberlite/base';
import { ContentDecoder, encodeContent } from './checkpoint/content.ts';
import { createReplica } from './create-replica.ts';
import { applyOp } from './execution/apply.ts';
import { adoptCheckpoint } from './execution/replace-state.ts';
import { decodeBatch } from './protocol/batch.ts';
import { initialDurableState } from './protocol/durable-codec.ts';
import type { StateMachine } from './protocol/state-machine.ts';
import { systemOpIn } from './protocol/system-op.ts';
import { features, foundingVersion, whyNotSpoken } from './protocol/version.ts';
import type { SessionLimits } from './sessions/eviction.ts';

export interface ReplayOptions<S> {
  readonly cluster: ClusterId;
  readonly hasher: Hasher;
  readonly stateMachine: StateMachine<S>;
  /** Ops between two checkpoints, as the superblock has it; it decides what checkpoints hold. */
  readonly checkpointInterval?: number;
  /** The protocol version before the first op, as the superblock has it. */
  readonly foundedIn?: number;
  /** Those that the log may have risen to. Left out: the versions of this release. */
  readonly versions?: VersionRange;
  /** The limits that the log's replicas ran with, if not the default. */
  readonly sessionLimits?: SessionLimits;
}

/** A checkpoint that is read back, part by part. */
export interface Restoring {
  /** The next bytes of its content. */
  readonly push: (bytes: Uint8Array) => Result<void, string>;
  /** From here the replay goes on behind the checkpoint's op. */
  readonly finish: () => Result<void, string>;
}

export interface Foundation {
  /** Of a prepare that nobody ever made: it stands for all that happened before. */
  readonly header: PrepareHeader;
  readonly content: () => Iterable<Uint8Array>;
  /** Of the first state: the position behind which the cluster begins, and its hash. */
  readonly position: number;
  readonly stateHash: string;
  /** The protocol version in force in `content`. Left out: the one that a new cluster starts with. */
  readonly version?: number;
}

/** A log played back, op by op from the first or from a checkpoint, by the very code that executes committed ops on a running replica. */
export interface Replay {
  /** The last op applied, its id (the root's before the first), and the position of the last command. */
  readonly op: () => number;
  readonly id: () => Checksum;
  readonly position: () => number;
  /** Of the last op applied, in microseconds since 1970; 0 before the first. */
  readonly timestamp: () => number;
  /** Hex; equals the state hash of every replica that has applied the same op. */
  readonly stateHash: () => string;
  /** Begins at a checkpoint instead of the first op. Before anything is applied. */
  readonly restore: (ref: CheckpointRef) => Restoring;
  /** The bytes of a checkpoint at the op that was applied last. */
  readonly content: () => Iterable<Uint8Array>;
  /**
   * What another cluster begins with that goes on from here: a checkpoint without sessions, for its clients are others.
   * The same for every replica of it. With `old` it continues the positions of this log; with `new` it issues none that
   * another cluster may have issued.
   */
  readonly foundation: (cluster: ClusterId, positions: 'old' | 'new') => Foundation;
  /** The next op. The error says why it cannot be that; nothing was applied then. */
  readonly apply: (prepare: Prepare) => Result<void, string>;
}

export function createReplay<S>(options: ReplayOptions<S>): Replay {
  const { cluster, hasher, stateMachine, checkpointInterval, foundedIn = foundingVersion } = options;
  // Never started: no role, no timers, no peers, so nothing but the state and the sessions moves.
  const r = createReplica({
    cluster,
    replica: replicaId(0),
    replicaCount: 1,
    hasher,
    seed: 0,
    sessionLimits: options.sessionLimits,
    nonce: '0'.repeat(32),
    stateMachine,
    // It is none of the replicas, so no fence in the log is meant for it.
    durable: {
      ...initialDurableState(checkpointInterval),
      incarnation: Number.MAX_SAFE_INTEGER,
      foundedIn,
      versionInForce: foundedIn,
    },
    recovered: { slots: [], head: toOp(0), headCertain: true },
    ...(options.versions === undefined ? {} : { versions: options.versions }),
  });
  const apply = (prepare: Prepare): Result<void, string> => {
    const { header } = prepare;
    if (header.op !== r.applied + 1) return err(`op ${header.op} does not come after op ${r.applied}`);
    if (header.parent !== r.execution.appliedId)
      return err(`op ${header.op} does not name op ${r.applied} as the one before it`);
    if (header.timestamp <= r.execution.appliedTimestamp) return err(`the timestamp of op ${header.op} goes back`);
    if (!decodeBatch(prepareBody(prepare)).ok) return err(`op ${header.op} holds no batch of requests`);
    const system = systemOpIn(prepare);
    const unspoken = system?.type === 'upgrade' ? whyNotSpoken(r.versions.range, system.version) : null;
    if (unspoken !== null) return err(`op ${header.op}: ${unspoken}`);
    applyOp(r, prepare);
    r.out = [];
    return ok(undefined);
  };
  const restore = (ref: CheckpointRef): Restoring => {
    const decoder = new ContentDecoder(stateMachine);
    const finish = (): Result<void, string> => {
      const content = decoder.finish();
      if (!content.ok) return content;
      const unspoken = whyNotSpoken(r.versions.range, content.value.inForce);
      if (unspoken !== null) return err(unspoken);
      adoptCheckpoint(r, ref, content.value);
      return ok(undefined);
    };
    return { push: (bytes) => decoder.push(bytes), finish };
  };
  const content = (): Iterable<Uint8Array> => {
    const { state, members, checkpointing, versions } = r;
    const { sessions } = r.clientTable;
    const { inForce } = versions;
    const { living, applied: membership } = members;
    const { schedule } = checkpointing;
    return encodeContent({ state, sessions, living, membership, inForce, schedule }, stateMachine);
  };
  const foundation: Replay['foundation'] = (other, positions) => {
    const parent = '0'.repeat(32);
    const fields = { cluster: other, op: r.applied, view: 0, parent, timestamp: r.execution.appliedTimestamp };
    const { header } = makePrepare({ ...fields, body: new Uint8Array(0) }, hasher);
    const schedule = { op: r.applied, bytes: 0 };
    const living = r.members.living.map(() => 0);
    const inForce =
      positions === 'old' ? r.versions.inForce : Math.max(r.versions.inForce, features['fresh-positions']);
    const state = positions === 'old' ? r.state : (stateMachine.refounded?.(r.state, other) ?? r.state);
    const first = { state, sessions: new Map(), living, membership: null, schedule, inForce };
    const [position, stateHash] = [stateMachine.position(state), stateMachine.stateHash(state)];
    return { header, content: () => encodeContent(first, stateMachine), position, stateHash, version: inForce };
  };
  return {
    restore,
    content,
    foundation,
    op: () => r.applied,
    id: () => r.execution.appliedId,
    position: () => r.machine.position(r.state),
    timestamp: () => r.execution.appliedTimestamp,
    stateHash: () => r.machine.stateHash(r.state),
    apply,
  };
}
