import { assert, type Caller, err, features, type Hasher, isInForce, ok, type Result } from '@kimberlite/base';
import type {
  ChangeFeed,
  ChangeReader,
  ChangesGone,
  LiveCall,
  WatchEnded,
  WatchRequest,
  Working,
} from '@kimberlite/wire';
import type { ConnectionId, Ports } from '../context/ports.ts';
import type { LivePorts } from '../live/live-member.ts';
import { LiveSets } from '../live/live-sets.ts';
import type { Presence } from '../presence/presence.ts';
import { Credit } from '../watches/credit.ts';
import { ProgressReport } from '../watches/progress.ts';
import { TopicWatches } from '../watches/topic-watches.ts';
import { checkedThrough, type Watch, type WatchOutlet } from '../watches/watch.ts';
import { WatchMemory } from '../watches/watch-memory.ts';

/** Work per event-loop iteration and per round-robin slot, in units of about a microsecond. */
const sliceWork = 6_144;
const slotWork = 1_024;
/**
 * The most work in one iteration. When watches have a backlog, their next slice grows to half of the time that they had
 * to wait, up to this limit. Otherwise long iterations of writes would starve the live queries that those writes wait
 * for. Even after the slowest handler, the limit fits the heartbeat timeout.
 */
const sliceWorkMax = 20_480;
const waitedShare = 0.5;
/**
 * Two further limits end a slice, because its units leave costs out. With thousands of watches, a unit takes several
 * microseconds, since their data is not in the CPU's cache. And each connection that gets a message costs a system call
 * after the slice.
 */
const sliceUsMax = sliceWorkMax;
const receiversMax = 512;
/**
 * The last step of a garbage collection cannot be divided, and it grows with the connections that have watches. A node
 * with many of them asks its peers to wait this much longer for each.
 */
const pauseMsPerWatcher = 0.05;
const announcedWatchersMin = 2_048;
/** Work to end one watch. */
const endWork = 8;
/**
 * The most watches of one connection that the periodic review for progress and schema changes checks before it yields.
 */
const reviewedMax = 4_096;
/** Unread bytes of a connection above which its watches wait. */
const waitingBytesMax = 1_048_576;
/** How often to retry the watches that wait for their connection to drain, or for a lost segment. */
const drainMs = 25;
/** The interval of reviews, which report progress and schema changes. */
const reviewIntervalMs = 1_000;
/** Consecutive intervals in which this replica may lag before it sends its watchers elsewhere. */
const laggingIntervalsMax = 3;

const noChanges = new Uint8Array(0);

export interface WatchesOptions<State>
  extends Pick<LivePorts<State>, 'branch' | 'segments' | 'shares' | 'send' | 'versionOf'> {
  readonly hasher: Hasher;
  readonly ports: Pick<Ports, 'clients' | 'clock' | 'network' | 'timers' | 'metrics' | 'heap' | 'timeWatches'>;
  readonly feed: ChangeFeed<State> & { readonly position: (state: State) => number };
  /** The applied state; null while it is not loaded or not trusted. */
  readonly state: () => State | null;
  /** Whether this replica keeps up with the cluster's commits. Called once per interval. */
  readonly keepsUp: () => boolean;
  /** Requests a call of `runSlice`. */
  readonly schedule: () => void;
  /** Learns about the subscriptions to channels. */
  readonly presence?: Pick<Presence<State>, 'ran' | 'closed' | 'more'>;
}

interface Watcher<State> {
  readonly watches: Map<number, Watch<State>>;
  filterBytes: number;
}

/**
 * The watches of all connections. Their work is bounded per event-loop iteration, and shared equally between topics.
 */
