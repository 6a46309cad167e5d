import {
  asVisitorClient,
  isVisitorClient,
  backoffMs,
  type ClientId,
  type Hasher,
  type ReplicaId,
  requestBodyBytesMax,
  unreachable,
} from '@kimberlite/base';
import { YoungMap } from '@kimberlite/base/internal';
import { batchOverheadBytes, type ServerMessage } from '@kimberlite/wire/client';
import { type CallFailure, closedFailure, failure } from '../failure.ts';
import { defaultTiming } from '../limits.ts';
import { diskFullText, type Refusal, type Reply } from '../refusals.ts';
import type { Level } from '../session-types.ts';
import type { Deliver, DeliveryEnd, Sender } from './delivery.ts';
import { type Call, Flight, type Session } from './flight.ts';

type View = Pick<Refusal, 'view' | 'primary'>;

export interface FlightsOptions {
  readonly self: ReplicaId;
  readonly members: () => readonly ReplicaId[];
  /** The current view, as far as this node's replica knows. */
  readonly view: () => View;
  /** Whether this node's replica serves as the primary. */
  readonly isServing: () => boolean;
  /** Whether this node's replica has applied the op and the position. */
  readonly hasApplied: (op: number, position: number) => boolean;
  readonly deliverTo: (replica: ReplicaId) => Deliver;
  /** Creates a client id. It never returns the same one twice, even across restarts. */
  readonly newClient: () => ClientId;
  readonly hasher: Hasher;
  readonly nowMs: () => number;
  /** Runs `work` after a delay. With 0, it runs at the end of this event-loop iteration. */
  readonly after: (delayMs: number, work: () => void) => void;
}

/** How often deadlines and the view are checked while there are flights. */
const tickMs = 10;
/** The longest pause between two transmissions: while there is no primary, and while it is busy. */
const pauseMsMax = { searching: 100, busy: 1_000 } as const;
/**
 * A request that is still unanswered after this long is sent again. It is a safety net: normally a reply, a closed link
 * or a view change ends the wait sooner.
 */
const resendMs = 10_000;

/** The timeout of a transmission that only asks another member who the primary is. A backup answers that at once. */
const askMs = 500;

const isBusy = (obstacle: Flight['obstacle']): obstacle is Refusal =>
  typeof obstacle === 'object' && (obstacle?.reason === 'overloaded' || obstacle?.reason === 'disk-full');

/**
 * Whether a read that a backup has refused should be retried at the primary. Even a denial should, because the backup
 * may not have caught up. A refusal for overload should not, or the caller would get its share of capacity on two
 * nodes.
 */
function isLeftToPrimary(message: ServerMessage): boolean {
  if (message.type !== 'reply' || message.reply.type !== 'query-refused') return false;
  const { reason, code } = message.reply.refusal;
  return reason !== 'overloaded' && code !== 'Overloaded';
}

/** Null if the command or query fits a request. */
function sizeFailure({ length }: Uint8Array): CallFailure | null {
  const bytesMax = requestBodyBytesMax - batchOverheadBytes;
  if (length <= bytesMax) return null;
  const text = `The command or query has ${length} bytes, but the limit is ${bytesMax}. Split it into smaller ones.`;
  return failure('RequestTooLarge', 'not-applied', text);
}

function timeoutOf(obstacle: Flight['obstacle']): CallFailure {
  if (typeof obstacle === 'string' || obstacle === null)
    return failure('Timeout', 'not-applied', `The call timed out: ${obstacle ?? 'the primary has not replied'}.`);
  const { reason, message } = obstacle;
  if (reason === 'disk-full') return failure('DiskFull', 'not-applied', diskFullText);
  const text = `The call timed out: the cluster refused with "${reason}"${message === undefined ? '' : ` (${message})`}.`;
  return failure(reason === 'overloaded' ? 'Overloaded' : 'Timeout', 'not-applied', text);
}

