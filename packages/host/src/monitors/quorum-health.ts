import {
  clockDisagreesWith,
  type Completeness,
  type HeartbeatOkMessage,
  intakeProblem,
  membersOf,
  type Message,
  primaryIn,
  type Replica,
  type Vitals,
} from '@kimberlite/vsr';
import { lagOpsMax, type ReplicaHealth } from '@kimberlite/wire';
import type { HostOptions } from '../context/host-options.ts';
import type { SpareSpace } from '../memory/spare-space.ts';
import { toleratedLosses } from './tolerated-losses.ts';

/**
 * How long a round trip with a peer, or being caught up with a heartbeat, counts as recent. It spans six pings, so that
 * one pause does not fail a health check.
 */
const recentUs = 3_000_000;
/** An op that stays uncommitted for this long means that writes have stopped, whatever the cause. */
const stalledUs = 5_000_000;

const isRecent = (atUs: number | undefined, nowUs: number): boolean => atUs !== undefined && nowUs - atUs <= recentUs;
const isPrimary = <S>(r: Replica<S>): boolean => r.status === 'normal' && primaryIn(r.group, r.view) === r.self;

/** Whether the op is still waiting to be written. False on a full disk, which is reported separately. */
const awaitsDisk = <S>({ wal }: Replica<S>, op: number): boolean =>
  !wal.diskFull && (wal.unwritten.has(op) || (wal.slots.get(op)?.writing ?? null) !== null);

/** Derives a replica's health from the messages it exchanges. It only observes: no protocol decision depends on it. */
export class QuorumHealth<State> {
  private readonly options: Pick<HostOptions<State>, 'ports' | 'connections'>;
  private readonly completeness: (r: Replica<State>) => Completeness;
  /** When each open connection was first seen. Its handshake counts as a round trip. */
  private readonly connectedUs = new Map<number, number>();
  /** The latest heartbeat answer of each backup and standby. */
  private readonly answers = new Map<number, HeartbeatOkMessage>();
  /**
   * The view and arrival time of each voter's latest do_view_change. A new primary counts these as its quorum until its
   * heartbeats are answered.
   */
  private readonly joined = new Map<number, { readonly view: number; readonly atUs: number }>();
  private readonly peerVitals = new Map<number, Vitals | undefined>();
  /** The highest commit number in any heartbeat. A backup's own commit number stops at the end of its log. */
  private announcedCommit = 0;
  /** The heartbeat whose commit number this replica is working towards. */
  private target: { readonly commit: number; readonly atUs: number } | undefined;
  /** When the latest heartbeat arrived whose commit number has been applied. */
  private currentAsOfUs: number | undefined;
  /**
   * An op that was the head when a heartbeat arrived, and that time. It is replaced only once the op is on disk, so its
   * age reveals a hanging disk. The applied op would not, because a backup applies ops from memory.
   */
  private storing = { op: 0, sinceUs: 0 };

  constructor(
    options: Pick<HostOptions<State>, 'ports' | 'connections'>,
    completeness: (r: Replica<State>) => Completeness,
  ) {
    this.options = options;
    this.completeness = completeness;
  }

  /** Call after the replica has handled the message. */
  observe(r: Replica<State>, message: Message): void {
    if (message.type === 'do-view-change') this.joined.set(message.from, { view: message.view, atUs: r.now });
    if (message.type === 'pong') this.peerVitals.set(message.from, message.vitals);
    if (message.type === 'heartbeat-ok' && message.view === r.view) this.answers.set(message.from, message);
    if (message.type !== 'heartbeat') return;
    if (!awaitsDisk(r, this.storing.op)) this.storing = { op: r.head, sinceUs: r.now };
    this.announcedCommit = Math.max(this.announcedCommit, message.commit);
    if (message.view !== r.view || !r.execution.stateLoaded) return;
    const latest = { commit: message.commit, atUs: r.now };
    const reached = [latest, this.target].find((each) => each !== undefined && r.applied >= each.commit);
    if (reached !== undefined) this.currentAsOfUs = reached.atUs;
    if (reached !== undefined || this.target === undefined) this.target = latest;
  }

  /** What this replica adds to its answers to heartbeats and pings. */
  vitals(r: Replica<State>, { bytes: diskSpareBytes, forCheckpoints: space }: SpareSpace): Vitals {
    const { limitBytes: heapLimitBytes = 0, memoryLimitBytes = 0 } = this.options.ports.heap ?? {};
    return {
      contacts: this.contacts(r, r.now),
      isCaughtUp: this.isCaughtUp(r, r.now) && this.completeness(r) === 'complete',
      heapLimitBytes,
      memoryLimitBytes,
      diskSpareBytes,
      checkpointSpace: space && { ...space, bytes: Math.max(0, space.bytes) },
    };
  }

  /** The limit that each current member last reported. */
  peerLimits(
    { group }: Replica<State>,
    limit: 'heapLimitBytes' | 'memoryLimitBytes',
  ): readonly (readonly [number, number])[] {
    const limits = membersOf(group).map((peer) => [peer, this.peerVitals.get(peer)?.[limit] ?? 0] as const);
    return limits.filter(([, limitBytes]) => limitBytes > 0);
  }

  /** The latest vitals of each other voter that is reachable. */
  voterVitals(r: Replica<State>): readonly (readonly [number, Vitals | undefined])[] {
    return this.contacts(r, r.now)
      .filter((peer) => r.group.voters.includes(peer))
      .map((peer) => [peer, this.peerVitals.get(peer)]);
  }