export class Watches<State> {
  private readonly options: WatchesOptions<State>;
  private readonly byConnection = new Map<ConnectionId, Watcher<State>>();
  private readonly byTopic = new Map<string, TopicWatches<State>>();
  /** Each topic's watches, including those that wait for their client to read or for their live query to run. */
  private readonly members = new Map<string, Set<Watch<State>>>();
  private readonly live: LiveSets<State>;
  /**
   * The topics with pending work, in round-robin order. Null stands for the periodic review of all watches, which takes
   * its turn like a topic.
   */
  private readonly busy = new Set<string | null>();
  /** The connections with watches that wait for the client to read. */
  private readonly congested = new Set<ConnectionId>();
  /** The topics that wait for a lost segment. */
  private readonly stalled = new Set<string>();
  private review: Working<void> | null = null;
  /** The position of the last review. No review is needed while the state stays there. Null forces a review. */
  private reviewedPosition: number | null = null;
  /** The version of the query functions at the last check. */
  private codeVersion = 0;
  private count = 0;
  private readonly memory: WatchMemory;
  private laggingIntervals = 0;
  private isArmed = false;
  /** When the last slice ended, if it left work. */
  private waitingSinceUs: number | null = null;
  /** The connections that have got a message in the current slice. */
  private receivers: Set<ConnectionId> | null = null;

  private readonly send: WatchesOptions<State>['send'] = (connection, message) => {
    this.receivers?.add(connection);
    this.options.send(connection, message);
  };

  private readonly outlet: WatchOutlet<State> = {
    canSend: ({ credit, connection }) => !credit.isSpent && !this.isCongested(connection),
    send: (watch, body, through) => {
      watch.credit.sent(body?.length ?? 0);
      const isFree = watch.credit.endDelivery();
      watch.reported = through ?? watch.reported;
      watch.hasNews ||= body !== null && through !== null;
      const { connection, number } = watch;
      if (isFree) this.send(connection, { type: 'changes', watch: number, through, body: body ?? noChanges, isFree });
      else this.send(connection, { type: 'changes', watch: number, through, body: body ?? noChanges });
    },
    park: (watch) => {
      watch.status = 'parked';
      if (watch.credit.isSpent) return;
      if (this.congested.size === 0) this.options.ports.timers.set('watch-drain', drainMs);
      this.congested.add(watch.connection);
    },
    rerun: (watch) => this.live.changed(watch),
    forward: (watch, slice) => this.live.forward(watch, slice),
    endUnfit: (watch, message) => this.end(watch, 'gone', null, message),
    lose: (watch, gone) => this.end(watch, 'gone', gone.oldest, lostMessage(watch.place.through, gone)),
  };

  constructor(options: WatchesOptions<State>) {
    this.options = options;
    this.memory = new WatchMemory(options.ports.heap?.limitBytes ?? 0);
    this.live = new LiveSets({
      position: options.feed.position,
      nowMs: () => options.ports.clock.read().monotonicUs / 1_000,
      setTimer: (afterMs) => options.ports.timers.set('live-call', afterMs),
      send: this.send,
      branch: options.branch,
      segments: options.segments,
      shares: options.shares,
      versionOf: options.versionOf,
      isCongested: (connection) => this.isCongested(connection),
      activate: (topic) => this.activate(topic),
      wake: (topic) => this.wake(topic),
      isSwept: (topic, position) => this.byTopic.get(topic)?.isSweptThrough(position) ?? true,
      isStalled: (topic) => this.stalled.has(topic),
      needReview: () => {
        this.reviewedPosition = null;
      },
      join: (watch) => this.join(watch),
      filterBytesMax: (watch) => this.memory.callAllowance(this.watcherOf(watch).filterBytes, watch.reader.topic),
      replaceReader: (watch, reader) => this.replaceReader(watch, reader),
      replaceGuard: (watch, reader, position) => this.replaceGuard(watch, reader, position),
      subscriptionRan: (watch) => options.presence?.ran(watch),
    });
  }

  get hasAny(): boolean {
    return this.count > 0;
  }

  get hasSpareMemory(): boolean {
    return this.memory.hasSpare;
  }

  /** The live queries of the caller's subject on this node. */
  liveCountOf(caller: Caller): number {
    return this.live.countOf(caller);
  }