/**
 * Takes each flight to a replica that serves it, through refusals and failovers. It has no clock or socket of its own.
 */
export class Flights {
  private readonly options: FlightsOptions;
  private readonly flights = new YoungMap<Flight, null>();
  /** The flights that take further commands until the end of this iteration, by their group. */
  private gathering = new Map<unknown, Flight>();
  /**
   * Sessions that are free for the next flight. Those of visitors are kept apart, because replicas evict them first.
   */
  private readonly idleSessions = { users: [] as Session[], visitors: [] as Session[] };
  private known: View | undefined;
  /**
   * The latest op that any caller has seen. Even a non-linearizable read reflects this op, as long as the primary can
   * be reached.
   */
  private seenOp = 0;
  private diskFull = { sinceMs: 0, lastMs: Number.NEGATIVE_INFINITY };
  /** A lower bound on the time at which any flight or call is due. */
  private nextDueMs = Number.POSITIVE_INFINITY;
  private wasServing = false;
  private isTicking = false;
  private isClosed = false;

  constructor(options: FlightsOptions) {
    this.options = options;
  }

  /**
   * Queues a command. Commands with the same `group` that arrive in one event-loop iteration are sent together, so they
   * must have equal senders.
   */
  command(sender: Sender, group: unknown, call: Call): void {
    if (!this.accepts(call)) return;
    if (this.gathering.size === 0) this.options.after(0, () => this.sendGathered());
    let flight = this.gathering.get(group);
    if (flight === undefined)
      this.gathering.set(group, (flight = new Flight(sender, null, this.borrowSession(sender))));
    flight.calls.push(call);
  }

  /** Returns a function that cancels the query. */
  query(sender: Sender, level: Level, call: Call): () => void {
    if (!this.accepts(call)) return () => {};
    const flight = new Flight(sender, level, this.newSession());
    flight.calls.push(call);
    this.start(flight);
    return () => this.giveUp(flight, failure('Aborted', 'not-applied', 'The caller has gone.'));
  }

  close(): void {
    this.isClosed = true;
    for (const flight of [...this.gathering.values(), ...this.flights.keys()]) this.giveUp(flight, closedFailure());
  }

  private accepts({ packed, deadlineMs, settle }: Call): boolean {
    let problem = this.isClosed ? closedFailure() : sizeFailure(packed);
    if (deadlineMs <= this.options.nowMs()) problem ??= timeoutOf('it has waited for earlier work');
    if (problem !== null) settle?.({ type: 'failure', failure: problem });
    return problem === null;
  }

  private borrowSession({ caller }: Sender): Session {
    const isVisitor = caller?.isVisitor === true || caller?.internalRole === 'visitor';
    return this.idleSessions[isVisitor ? 'visitors' : 'users'].pop() ?? this.newSession(isVisitor);
  }

  private newSession(isVisitor = false): Session {
    const client = this.options.newClient();
    return { client: isVisitor ? asVisitorClient(client) : client, number: 0, lastRequest: 0 };
  }

  private sendGathered(): void {
    const gathered = this.gathering.values();
    this.gathering = new Map();
    for (const flight of gathered) this.start(flight);
  }

  private start(flight: Flight): void {
    if (!this.isTicking) this.tick(true);
    this.flights.set(flight, null);
    for (const { deadlineMs } of flight.calls) this.nextDueMs = Math.min(this.nextDueMs, deadlineMs);
    this.send(flight);
  }

  private giveUp(flight: Flight, problem: CallFailure): void {
    flight.fail(flight.calls, problem);
    this.send(flight);
  }

