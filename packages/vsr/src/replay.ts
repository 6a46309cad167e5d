import {
  type CheckpointRef,
  type Checksum,
  type ClusterId,
  err,
  features,
  type Hasher,
  isInForce,
  makePrepare,
  ok,
  op as toOp,
  type Prepare,
  prepareBody,
  type PrepareHeader,
  replicaId,
  type Result,
  type SegmentSteps,
  type VersionRange,
} from '@kimberlite/base';
import { type CheckpointContent, ContentDecoder, encodeContent, encodeSegmentedContent } from './checkpoint/content.ts';
import type { ErasurePoint } from './protocol/erasure-marks.ts';
import { createReplica } from './create-replica.ts';
import type { StateMark } from './divergence/state-marks.ts';
import { applyOp } from './execution/apply.ts';
import { branchState } from './execution/branch.ts';
import { adoptCheckpoint } from './execution/replace-state.ts';
import { decodeBatch } from './protocol/batch.ts';
import { initialDurableState } from './protocol/durable-codec.ts';
import type { StateMachine } from './protocol/state-machine.ts';
import { systemOpIn } from './protocol/system-op.ts';
import { foundingVersion, whyNotSpoken } from './protocol/version.ts';
import { runSteps, type Steps } from './replay-segments.ts';
import { asLoss, type ReplayStorage, ReplayStore } from './replay-store.ts';
import type { Replica } from './replica.ts';
import type { SessionLimits } from './sessions/eviction.ts';

export interface ReplayOptions<S> extends ReplayStorage {
  readonly cluster: ClusterId;
  readonly hasher: Hasher;
  readonly stateMachine: StateMachine<S>;
  /**
   * Ops between checkpoints, from the superblock. It affects checkpoint content.
   * @default checkpointIntervalOpsDefault
   */
  readonly checkpointInterval?: number;
  /**
   * The protocol version before the first op, from the superblock.
   * @default foundingVersion
   */
  readonly foundedIn?: number;
  /**
   * The protocol versions that the log may use.
   * @default the versions of this release
   */
  readonly versions?: VersionRange;
  /** The limits that the log's replicas ran with, if not the default. */
  readonly sessionLimits?: SessionLimits;
  /** States that the replay must reproduce. Otherwise `apply` throws a `ReplayMismatch`. */
  readonly stateMarks?: readonly StateMark[];
}

/** Loads a checkpoint into a replay, part by part. */
export interface Restoring {
  /** Decodes the next bytes of the content. */
  readonly push: (bytes: Uint8Array) => Result<void, string>;
  /** Checks all data against the state hash, and installs the state. The replay continues after the checkpoint's op. */
  readonly finish: () => Result<void, string>;
  /** The same as `finish`, for a caller that has other tasks. */
  readonly finishInSteps: () => Steps<Result<void, string>>;
}

/** What it takes to write a checkpoint. It is valid until the replay continues. */
export interface EncodedCheckpoint {
  readonly content: () => Iterable<Uint8Array>;
  /** Every segment that the content needs. Absent if it holds the whole state. */
  readonly segments?: () => SegmentSteps<void>;
}

/** The initial checkpoint of a restored cluster. */
export interface Foundation extends EncodedCheckpoint {
  /** A synthetic header that represents all earlier history. */
  readonly header: PrepareHeader;
  /** The position of the first state. The cluster's commands come after it. */
  readonly position: number;
  readonly stateHash: string;
  /**
   * The protocol version in force in `content`.
   * @default foundingVersion
   */
  readonly version?: number;
}

