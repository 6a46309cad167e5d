import { op, seedRandom } from '@kimberlite/base';
import type { ReplicaState } from '@kimberlite/vsr';
import type { CanonicalText } from './canonical-text.ts';
import type { ListState } from './list-machine.ts';
import type { World } from './world.ts';

export type Subject = ReplicaState<ListState>;

/** Sub-protocol states that have one rule per field. */
type Part =
  | 'wal'
  | 'superblock'
  | 'replication'
  | 'intake'
  | 'execution'
  | 'clientTable'
  | 'reading'
  | 'detector'
  | 'viewChange'
  | 'repair'
  | 'retransmission'
  | 'stateSync'
  | 'audit'
  | 'clock'
  | 'recovery'
  | 'shutdown';

type FieldPath = Exclude<keyof Subject, Part> | { [P in Part]: `${P}.${keyof Subject[P] & string}` }[Part];

/** A field of the replica, or of one of its sub-protocol states. */
interface Field {
  readonly path: string;
  readonly rule: FieldRule;
  readonly get: (r: Subject) => unknown;
  readonly set: (r: Subject, value: unknown) => void;
}

/**
 * Time stands still, because an exploration with running clocks would never end. Every event gets this clock reading,
 * and any time that the event stored is reset to it afterwards. A handler that acts only after some time has elapsed is
 * explored by firing its timer with `laterClock`.
 *
 * This loses no behaviour. The protocol compares times only as `now - then >= duration`, and since messages and timers
 * may be arbitrarily late, both results are always possible: `stillClock` gives one and `laterClock` the other. It adds
 * no behaviour either. A step at the still clock equals a real one whose events come in quick succession, and a vote
 * that never expires equals one that is delivered again, which can happen at any time.
 */
export const stillUs = 1_000_000_000;
export const laterUs = 5_000_000;
const realtimeOffsetUs = 1_700_000_000_000_000;

export const stillClock = { monotonicUs: stillUs, realtimeUs: stillUs + realtimeOffsetUs };
export const laterClock = { monotonicUs: stillUs + laterUs, realtimeUs: stillUs + laterUs + realtimeOffsetUs };
/** The wall clock in a peer's pong. All clocks agree. */
export const peerRealtimeUs = stillClock.realtimeUs;

/** How one field of a replica is treated in the encoding of its state. */
export type FieldRule =
  /** The field affects what the replica does next, so it is included in the encoding. */
  | { readonly kind: 'state' }
  /** Encoded by its own function, because its objects change in place. */
  | { readonly kind: 'mutable'; readonly text: (r: Subject, write: CanonicalText) => string }
  /** The same in every replica of an exploration, or a function of fields that are encoded. */
  | { readonly kind: 'same'; readonly why: string }
  /** Set to one value after each event, so that replicas with equal encodings behave equally. */
  | { readonly kind: 'reset'; readonly why: string; readonly reset: Reset }
  /** Parts of it are set to one value after each event; what is left is in the encoding. */
  | { readonly kind: 'reset-partly'; readonly why: string; readonly reset: Reset };

type Reset = (r: Subject, world: World) => void;

const state: FieldRule = { kind: 'state' };
const same = (why: string): FieldRule => ({ kind: 'same', why });
const reset = (why: string, apply: Reset): FieldRule => ({ kind: 'reset', why, reset: apply });
const resetPartly = (why: string, apply: Reset): FieldRule => ({ kind: 'reset-partly', why, reset: apply });

const neverDue = Number.MAX_SAFE_INTEGER;
/** Marks everything ever sent to each peer as answered. */
const allAnswered = [neverDue, neverDue, neverDue];
const jitter = seedRandom(1);
const nothingRecovered: Subject['recovery']['recovered'] = { slots: [], head: op(0), headCertain: true };

function updateValues<V>(map: Map<number, V>, set: (item: V) => V): void {
  for (const [key, item] of map) map.set(key, set(item));
}

/** Timers that no world explores, because they decide only how soon the replica gives up on something. */
const neverFired = ['abdicate', 'read-round'] as const;

function forgetUnexplored(r: Subject, world: World): void {
  for (const timer of neverFired) r.armed.delete(timer);
  if (!world.resends) r.armed.delete('prepare');
  if (world.repairAttempts === 0) r.armed.delete('repair');
}

/** Only one superblock write is in flight at a time, so its sequence number can be normalized to 0 or 1. */
function renumberFlush(r: Subject): void {
  r.superblock.flushSequence = r.superblock.flushing === null ? 0 : 1;
  if (r.superblock.flushing !== null)
    r.superblock.flushing = { ...r.superblock.flushing, sequence: r.superblock.flushSequence };
}

/**
 * Every field of a replica, and why it is in the encoding or need not be. A new field does not compile until it is
 * here.
 */