  open(connection: ConnectionId, request: WatchRequest, caller?: Caller): void {
    const { watch: number, after, credit, body } = request;
    this.close(connection, number);
    const opened = this.liveCallOf(connection, request, caller);
    if (!opened.ok) return this.refuse(connection, number, opened.error.message);
    const call = opened.value;
    const reader = call === null ? this.options.feed.watch(body) : ok(call.reader);
    if (!reader.ok) return this.refuse(connection, number, reader.error.message);
    const watcher = this.byConnection.get(connection) ?? { watches: new Map<number, Watch<State>>(), filterBytes: 0 };
    const { heapBytes, topic } = reader.value;
    const problem =
      (caller?.isVisitor === true ? this.memory.visitorProblem(topic, heapBytes) : null) ??
      this.memory.problem(watcher, topic, heapBytes) ??
      this.live.problem(connection, request.set, topic);
    if (problem !== null) {
      call?.close?.();
      return this.refuse(connection, number, problem);
    }
    const watch: Watch<State> = {
      connection,
      number,
      entry: request.entry,
      entryOwner: request.owner,
      filter: call?.reader ?? this.options.hasher(body),
      call,
      guard: null,
      owner: null,
      reader: reader.value,
      status: 'joining',
      sweep: null,
      place: { through: after, taken: 0 },
      reported: after,
      hasNews: false,
      lastSent: 0,
      credit: new Credit(credit, isInForce('light-rounds', this.options.versionOf(connection))),
      schemaVersion: 0,
      misfit: null,
    };
    watcher.watches.set(number, watch);
    watcher.filterBytes += heapBytes;
    this.byConnection.set(connection, watcher);
    this.memory.add(topic, heapBytes);
    this.members.set(topic, (this.members.get(topic) ?? new Set<Watch<State>>()).add(watch));
    this.count += 1;
    if (call === null) this.join(watch);
    else this.live.add(watch, call, request, caller);
    this.arm();
  }

  /** Parses a watch request as a live query. The result holds null if the request is a watch of changes instead. */
  private liveCallOf(
    connection: ConnectionId,
    { set, body, since }: WatchRequest,
    caller: Caller | undefined,
  ): Result<LiveCall<State> | null, { readonly message: string }> {
    const { liveCalls } = this.options.feed;
    const ranHandler = this.live.handlerTimesOf(connection, caller);
    if (set === undefined) return ok(liveCalls?.open(body, caller, ranHandler) ?? null);
    if (!isInForce('live-rounds', this.options.versionOf(connection)))
      return err({ message: `a set of live queries needs protocol version ${features['live-rounds']}` });
    if (since !== undefined && !isInForce('channels', this.options.versionOf(connection)))
      return err({ message: `a channel needs protocol version ${features.channels}` });
    return (
      (since === undefined
        ? liveCalls?.openInSet(body, caller, ranHandler)
        : liveCalls?.subscribe?.(body, since, caller, ranHandler)) ??
      err({ message: "this node's state machine has no live queries" })
    );
  }

  /**
   * Handles a client's request for the next results of a set of live queries, at position `after` or later. `credit` is
   * how many more rounds of results the client can take.
   */
  nextRound(connection: ConnectionId, set: number, after: number, credit: number): void {
    this.live.next(connection, set, after, credit);
  }

  /** The client can take more messages. */
  more(connection: ConnectionId, number: number, credit: number): void {
    const watch = this.byConnection.get(connection)?.watches.get(number);
    if (watch === undefined) return;
    if (watch.call?.channel !== undefined) return this.options.presence?.more(watch, credit);
    if (watch.call !== null) return this.live.more(watch, credit);
    watch.credit.grant(credit);
    this.reviewedPosition = null;
    if (watch.status === 'parked') this.join(watch);
  }

  find(connection: ConnectionId, number: number): Watch<State> | undefined {
    return this.byConnection.get(connection)?.watches.get(number);
  }

  /** Whether a subscription's guard allows it, as far as the changes have been scanned. */
  isAllowed(watch: Watch<State>): boolean {
    if (watch.call?.channel?.isCurrent !== true || this.live.mustRun(watch)) return false;
    // The review does not notice a deploy for a subscriber that has stopped reading.
    const state = this.options.state();
    return state !== null && !watch.call.isOutdated(state);
  }

  /** With `mayReturn`, the client is expected to open the watch again, perhaps on another node. */
  close(connection: ConnectionId, number: number, mayReturn = false): void {
    const watcher = this.byConnection.get(connection);
    const watch = watcher?.watches.get(number);
    if (watcher === undefined || watch === undefined) return;
    this.replaceGuard(watch, null, 0);
    if (watch.call?.channel !== undefined) this.options.presence?.closed(watch, mayReturn);
    watcher.watches.delete(number);
    watcher.filterBytes -= watch.reader.heapBytes;
    if (watcher.watches.size === 0) this.byConnection.delete(connection);
    this.memory.remove(watch.reader.topic, watch.reader.heapBytes);
    const members = this.members.get(watch.reader.topic);
    if (members?.delete(watch) === true && members.size === 0) this.members.delete(watch.reader.topic);
    this.count -= 1;
    watch.sweep?.delete(watch);
    watch.status = 'closed';
    this.live.delete(watch);
    // Wake the topic, so that it stops the scan of changes that served this watch if no other watch shares it.
    this.wake(watch.reader.topic);
  }