  /** Replaces any current transmission, or ends a flight that has no calls left. */
  private send(flight: Flight): void {
    const { self, hasher, deliverTo } = this.options;
    if (flight.sent !== null) this.lost(flight);
    flight.sent?.cancel();
    flight.sent = null;
    const { level, session, sender } = flight;
    const message = flight.next(hasher);
    if (message === null) {
      if (this.flights.delete(flight) && level === null && !flight.mayHaveRun)
        this.idleSessions[isVisitorClient(session.client) ? 'visitors' : 'users'].push(session);
      return;
    }
    const to = this.targetOf(flight);
    const { view, primary } = this.known as View;
    const cancel = deliverTo(to)({ client: session.client, sender, view, message }, (end) => this.ended(flight, end));
    flight.sent = { to, cancel };
    flight.readsHere = false;
    if (to !== primary && to !== self) this.wait(flight, askMs);
    else if (level === null) this.wait(flight, resendMs);
    else if (level.type !== 'linearizable' && to !== self && flight.misses === 0)
      this.wait(flight, defaultTiming.silenceMs);
    else flight.dueMs = Number.POSITIVE_INFINITY;
  }

  /**
   * Gives up a transmission. A query also gets a new client id, because a replica addresses replies and cancellations
   * by that id, and the lost transmission must not affect the next.
   */
  private lost(flight: Flight): void {
    flight.lost();
    if (flight.level !== null) flight.session = this.newSession();
  }

  /**
   * Chooses the replica for the next attempt. Every second attempt goes to another member, whose refusal names the
   * primary if this node's view is outdated.
   */
  private targetOf({ level, misses, obstacle, readsHere }: Flight): ReplicaId {
    const { self, members, hasApplied } = this.options;
    const { primary } = this.known as View;
    if (readsHere) return self;
    if (level !== null && level.type !== 'linearizable') {
      const position = level.type === 'at-least' ? level.position : 0;
      if (misses % 4 === 1 || (misses === 0 && hasApplied(this.seenOp, position))) return self;
    }
    if (misses % 2 === 0 || isBusy(obstacle)) return primary;
    const others = members().filter((member) => member !== primary && member !== self);
    return others[(misses >> 2) % others.length] ?? primary;
  }

  private wait(flight: Flight, delayMs: number): void {
    flight.dueMs = this.options.nowMs() + delayMs;
    this.nextDueMs = Math.min(this.nextDueMs, flight.dueMs);
  }

  private ended(flight: Flight, end: DeliveryEnd): void {
    const { self } = this.options;
    const wasAtBackup =
      flight.level?.type === 'linearizable' && flight.sent?.to === self && this.known?.primary !== self;
    flight.sent = null;
    if (wasAtBackup && end.type === 'replied' && end.messages.some(isLeftToPrimary)) return this.send(flight);
    if (end.type === 'lost') this.lost(flight);
    else if (end.type === 'unsent') flight.notAdmitted();
    let obstacle: Flight['obstacle'] = end.type === 'replied' ? null : end.why;
    if (end.type === 'replied') for (const message of end.messages) obstacle = this.take(flight, message);
    flight.obstacle = obstacle;
    flight.readsHere = wasAtBackup && isBusy(obstacle);
    if (obstacle === null) {
      flight.misses = 0;
      return this.send(flight);
    }
    const [firstMs, maxMs] = isBusy(obstacle)
      ? [Math.max(tickMs, obstacle.retryAfterMs), pauseMsMax.busy]
      : [tickMs / 2, pauseMsMax.searching];
    this.wait(flight, backoffMs(firstMs, flight.misses++, { maxMs }));
    if (typeof obstacle === 'object') this.learn(obstacle);
  }

  /**
   * Handles one message in answer to a flight. Returns why the flight must pause before its next transmission, or null
   * if it need not.
   */
  private take(flight: Flight, message: ServerMessage): Flight['obstacle'] {
    if (message.type === 'reply') return this.takeReply(flight, message.reply);
    flight.lost();
    if (message.type !== 'error') return 'the view has changed';
    const code = message.code === 'unauthenticated' ? 'Unauthenticated' : 'ProtocolError';
    flight.fail(flight.calls, failure(code, 'not-applied', message.message));
    return null;
  }

