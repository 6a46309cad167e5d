import {
  assert,
  type ClusterId,
  type Hasher,
  ownVersions,
  type RecoveredLog,
  replicaId,
  type ReplicaId,
  replicasMax,
  rootHeader,
  seedRandom,
  type VersionRange,
} from '@kimberlite/base';
import { nothingToAnswer } from './answers.ts';
import { createCheckpointing } from './checkpoint.ts';
import type { ReplicaMark } from './coverage.ts';
import { createDivergence } from './divergence.ts';
import { lookAgain } from './due.ts';
import type { DurableState } from './durable-state.ts';
import { epochOf, foundingGroup, quorumsOfGroup } from './group.ts';
import { nothingAnswered } from './lines.ts';
import { createLogTime } from './log-time.ts';
import { createMembers } from './members.ts';
import { nothingMended } from './mend.ts';
import type { Replica } from './replica.ts';
import { largeSessionTable, type SessionLimits } from './session-eviction.ts';
import type { StateMachine } from './state-machine.ts';
import { defaultTiming, type Timing } from './timeouts.ts';
import { createVersions, whyNotSpoken } from './version.ts';

export interface ReplicaOptions<S> {
  readonly cluster: ClusterId;
  readonly replica: ReplicaId;
  /** With how many the cluster was founded. */
  readonly replicaCount: number;
  readonly hasher: Hasher;
  /** For jitter. Different on every replica. */
  readonly seed: number;
  /** Different at every boot. */
  readonly nonce: string;
  readonly stateMachine: StateMachine<S>;
  /** What the superblock holds. */
  readonly durable: DurableState;
  /** What the log found in its slots. */
  readonly recovered: RecoveredLog;
  /** For simulations, which need a table that they can fill. Must be equal on all replicas. */
  readonly sessionLimits?: SessionLimits | undefined;
  readonly timing?: Partial<Timing>;
  /** What it speaks. Left out: the versions of this release. */
  readonly versions?: VersionRange;
  /** Left out: nobody listens. */
  readonly mark?: (name: ReplicaMark) => void;
}

const unheard = (): void => {};

/** A replica that has just booted. Its first event is `start`. */
export function createReplica<S>(options: ReplicaOptions<S>): Replica<S> {
  const { durable, recovered, hasher, cluster, replicaCount } = options;
  const group = durable.membership?.group ?? foundingGroup(replicaCount);
  assert(epochOf(durable.view) === group.epoch, 'the view is of the epoch of the group');
  assert(
    options.replica < (durable.membership === null ? replicaCount : replicasMax),
    'the replica is one of the cluster',
  );
  const unspoken = whyNotSpoken(options.versions ?? ownVersions, durable.versionInForce);
  if (unspoken !== null) throw new Error(unspoken);
  const root = rootHeader(cluster, hasher);
  const { checkpoints, stable, checkpointInterval: interval } = durable;
  // What the state goes on from, and what the log goes back to.
  const from = checkpoints[0]?.header ?? root;
  const base = checkpoints.at(-1)?.header ?? root;
  return {
    cluster,
    self: replicaId(options.replica),
    hasher,
    machine: options.stateMachine,
    timing: { ...defaultTiming, ...options.timing },
    sessionLimits: options.sessionLimits ?? largeSessionTable,
    root,
    nonce: options.nonce,
    mark: options.mark ?? unheard,
    status: 'recovering-head',
    view: durable.view,
    group,
    boundary: durable.membership?.boundary ?? null,
    quorums: quorumsOfGroup(group),
    logView: durable.logView,
    head: base.op,
    commit: base.op,
    applied: from.op,
    appliedId: from.id,
    appliedTimestamp: from.timestamp,
    checkpoint: durable.checkpoint,
    checkpointing: createCheckpointing({ interval, refs: checkpoints, stable, recovered }),
    suffix: durable.suffix,
    durable,
    flushing: null,
    flushSequence: 0,
    flushWanted: false,
    log: new Map([[base.op as number, { id: base.id, header: base }]]),
    logLow: base.op,
    linkedLow: base.op,
    slots: new Map([[base.op as number, { durable: base.id, writing: null, faulty: false }]]),
    bodies: new Map(),
    unwritten: new Set(),
    stash: new Map(),
    timestamp: from.timestamp,
    acks: new Map(),
    sent: new Map(),
    inherited: 0,
    serving: false,
    queue: [],
    queuedCount: 0,
    queuedBytes: 0,
    admissions: new Map(),
    due: lookAgain(),
    heartbeatNumber: 0,
    heardUs: Array.from({ length: replicasMax }, () => 0),
    waitingSinceUs: null,
    silent: false,
    progress: { applied: 0, atUs: 0 },
    mending: nothingMended(),
    diskLag: null,
    diskFull: false,
    armed: new Set(),
    nextRound: 1,
    startedRound: 0,
    wantedRound: 0,
    confirmedRound: 0,
    rounds: Array.from({ length: replicasMax }, () => 0),
    queries: new Map(),
    querySequence: 0,
    queriesAfter: new Map(),
    queriesBehind: new Set(),
    positionQueries: new Map(),
    answering: nothingToAnswer(),
    heartbeatSeen: 0,
    roundSeen: 0,
    primaryHeardUs: null,
    caughtUpUs: null,
    heartbeatDueUs: 0,
    heartbeatGapUs: 0,
    askingView: null,
    askingAttempts: 0,
    voted: false,
    votes: new Map(),
    dvcs: new Map(),
    phase: 'collecting',
    viewChangeAttempts: 0,
    viewChangeDelayMs: 0,
    viewChangeProgress: false,
    damaged: new Set(),
    fetches: new Map(),
    headerFetch: null,
    answered: nothingAnswered,
    owed: [],
    misses: Array.from({ length: replicasMax }, () => 0),
    reads: new Map(),
    walks: new Map(),
    members: createMembers(durable.incarnation, group.epoch),
    versions: createVersions(options.versions ?? ownVersions, durable.foundedIn),
    stateLoaded: checkpoints.length === 0 && !durable.replaced && durable.quarantined === 0,
    loading: null,
    syncing: null,
    state: options.stateMachine.initial(),
    sessions: new Map(),
    outcomeBytes: 0,
    replayUntil: 0,
    report: null,
    divergence: createDivergence(durable.quarantined),
    auditor: options.stateMachine.auditor?.() ?? null,
    auditCursor: 0,
    now: 0,
    realtime: 0,
    logTime: createLogTime(),
    samples: new Map(),
    random: seedRandom(options.seed),
    recovered,
    foundHead: recovered.head,
    stopping: false,
    stopped: false,
    stopDeadlineUs: 0,
    out: [],
    last: { view: durable.view, logView: durable.logView, commit: 0, checkpoint: durable.checkpoint },
  };
}