  connectionClosed(connection: ConnectionId, mayReturn = true): void {
    for (const number of this.byConnection.get(connection)?.watches.keys() ?? [])
      this.close(connection, number, mayReturn);
  }

  topicsChanged(topics: ReadonlySet<string>): void {
    for (const topic of topics) this.wake(topic);
    this.live.applied();
  }

  /** Does one event-loop iteration's share of the pending work. */
  runSlice(): void {
    const { waitingSinceUs } = this;
    this.waitingSinceUs = null;
    if (this.busy.size === 0) return;
    const { clock, network } = this.options.ports;
    const watchers = this.byConnection.size;
    if (watchers >= announcedWatchersMin) network.expectPause?.(watchers * pauseMsPerWatcher);
    const startUs = clock.read().monotonicUs;
    const waitedUs = waitingSinceUs === null ? 0 : startUs - waitingSinceUs;
    const workMax = Math.min(Math.max(sliceWork, waitedShare * waitedUs), sliceWorkMax);
    const state = this.options.state();
    if (state === null) this.live.abandonRounds();
    this.receivers = new Set();
    let work = 0;
    let isSpent = false;
    // Without a trusted state, run only the periodic review (slot null). The topics stay in `busy` for later.
    for (const slot of state === null ? [null] : this.busy) {
      this.busy.delete(slot);
      work += 1 + (slot === null || state === null ? this.continueReview() : this.continueSlot(slot, state));
      isSpent =
        work >= workMax || this.receivers.size >= receiversMax || clock.read().monotonicUs - startUs >= sliceUsMax;
      if (isSpent) break;
    }
    this.receivers = null;
    this.live.keepCaptured();
    if (isSpent && this.busy.size > 0) this.waitingSinceUs = clock.read().monotonicUs;
    if (state === null ? this.review !== null : this.busy.size > 0) this.options.schedule();
  }

  /** Ends watches of a tenant that has moved, as many as fit one round-robin slot. Returns the units of work done. */
  private endMoved(members: ReadonlySet<Watch<State>>, message: string): number {
    let work = 0;
    for (const watch of members) {
      this.end(watch, 'moved', null, message);
      work += endWork;
      if (work >= slotWork) break;
    }
    return work;
  }

  private continueSlot(name: string, state: State): number {
    // End the watches of a tenant that has moved before they read this state. Otherwise a watch could learn a position
    // that the tenant's new cluster would refuse.
    const moved = this.options.feed.movedTo?.(state, name);
    const members = moved === undefined ? undefined : this.members.get(name);
    if (moved !== undefined && members !== undefined) return this.endMoved(members, moved);
    const slice = (): number => this.continueTopic(name, state) + this.live.work(name, state, slotWork);
    return this.options.ports.timeWatches?.(name, slice) ?? slice();
  }

  private watcherOf({ connection }: Watch<State>): Watcher<State> {
    const watcher = this.byConnection.get(connection);
    assert(watcher !== undefined, 'a live call that runs is open');
    return watcher;
  }

  /**
   * Replaces a live query's filter with the one for the data that its latest run read. If the new filter exceeds the
   * memory limits, ends the watch and returns false.
   */
  private replaceReader(watch: Watch<State>, reader: ChangeReader<State>): boolean {
    const watcher = this.watcherOf(watch);
    const { topic, heapBytes } = watch.reader;
    const addedBytes = reader.heapBytes - heapBytes;
    const problem = addedBytes > 0 ? this.memory.sizeProblem(watcher.filterBytes, topic, addedBytes) : null;
    if (problem !== null) {
      this.end(watch, 'invalid', null, problem);
      return false;
    }
    if (addedBytes !== 0) {
      this.memory.remove(topic, heapBytes);
      this.memory.add(topic, reader.heapBytes);
    }
    watcher.filterBytes += addedBytes;
    watch.reader = reader;
    watch.filter = reader;
    return true;
  }