  report(r: Replica<State>, nowUs: number, growthProblem: string | null): ReplicaHealth {
    const contacts = this.contacts(r, nowUs);
    const completeness = this.completeness(r);
    // Count as behind only while missing segments may still be fetched. If no peer has them, clients should stay,
    // because no other replica could serve them better.
    const awaitsSegments =
      (completeness === 'checking' || completeness === 'fetching') && membersOf(r.group).length > 1;
    const own = { contacts, lag: this.lag(r), isCaughtUp: this.isCaughtUp(r, nowUs) && !awaitsSegments };
    const voters = contacts.filter((peer) => r.group.voters.includes(peer));
    if (!isPrimary(r)) {
      const hearsPrimary = r.status === 'normal' && isRecent(r.detector.primaryHeardUs ?? undefined, nowUs);
      const reached = voters.length + (r.group.voters.includes(r.self) ? 1 : 0);
      const hasQuorum = hearsPrimary && voters.includes(primaryIn(r.group, r.view)) && reached >= r.quorums.replication;
      return { ...own, hasQuorum, writes: null };
    }
    const answers = voters.flatMap((peer) => {
      const answer = this.answers.get(peer);
      return answer?.view === r.view && isRecent(r.members.heard.get(peer)?.atUs, nowUs) ? [answer] : [];
    });
    const problem = writeProblem(r, answers, nowUs) ?? growthProblem;
    const writes = { problem, canLose: problem === null ? canLose(r, answers, completeness === 'complete') : 0 };
    const electors = voters.filter((peer) => {
      const joined = this.joined.get(peer);
      return joined?.view === r.view && isRecent(joined.atUs, nowUs);
    });
    return { ...own, hasQuorum: Math.max(answers.length, electors.length) + 1 >= r.quorums.replication, writes };
  }

  /**
   * The members with which a round trip has completed recently. An open connection is not enough, because it may
   * deliver nothing, or deliver in only one direction.
   */
  contacts(r: Replica<State>, nowUs: number): readonly number[] {
    const connections = this.options.connections?.();
    return membersOf(r.group).filter((peer) => {
      const isConnected = connections?.get(peer);
      if (peer === r.self || isConnected === false) {
        this.connectedUs.delete(peer);
        return false;
      }
      if (isConnected && !this.connectedUs.has(peer)) this.connectedUs.set(peer, nowUs);
      return (
        isRecent(r.retransmission.answered.sentUs[peer] || undefined, nowUs) ||
        isRecent(this.connectedUs.get(peer), nowUs)
      );
    });
  }

  private lag(r: Replica<State>): number {
    return Math.max(this.announcedCommit, r.commit) - (r.execution.stateLoaded ? r.applied : 0);
  }

  private isCaughtUp(r: Replica<State>, nowUs: number): boolean {
    // A new primary is caught up only once it has applied the ops that it inherited, because clients may have seen them
    // acknowledged.
    if (isPrimary(r)) return r.intake.serving && r.applied >= r.replication.inherited;
    if (awaitsDisk(r, this.storing.op) && nowUs - this.storing.sinceUs >= stalledUs) return false;
    return r.execution.stateLoaded && isRecent(this.currentAsOfUs, nowUs) && this.lag(r) <= lagOpsMax;
  }
}

/**
 * Whether the backup that sent this heartbeat reply can acknowledge prepares. One that cannot reports applied op 0: it
 * is fetching a checkpoint, is quarantined or has a full disk.
 */
const acknowledges = ({ applied, commit }: HeartbeatOkMessage): boolean => applied > 0 || commit === 0;

function writeProblem<S>(r: Replica<S>, answers: readonly HeartbeatOkMessage[], nowUs: number): string | null {
  const needed = r.quorums.replication;
  const share = (count: number): string => `${count} of ${r.group.voters.length} voters`;
  if (answers.length + 1 < needed) return `the primary reaches ${share(answers.length + 1)} and needs ${needed}`;
  const problem = intakeProblem(r);
  if (problem !== null) return problem;
  const able = answers.filter(acknowledges).length + 1;
  if (able < needed) {
    return `${share(able)} can store writes and ${needed} must; look for full disks and recovering replicas`;
  }
  const sinceUs = r.head > r.commit ? r.replication.sent.get(r.commit + 1)?.firstUs || r.detector.waitingSinceUs : null;
  if (sinceUs === null || nowUs - sinceUs < stalledUs) return null;
  return `op ${r.commit + 1} has waited ${Math.floor((nowUs - sinceUs) / 1_000_000)} s for a quorum to store it`;
}

/**
 * How many more voters can fail without stopping writes. A version 1 backup sends no vitals: its applied op stands for
 * its lag, and its connections are presumed to work.
 */
function canLose<S>(r: Replica<S>, answers: readonly HeartbeatOkMessage[], isComplete: boolean): number {
  const current = answers.filter(
    (answer) =>
      acknowledges(answer) &&
      !clockDisagreesWith(r, answer.from) &&
      answer.vitals?.isCaughtUp !== false &&
      r.commit - answer.applied <= lagOpsMax,
  );
  const reaches = (a: number, b: number): boolean =>
    current.find(({ from }) => from === a)?.vitals?.contacts.includes(b) ?? true;
  const working = [...(isComplete ? [r.self] : []), ...current.map(({ from }) => from)];
  return toleratedLosses(working, r.quorums.viewChange, (a, b) => reaches(a, b) && reaches(b, a));
}