/** Replays a log from its first op or a checkpoint, with the same code that a running replica uses. */
export interface Replay {
  /** The state machine's state after the last op. */
  readonly state: () => unknown;
  /** The last op applied, its id (the root's before the first), and the position of the last command. */
  readonly op: () => number;
  readonly id: () => Checksum;
  readonly position: () => number;
  /** The protocol version in force after the last op. */
  readonly version: () => number;
  /** The last applied op's timestamp in microseconds since 1970, or 0 before the first op. */
  readonly timestamp: () => number;
  /** Hex; equals the state hash of every replica that has applied the same op. */
  readonly stateHash: () => string;
  /** The op up to which the applied log has requested an erasure, or op 0. */
  readonly erasure: () => ErasurePoint;
  /**
   * An id that changes whenever deleted data leaves the replicated state: at an op that deletes it, and at the first
   * extra checkpoint afterwards, which removes it from the stored replies.
   */
  readonly erasureId: () => string;
  /** Starts from a checkpoint. Call it before applying any op. */
  readonly restore: (ref: CheckpointRef) => Restoring;
  /** The bytes of a checkpoint at the op that was applied last. */
  readonly content: () => Iterable<Uint8Array>;
  /** Encodes a checkpoint of the state, together with its segments. */
  readonly checkpoint: () => EncodedCheckpoint;
  /** Moves the changes to segments if they have grown large. Run it after each op to bound the memory. */
  readonly settle: () => Steps<Result<void, string>>;
  /**
   * The initial checkpoint for a new cluster that continues from this state, identical for all its replicas. It has no
   * sessions, because the clients differ. With `positions: 'old'` the cluster continues this log's positions, and with
   * `'new'` it avoids positions that another cluster may have issued. `from` is a state to use instead of the replay's,
   * and must be at the same position. `versionMin` is the lowest protocol version that the state needs.
   */
  readonly foundation: (
    cluster: ClusterId,
    positions: 'old' | 'new',
    from?: unknown,
    versionMin?: number,
  ) => Foundation;
  /** Answers a query from the state after the last op, or from one that is derived from it. */
  readonly query: (body: Uint8Array, from?: unknown) => Uint8Array;
  /**
   * Applies the next op. An error leaves the state unchanged: the prepare is no valid successor, or a segment is lost.
   */
  readonly apply: (prepare: Prepare) => Result<void, string>;
}

/** A replica that is never started, so it has no role, timers or peers. Only its replicated state changes. */
export function createIdleReplica<S>(options: ReplayOptions<S>): Replica<S> {
  const { cluster, hasher, stateMachine, checkpointInterval, foundedIn = foundingVersion } = options;
  return createReplica({
    cluster,
    replica: replicaId(0),
    replicaCount: 1,
    hasher,
    seed: 0,
    sessionLimits: options.sessionLimits,
    stateMarks: options.stateMarks,
    nonce: '0'.repeat(32),
    stateMachine,
    // Use the highest incarnation, so that no fence in the log applies to the replay.
    durable: {
      ...initialDurableState(checkpointInterval),
      incarnation: Number.MAX_SAFE_INTEGER,
      foundedIn,
      versionInForce: foundedIn,
    },
    recovered: { slots: [], head: toOp(0), headCertain: true },
    ...(options.versions === undefined ? {} : { versions: options.versions }),
  });
}

const countingChanges = <S>(machine: StateMachine<S>, store: ReplayStore<S>): StateMachine<S> => ({
  ...machine,
  apply: (state, request) => {
    const applied = machine.apply(state, request);
    store.changedBytes += applied.changedBytes ?? 0;
    return applied;
  },
});

function restoring<S>(r: Replica<S>, store: ReplayStore<S> | null, ref: CheckpointRef): Restoring {
  const decoder = new ContentDecoder(r.machine, store?.states);
  function* finishInSteps(): Steps<Result<void, string>> {
    const content = decoder.finish();
    if (!content.ok) return content;
    const unspoken = whyNotSpoken(r.versions.range, content.value.inForce);
    if (unspoken !== null) return err(unspoken);
    const verified = store === null || decoder.root === null ? ok(undefined) : yield* store.verify(content.value.state);
    if (verified.ok) adoptCheckpoint(r, ref, content.value);
    return verified;
  }
  return { push: (bytes) => decoder.push(bytes), finish: () => runSteps(finishInSteps()), finishInSteps };
}

function* settle<S>(r: Replica<S>, store: ReplayStore<S> | null): Steps<Result<void, string>> {
  if (store?.isDue !== true || !isInForce('segments', r.versions.inForce)) return ok(undefined);
  const { state } = r;
  branchState(r);
  try {
    return ok(yield* store.adopt(state, () => r.state));
  } catch (error) {
    return asLoss(error);
  }
}

