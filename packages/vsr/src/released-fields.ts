import { cloneReplica as cloneState } from './clone-replica.ts';
import { createReplica as createState, type ReplicaOptions } from './create-replica.ts';
import type { Replica as ReplicaState } from './replica.ts';

// The first release kept every field directly on the replica. The package's entry point keeps those names working
// as accessors. The protocol code does not see them, and new fields need no entry here.

/** Each released name, with the part and field that hold its value. */
const locations = {
  log: ['wal', 'entries'],
  logLow: ['wal', 'low'],
  linkedLow: ['wal', 'linkedLow'],
  slots: ['wal', 'slots'],
  bodies: ['wal', 'bodies'],
  unwritten: ['wal', 'unwritten'],
  diskFull: ['wal', 'diskFull'],
  flushing: ['superblock', 'flushing'],
  flushSequence: ['superblock', 'flushSequence'],
  flushWanted: ['superblock', 'flushWanted'],
  acks: ['replication', 'acks'],
  sent: ['replication', 'sent'],
  inherited: ['replication', 'inherited'],
  stash: ['replication', 'stash'],
  serving: ['intake', 'serving'],
  queue: ['intake', 'queue'],
  queuedCount: ['intake', 'queuedCount'],
  queuedBytes: ['intake', 'queuedBytes'],
  admissions: ['intake', 'admissions'],
  due: ['intake', 'due'],
  stateLoaded: ['execution', 'stateLoaded'],
  appliedId: ['execution', 'appliedId'],
  appliedTimestamp: ['execution', 'appliedTimestamp'],
  replayUntil: ['execution', 'replayUntil'],
  sessions: ['clientTable', 'sessions'],
  sessionLimits: ['clientTable', 'limits'],
  outcomeBytes: ['clientTable', 'outcomeBytes'],
  nextRound: ['reading', 'nextRound'],
  startedRound: ['reading', 'startedRound'],
  wantedRound: ['reading', 'wantedRound'],
  confirmedRound: ['reading', 'confirmedRound'],
  rounds: ['reading', 'rounds'],
  roundSeen: ['reading', 'roundSeen'],
  queries: ['reading', 'queries'],
  querySequence: ['reading', 'querySequence'],
  queriesAfter: ['reading', 'queriesAfter'],
  queriesBehind: ['reading', 'queriesBehind'],
  positionQueries: ['reading', 'positionQueries'],
  answering: ['reading', 'answering'],
  heartbeatNumber: ['detector', 'heartbeatNumber'],
  heardUs: ['detector', 'heardUs'],
  waitingSinceUs: ['detector', 'waitingSinceUs'],
  silent: ['detector', 'silent'],
  progress: ['detector', 'progress'],
  diskLag: ['detector', 'diskLag'],
  heartbeatSeen: ['detector', 'heartbeatSeen'],
  primaryHeardUs: ['detector', 'primaryHeardUs'],
  caughtUpUs: ['detector', 'caughtUpUs'],
  heartbeatDueUs: ['detector', 'heartbeatDueUs'],
  heartbeatGapUs: ['detector', 'heartbeatGapUs'],
  suffix: ['viewChange', 'suffix'],
  voted: ['viewChange', 'voted'],
  votes: ['viewChange', 'votes'],
  dvcs: ['viewChange', 'dvcs'],
  phase: ['viewChange', 'phase'],
  viewChangeAttempts: ['viewChange', 'attempts'],
  viewChangeDelayMs: ['viewChange', 'delayMs'],
  viewChangeProgress: ['viewChange', 'progressed'],
  askingView: ['viewChange', 'askingView'],
  askingAttempts: ['viewChange', 'askingAttempts'],
  damaged: ['repair', 'damaged'],
  fetches: ['repair', 'fetches'],
  headerFetch: ['repair', 'headerFetch'],
  misses: ['repair', 'misses'],
  reads: ['repair', 'reads'],
  walks: ['repair', 'headerScans'],
  mending: ['repair', 'scrub'],
  answered: ['retransmission', 'answered'],
  owed: ['retransmission', 'owed'],
  loading: ['stateSync', 'loading'],
  syncing: ['stateSync', 'syncing'],
  report: ['audit', 'report'],
  auditor: ['audit', 'auditor'],
  auditCursor: ['audit', 'cursor'],
  realtime: ['clock', 'realtime'],
  timestamp: ['clock', 'timestamp'],
  logTime: ['clock', 'logTime'],
  samples: ['clock', 'samples'],
  recovered: ['recovery', 'recovered'],
  foundHead: ['recovery', 'foundHead'],
  stopping: ['shutdown', 'stopping'],
  stopped: ['shutdown', 'stopped'],
  stopDeadlineUs: ['shutdown', 'deadlineUs'],
} as const;

type Locations = typeof locations;
type Field<Owner, Name> = Owner[Name & keyof Owner];

/** A replica: its state, and accessors for the field names of the first release. */
export type Replica<S, E = unknown> = ReplicaState<S, E> & {
  -readonly [Name in keyof Locations]: Field<ReplicaState<S>[Locations[Name][0]], Locations[Name][1]>;
};

const accessors = {};
for (const [name, [part, field]] of Object.entries(locations)) {
  Object.defineProperty(accessors, name, {
    get(this: ReplicaState<unknown>): unknown {
      return Reflect.get(this[part], field);
    },
    set(this: ReplicaState<unknown>, value: unknown): void {
      Reflect.set(this[part], field, value);
    },
  });
}

/** Creates a replica that has just booted. Its first event must be `start`. */
export const createReplica = <S, E = unknown>(options: ReplicaOptions<S, E>): Replica<S, E> =>
  Object.setPrototypeOf(createState(options), accessors);

/** Returns an independent copy. The replica must not be loading a checkpoint. */
export const cloneReplica = <S, E = unknown>(replica: ReplicaState<S, E>): Replica<S, E> =>
  Object.setPrototypeOf(cloneState(replica), accessors);