const fieldRules: Readonly<Record<FieldPath, FieldRule>> = {
  cluster: same('one cluster'),
  self: state,
  group: same('three replicas, in the first epoch'),
  boundary: same('there is no other epoch'),
  versions: same('all replicas use one version, so the versions of peers are not recorded'),
  quorums: same('those of three replicas'),
  hasher: same('one hasher'),
  machine: same('one state machine'),
  timing: same('one timing'),
  mark: same('coverage marks are not collected'),
  root: same('that of the cluster'),
  nonce: state,
  status: state,
  view: state,
  logView: state,
  head: state,
  commit: state,
  applied: state,
  checkpoint: state,
  checkpointing: resetPartly('no world reaches a checkpoint, so the distance to it is irrelevant', (r) => {
    r.checkpointing.schedule = { op: 0, bytes: 0 };
    r.checkpointing.uncapturedUs = 0;
  }),
  segments: same('the state machine has no segments'),
  space: same('only a host limits it'),
  durable: state,
  shares: same('no world has handlers or costly queries'),
  armed: resetPartly('timers that the world does not explore are taken out', forgetUnexplored),
  members: state,
  state: { kind: 'mutable', text: (r) => r.machine.stateHash(r.state) },
  divergence: same('no world has enough ops for a state-hash report or a checkpoint'),
  now: reset('time', (r) => {
    r.now = stillUs;
  }),
  random: reset('jitter: it decides only how long timers run, and every timer may fire at any time', (r) => {
    r.random = { ...jitter };
  }),
  out: same('empty between two events'),
  last: same('a copy of view, log view, commit and checkpoint between two events'),
  'wal.entries': state,
  'wal.low': state,
  'wal.linkedLow': state,
  'wal.slots': state,
  'wal.bodies': state,
  'wal.unwritten': state,
  'wal.diskFull': same('no disk fills up'),
  'superblock.flushing': state,
  'superblock.flushSequence': resetPartly('one write of the superblock at a time', renumberFlush),
  'superblock.flushWanted': state,
  'replication.acks': state,
  'replication.sent': resetPartly('time: when an op was last sent decides only when it is sent again', (r) =>
    updateValues(r.replication.sent, () => ({ firstUs: stillUs, atUs: stillUs, attempts: 0, againUs: [] })),
  ),
  'replication.inherited': state,
  'replication.commitWanted': state,
  'replication.commitAnnounced': state,
  'replication.stash': state,
  'intake.serving': state,
  'intake.queue': state,
  'intake.queuedCount': state,
  'intake.queuedBytes': state,
  'intake.queuedByGroup': same('no world weighs requests'),
  'intake.prepared': same('no world weighs requests'),
  'intake.lastGroup': same('no world weighs requests'),
  'intake.sharedUntilUs': same('no world weighs requests'),
  'intake.admissions': {
    kind: 'mutable',
    text: (r, write) => write.ofMap(r.intake.admissions, (admission) => write.ofMutable(admission)),
  },
  'intake.isGrowthStopped': same('only a host sets it'),
  'intake.fullHeap': same('only a host sets it'),
  'intake.pace': same('only a host sets it'),
  'intake.due': same('nothing falls due in any world'),
  'execution.partial': same('no op meets a lost segment'),
  'execution.stateLoaded': state,
  'execution.appliedId': state,
  'execution.appliedTimestamp': state,
  'execution.replayUntil': reset('marks effects of the state machine as replayed; this one has none', (r) => {
    r.execution.replayUntil = 0;
  }),
  'clientTable.sessions': {
    kind: 'mutable',
    text: (r, write) => write.ofMap(r.clientTable.sessions, (entry) => write.ofMutable(entry)),
  },
  'clientTable.limits': same('one set of limits'),
  'clientTable.outcomeBytes': state,
  'reading.nextRound': state,
  'reading.startedRound': state,
  'reading.wantedRound': state,
  'reading.confirmedRound': state,
  'reading.rounds': state,
  'reading.roundSeen': state,
  'reading.indexRequests': same('no world reads at a backup'),
  'reading.backup': same('no world reads at a backup'),
  'reading.queries': state,
  'reading.querySequence': state,
  'reading.queriesAfter': state,
  'reading.queriesBehind': state,
  'reading.positionQueries': state,
  'reading.waitingIndex': same('no query is cancelled'),
  'reading.answering': same('no query is expensive enough to be deferred'),
  'detector.heartbeatNumber': state,
  'detector.heardUs': reset(
    'time: read only to stop sending heartbeats, which no world explores',
    (r) => void r.detector.heardUs.fill(0),
  ),
  'detector.waitingSinceUs': reset('time: read only to stop sending heartbeats, which no world explores', (r) => {
    r.detector.waitingSinceUs = null;
  }),
  'detector.silent': state,
  'detector.down': same('no world reports a peer down, which only casts a vote like those of the timers'),
  'detector.progress': reset('time: read only to forfeit, which is a vote like those of the other timers', (r) => {
    r.detector.progress = { applied: r.applied, atUs: stillUs };
  }),
  'detector.diskLag': reset('time: read only to hand over, which is a vote like those of the other timers', (r) => {
    r.detector.diskLag = null;
  }),
  'detector.heartbeatSeen': state,
  'detector.primaryHeardUs': reset('time: read only to adapt timeouts and to report staleness', (r) => {
    r.detector.primaryHeardUs = null;
  }),
  'detector.caughtUpUs': reset('time: read only to report staleness', (r) => {
    r.detector.caughtUpUs = null;
  }),
  'detector.heartbeatDueUs': reset(
    'time: a timeout that fires late is another chance to vote, and every timeout may fire',
    (r) => {
      r.detector.heartbeatDueUs = neverDue;
    },
  ),
  'detector.heartbeatGapUs': reset('time: read only to adapt timeouts', (r) => {
    r.detector.heartbeatGapUs = 0;
  }),
  'viewChange.suffix': state,
  'viewChange.voted': state,
  'viewChange.votes': resetPartly(
    'time: a vote that has expired is one that was not delivered yet; who voted is encoded',
    (r) => updateValues(r.viewChange.votes, (vote) => ({ ...vote, receivedUs: stillUs })),
  ),
  'viewChange.dvcs': state,
  'viewChange.phase': state,
  'viewChange.attempts': reset('decides only how long the next view change may take', (r) => {
    r.viewChange.attempts = 0;
  }),
  'viewChange.delayMs': reset('a duration', (r) => {
    r.viewChange.delayMs = 0;
  }),
  'viewChange.progressed': reset('true only means that the timer has to fire once more', (r) => {
    r.viewChange.progressed = false;
  }),
  'viewChange.askingView': state,
  'viewChange.askingAttempts': reset(
    'decides only how long a request is repeated; a message once sent stays deliverable',
    (r) => {
      r.viewChange.askingAttempts = 0;
    },
  ),
  'repair.damaged': state,
  'repair.fetches': resetPartly('time of the request; its content, peer and attempts are encoded', (r) =>
    updateValues(r.repair.fetches, (fetch) => ({ ...fetch, sentUs: stillUs, asked: [] })),
  ),
  'repair.headerFetch': resetPartly('time of the request; its content, peer and attempts are encoded', (r) => {
    if (r.repair.headerFetch !== null) r.repair.headerFetch = { ...r.repair.headerFetch, sentUs: stillUs, asked: [] };
  }),
  'repair.misses': state,
  'repair.reads': state,
  'repair.headerScans': state,
  'repair.scrub': same('nothing is scrubbed'),
  'retransmission.answered': reset(
    'decides only when something is sent again; a message once sent stays deliverable',
    (r) => {
      r.retransmission.answered = { sentUs: allAnswered, gaveUs: [], heartbeatsUs: [] };
    },
  ),
  'retransmission.owed': reset('time: old requests have expired', (r) => {
    r.retransmission.owed = [];
  }),
  'stateSync.loading': same('no world has a checkpoint'),
  'stateSync.syncing': same('no world has a checkpoint'),
  'audit.report': state,
  'audit.auditor': same('the state machine of the worlds has none'),
  'audit.cursor': same('without an auditor nothing is audited'),
  'audit.marks': same('no world starts with state marks'),
  'clock.realtime': reset('time', (r) => {
    r.clock.realtime = stillClock.realtimeUs;
  }),
  'clock.timestamp': state,
  'clock.logTime': reset('time: each event reads the clock as if for the first time', (r) => {
    r.clock.logTime = { anchor: null, offsetUs: 0, ignoredUs: 0 };
  }),
  'clock.samples': reset('the clocks agree, and time stands still', (r) =>
    updateValues(r.clock.samples, (sample) => ({ ...sample, takenUs: stillUs })),
  ),
  'recovery.recovered': reset('read only by the first event after a boot', (r) => {
    r.recovery.recovered = nothingRecovered;
  }),
  'recovery.history': same('no world reaches a protocol version with log summaries'),
  'recovery.appliedView': same('no world reaches a protocol version with log summaries'),
  'recovery.target': same('no world reaches a protocol version with log summaries'),
  'recovery.conflicts': same('no world reaches a protocol version with log summaries'),
  'recovery.foundHead': state,
  'shutdown.stopping': state,
  'shutdown.stopped': state,
  'shutdown.transfer': state,
  'shutdown.deadlineUs': reset('time: no replica is asked to stop', (r) => {
    r.shutdown.deadlineUs = 0;
  }),
};

export const replicaFields: readonly Field[] = Object.entries(fieldRules).map(([path, rule]) => {
  const [first = path, second] = path.split('.');
  const name = second ?? first;
  const owner = (r: Subject): object => (second === undefined ? r : r[first as Part]);
  return { path, rule, get: (r) => Reflect.get(owner(r), name), set: (r, value) => Reflect.set(owner(r), name, value) };
});

const resets = replicaFields.flatMap(({ rule }) => ('reset' in rule ? [rule.reset] : []));

const encoded = replicaFields.filter(({ rule }) => rule.kind !== 'same' && rule.kind !== 'reset');

/** Resets every field that holds only time or jitter to its fixed value. */
export function resetTimeFields(r: Subject, world: World): void {
  for (const apply of resets) apply(r, world);
}

export function replicaText(r: Subject, write: CanonicalText): string {
  let text = '';
  for (const { rule, get } of encoded) text += `${rule.kind === 'mutable' ? rule.text(r, write) : write.of(get(r))}|`;
  return text;
}