function encode<S>(r: Replica<S>, store: ReplayStore<S> | null, content: CheckpointContent<S>): EncodedCheckpoint {
  if (store === null || !isInForce('segments', content.inForce))
    return { content: () => encodeContent(content, r.machine) };
  const { root } = runSteps(store.store(content.state));
  return { content: () => encodeSegmentedContent(content, root), segments: () => store.segmentsUnder(root) };
}

/** Creates a replay positioned before the first op. */
export function createReplay<S>(options: ReplayOptions<S>): Replay {
  const { hasher, stateMachine } = options;
  const store = stateMachine.segmented === undefined ? null : new ReplayStore(stateMachine.segmented, hasher, options);
  const r = createIdleReplica(
    store === null ? options : { ...options, stateMachine: countingChanges(stateMachine, store) },
  );
  const apply = (prepare: Prepare): Result<void, string> => {
    const { header } = prepare;
    if (header.op !== r.applied + 1) return err(`op ${header.op} does not come after op ${r.applied}`);
    if (header.parent !== r.execution.appliedId)
      return err(`the parent id of op ${header.op} does not match op ${r.applied}`);
    if (header.timestamp <= r.execution.appliedTimestamp)
      return err(`the timestamp of op ${header.op} does not increase`);
    if (!decodeBatch(prepareBody(prepare)).ok) return err(`op ${header.op} holds no batch of requests`);
    const system = systemOpIn(prepare);
    const unspoken = system?.type === 'upgrade' ? whyNotSpoken(r.versions.range, system.version) : null;
    if (unspoken !== null) return err(`op ${header.op}: ${unspoken}`);
    try {
      applyOp(r, prepare);
    } catch (error) {
      return asLoss(error);
    }
    r.out = [];
    // Drop the captured checkpoints. No host will write them, and an old state keeps every later change in memory.
    r.checkpointing.writing = r.checkpointing.waiting = null;
    store?.states.trim();
    return ok(undefined);
  };
  const checkpoint = (): EncodedCheckpoint => {
    const { state, members, checkpointing, versions } = r;
    const { sessions } = r.clientTable;
    const { inForce } = versions;
    const { living, applied: membership } = members;
    const { schedule, erasure } = checkpointing;
    return encode(r, store, { state, sessions, living, membership, inForce, schedule, erasure });
  };
  const foundation: Replay['foundation'] = (other, positions, from = r.state, versionMin = 0) => {
    const parent = '0'.repeat(32);
    const fields = { cluster: other, op: r.applied, view: 0, parent, timestamp: r.execution.appliedTimestamp };
    const { header } = makePrepare({ ...fields, body: new Uint8Array(0) }, hasher);
    const schedule = { op: r.applied, bytes: 0 };
    const living = r.members.living.map(() => 0);
    const inForce =
      positions === 'old' ? r.versions.inForce : Math.max(r.versions.inForce, features['fresh-positions'], versionMin);
    const last = from as S;
    const state = positions === 'old' ? last : (stateMachine.refounded?.(last, other) ?? last);
    const first = { state, sessions: new Map(), living, membership: null, schedule, inForce };
    const [position, stateHash] = [stateMachine.position(state), stateMachine.stateHash(state)];
    return { header, position, stateHash, version: inForce, ...encode(r, store, first) };
  };
  return {
    restore: (ref) => restoring(r, store, ref),
    settle: () => settle(r, store),
    state: () => r.state,
    version: () => r.versions.inForce,
    query: (body, from = r.state) => {
      store?.states.trim();
      return stateMachine.query(from as S, body);
    },
    content: () => checkpoint().content(),
    checkpoint,
    foundation,
    erasure: () => r.checkpointing.erasure.requested,
    erasureId: () => {
      const marks = r.checkpointing.erasure;
      return `${marks.deleted}${marks.deleted > marks.checkpoint.op ? '-pending' : ''}`;
    },
    op: () => r.applied,
    id: () => r.execution.appliedId,
    position: () => r.machine.position(r.state),
    timestamp: () => r.execution.appliedTimestamp,
    stateHash: () => r.machine.stateHash(r.state),
    apply,
  };
}