  private takeReply(flight: Flight, reply: Reply): Flight['obstacle'] {
    if ('op' in reply) this.seenOp = Math.max(this.seenOp, reply.op);
    switch (reply.type) {
      case 'refused':
      case 'query-refused':
        return flight.refused(reply.refusal) || this.endsOnFullDisk(flight, reply.refusal) ? null : reply.refusal;
      case 'registered':
        flight.session.number = reply.session;
        return null;
      case 'answer':
        flight.answered(reply);
        return null;
      case 'outcome':
        this.diskFull.lastMs = Number.NEGATIVE_INFINITY;
        flight.committed(reply.body);
        return null;
      case 'evicted':
      case 'mismatch':
        flight.abandon(failure('SessionEvicted', 'unknown', "The cluster no longer has this node's session."));
        flight.session = this.newSession(isVisitorClient(flight.session.client));
        return null;
      default:
        return unreachable(reply);
    }
  }

  /**
   * Whether a refusal for a full disk ends the call. Writes first wait for `diskFullMs`, in case another replica takes
   * over, and after that they fail at once.
   */
  private endsOnFullDisk(flight: Flight, { reason }: Refusal): boolean {
    if (reason !== 'disk-full') return false;
    const { diskFullMs } = defaultTiming;
    const nowMs = this.options.nowMs();
    const sinceMs = nowMs - this.diskFull.lastMs < 2 * diskFullMs ? this.diskFull.sinceMs : nowMs;
    this.diskFull = { sinceMs, lastMs: nowMs };
    if (nowMs - sinceMs < diskFullMs || flight.mayHaveRun) return false;
    flight.fail(flight.calls, failure('DiskFull', 'not-applied', diskFullText));
    return true;
  }

  private learn({ view, primary }: View): void {
    if (this.known !== undefined && view <= this.known.view) return;
    this.known = { view, primary };
    for (const flight of this.flights.keys()) {
      const { sent, level } = flight;
      flight.misses = 0;
      const isServedHere = sent?.to === this.options.self && level !== null && level.type !== 'linearizable';
      if (sent?.to !== primary && !isServedHere) this.send(flight);
    }
  }

  private tick(hasFlights: boolean): void {
    this.isTicking = hasFlights;
    if (!hasFlights) return;
    this.options.after(tickMs, () => this.tick(this.flights.size > 0));
    const { self, view, isServing } = this.options;
    this.learn(view());
    // Resend this node's writes as soon as its replica stops being the primary. With a stalled disk it never reaches
    // the next view, and would leave them unanswered.
    if (this.wasServing && !isServing())
      for (const flight of this.flights.keys())
        if (flight.sent?.to === self && flight.level === null) this.send(flight);
    this.wasServing = isServing();
    const nowMs = this.options.nowMs();
    if (nowMs < this.nextDueMs) return;
    this.nextDueMs = Number.POSITIVE_INFINITY;
    for (const flight of this.flights.keys()) this.check(flight, nowMs);
  }

  /**
   * Times out a flight's calls, and resends it if that is due. A flight of commands keeps its session until the reply
   * even if they have timed out, because the session's next flight would queue behind them.
   */
  private check(flight: Flight, nowMs: number): void {
    const late = flight.calls.filter(({ settle, deadlineMs }) => settle !== null && deadlineMs <= nowMs);
    if (late.length > 0) flight.fail(late, timeoutOf(flight.obstacle));
    if (flight.dueMs <= nowMs && flight.sent !== null) flight.misses += 1;
    if (flight.dueMs <= nowMs || (late.length > 0 && (flight.level !== null || flight.sent === null)))
      this.send(flight);
    this.nextDueMs = Math.min(this.nextDueMs, flight.dueMs);
    for (const { settle, deadlineMs } of flight.calls)
      if (settle !== null) this.nextDueMs = Math.min(this.nextDueMs, deadlineMs);
  }
}