  private replaceGuard(watch: Watch<State>, reader: ChangeReader<State> | null, position: number): boolean {
    const watcher = this.watcherOf(watch);
    const { topic } = watch.reader;
    const old = watch.guard;
    if (old !== null) {
      old.sweep?.delete(old);
      old.status = 'closed';
      watcher.filterBytes -= old.reader.heapBytes;
      this.memory.remove(topic, old.reader.heapBytes);
      watch.guard = null;
    }
    if (reader === null) return true;
    const problem = this.memory.sizeProblem(watcher.filterBytes, topic, reader.heapBytes);
    if (problem !== null) {
      this.end(watch, 'invalid', null, problem);
      return false;
    }
    watcher.filterBytes += reader.heapBytes;
    this.memory.add(topic, reader.heapBytes);
    watch.guard = {
      ...watch,
      owner: watch,
      filter: reader,
      reader,
      sweep: null,
      place: { through: position, taken: 0 },
    };
    this.join(watch.guard);
    return true;
  }

  /** The `live-call` timer has fired. */
  resumeCalls(): void {
    this.live.tick();
  }

  private continueTopic(name: string, state: State): number {
    const topic = this.byTopic.get(name);
    if (topic === undefined || this.stalled.has(name)) return 0;
    this.reviewedPosition = null;
    const work = topic.work(state, slotWork);
    if (work === null) {
      if (this.stalled.size === 0) this.options.ports.timers.set('watch-drain', drainMs);
      this.stalled.add(name);
      return slotWork;
    }
    if (topic.isBusy) this.busy.add(name);
    else if (topic.isEmpty) this.byTopic.delete(name);
    return work;
  }

  private continueReview(): number {
    let work = 0;
    while (this.review !== null && work < slotWork) {
      const step = this.review.next();
      if (step.done === true) this.review = null;
      else work += step.value;
    }
    if (this.review !== null) this.busy.add(null);
    return work;
  }

  /** The `watch-drain` timer has fired. */
  resumeDrained(): void {
    for (const name of this.stalled) this.wake(name);
    this.stalled.clear();
    for (const connection of this.congested) {
      const watches = this.byConnection.get(connection)?.watches;
      if (watches !== undefined && this.isCongested(connection)) continue;
      this.congested.delete(connection);
      for (const watch of watches?.values() ?? [])
        if (watch.status === 'parked' && !watch.credit.isSpent) this.join(watch);
    }
    if (this.congested.size > 0) this.options.ports.timers.set('watch-drain', drainMs);
  }

  /** The `watch` timer has fired. */
  check(): void {
    this.isArmed = false;
    const state = this.options.state();
    if (state === null) this.live.abandonRounds();
    this.laggingIntervals = this.options.keepsUp() && state !== null ? 0 : this.laggingIntervals + 1;
    const codeVersion = this.options.feed.liveCalls?.codeVersion() ?? 0;
    if (codeVersion !== this.codeVersion) this.reviewedPosition = null;
    this.codeVersion = codeVersion;
    if (this.laggingIntervals >= laggingIntervalsMax) this.review = this.dismissAll();
    else if (state !== null && this.options.feed.position(state) !== this.reviewedPosition) {
      // Wake every topic, because no effect announces a deleted tenant or a state that came from another replica.
      for (const topic of this.members.keys()) this.wake(topic);
      this.review ??= this.reviewAll();
    }
    if (this.review !== null) this.busy.add(null);
    this.options.ports.metrics.gauge('watches', this.count);
    this.options.schedule();
    this.arm();
  }

  private *dismissAll(): Working<void> {
    for (const { watches } of [...this.byConnection.values()]) {
      for (const watch of watches.values()) {
        this.end(watch, 'elsewhere', null, 'this replica is not keeping up with the cluster; use another one');
        yield endWork;
      }
    }
  }

  private *reviewAll(): Working<void> {
    const first = this.options.state();
    this.reviewedPosition = first === null ? null : this.options.feed.position(first);
    for (const [connection, watcher] of [...this.byConnection]) {
      const watches = [...watcher.watches.values()];
      for (let next = 0; next < watches.length;) {
        const state = this.options.state();
        if (state === null || this.isCongested(connection)) {
          this.reviewedPosition = null;
          break;
        }
        const report = new ProgressReport(this.options.versionOf(connection), this.outlet);
        const end = Math.min(watches.length, next + reviewedMax);
        let work = 4;
        while (next < end && work < slotWork) work += this.reviewWatch(state, watches[next++] as Watch<State>, report);
        for (const message of report.messages()) this.send(connection, message);
        yield work;
      }
    }
  }

  /** Checks one watch for progress and schema changes to report. Returns the units of work done. */
  private reviewWatch(state: State, watch: Watch<State>, report: ProgressReport<State>): number {
    if (watch.call !== null) {
      // Report a quiet channel's progress. Its client would otherwise resume from a position that history has lost.
      const isQuiet = watch.sweep !== null && !this.skipsProgress(watch) && this.isAllowed(watch);
      const hasMoved = isQuiet && this.options.feed.movedTo?.(state, watch.reader.topic) !== undefined;
      if (isQuiet && !hasMoved) report.add(watch, checkedThrough(watch), false);
      return this.live.review(watch, state);
    }
    if (watch.sweep === null || this.options.feed.movedTo?.(state, watch.reader.topic) !== undefined) return 0.1;
    const { through } = watch.sweep.placeOf(watch);
    const position = this.options.feed.position(state);
    // Skip a watcher that is ahead of this replica, whose schema may be older than the one the watcher knows.
    if (through > position) return 0.1;
    const schemaVersion = watch.reader.schemaVersion(state);
    const isAltered = schemaVersion !== watch.schemaVersion;
    if (isAltered) {
      const message = watch.reader.misfit(state);
      watch.misfit = message === null ? null : { position, message };
      watch.schemaVersion = schemaVersion;
    }
    const work = (schemaVersion === 0 ? 0.1 : 0.5) + (isAltered ? 8 : 0);
    if (watch.misfit === null)
      return !isAltered && this.skipsProgress(watch) ? work : work + report.add(watch, through, isAltered);
    if (through >= watch.misfit.position) this.outlet.endUnfit(watch, watch.misfit.message);
    return work;
  }

  /**
   * Whether to leave a watch's progress to the next review. A client that has just had changes knows a recent position,
   * and a report each second would double the frames of a room with a message each second.
   */
  private skipsProgress(watch: Watch<State>): boolean {
    if (!watch.hasNews) return false;
    watch.hasNews = false;
    this.reviewedPosition = null;
    return true;
  }

  private isCongested(connection: ConnectionId): boolean {
    return this.options.ports.clients.waitingBytes(connection) > waitingBytesMax;
  }

  private arm(): void {
    if (this.isArmed || this.count === 0) return;
    this.isArmed = true;
    this.options.ports.timers.set('watch', reviewIntervalMs);
  }

  private join(watch: Watch<State>): void {
    const { feed, segments } = this.options;
    const name = watch.reader.topic;
    const topic =
      this.byTopic.get(name) ??
      new TopicWatches({ feed, outlet: this.outlet, position: feed.position, readUs: () => segments.readUs });
    this.byTopic.set(name, topic);
    topic.add(watch);
    this.activate(name);
  }

  private wake(name: string): void {
    const topic = this.byTopic.get(name);
    topic?.wake();
    if (topic !== undefined || this.members.has(name)) this.activate(name);
  }

  private activate(name: string): void {
    this.busy.add(name);
    this.options.schedule();
  }

  private refuse(connection: ConnectionId, watch: number, message: string): void {
    this.options.send(connection, { type: 'watch-ended', watch, reason: 'invalid', oldest: null, message });
    this.options.schedule();
  }

  private end(watch: Watch<State>, reason: WatchEnded['reason'], oldest: number | null, message: string): void {
    this.close(watch.connection, watch.number, reason === 'elsewhere');
    this.send(watch.connection, { type: 'watch-ended', watch: watch.number, reason, oldest, message });
  }
}

function lostMessage(after: number, { oldest }: ChangesGone): string {
  const why = oldest === null ? 'the tenant does not exist' : `the earliest start position is ${oldest}`;
  return `changes after position ${after} are no longer available: ${why}`;
}
