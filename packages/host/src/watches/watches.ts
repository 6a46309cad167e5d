import { assert, type Caller, type Hasher, livePauseMs, ok } from '@kimberlite/base';
import type {
  ChangeFeed,
  ChangesGone,
  ServerMessage,
  WaitingCalls,
  WatchEnded,
  WatchRequest,
  Working,
} from '@kimberlite/wire';
import type { ConnectionId, Ports } from '../ports.ts';
import { CallQueue } from './call-queue.ts';
import { ProgressReport } from './progress.ts';
import { TopicWatches } from './topic-watches.ts';
import type { Watch, WatchOutlet } from './watch.ts';
import { WatchMemory } from './watch-memory.ts';

/** Work per event-loop iteration and per round-robin slot, in units of about a microsecond. */
const sliceWork = 6_144;
const slotWork = 1_024;
/** Watches of one connection that a review handles without a pause. */
const reviewedMax = 4_096;
/** Unread bytes of a connection above which its watches wait. */
const waitingBytesMax = 1_048_576;
/** The interval at which such a connection is checked. */
const drainMs = 25;
/** The interval at which paused live calls are checked. */
const callTickMs = 10;
/** The interval of reviews, which report progress and schema changes. */
const reviewIntervalMs = 1_000;
/** Consecutive intervals in which this replica may lag before it sends its watchers elsewhere. */
const laggingIntervalsMax = 3;

const noChanges = new Uint8Array(0);

export interface WatchesOptions<State> {
  readonly hasher: Hasher;
  readonly ports: Pick<Ports, 'clients' | 'clock' | 'timers' | 'metrics' | 'heap'>;
  readonly feed: ChangeFeed<State> & { readonly position: (state: State) => number };
  /** The applied state; null while it is not loaded or not trusted. */
  readonly state: () => State | null;
  /** Whether this replica keeps up with the cluster's commits. Called once per interval. */
  readonly keepsUp: () => boolean;
  /** The protocol version of a connection. */
  readonly versionOf: (connection: ConnectionId) => number;
  /** Queues a message for the end of the event-loop iteration. */
  readonly send: (connection: ConnectionId, message: ServerMessage) => void;
  /** Requests a call of `runSlice`. */
  readonly schedule: () => void;
}

interface Watcher<State> {
  readonly watches: Map<number, Watch<State>>;
  filterBytes: number;
}

/** The watches of all connections. Their work is bounded per event-loop iteration, and shared equally between topics. */
export class Watches<State> {
  private readonly options: WatchesOptions<State>;
  private readonly byConnection = new Map<ConnectionId, Watcher<State>>();
  private readonly byTopic = new Map<string, TopicWatches<State>>();
  /** The stale live calls of each topic. The `live-call` timer is set while there is an entry. */
  private readonly callQueues = new Map<string, CallQueue<State>>();
  /** The topics with work, in round-robin order. A review takes a slot as null. */
  private readonly busy = new Set<string | null>();
  /** The connections with watches that wait for the client to read. */
  private readonly congested = new Set<ConnectionId>();
  private review: Working<void> | null = null;
  /** The position at which a review would find nothing to do, or null. */
  private reviewedPosition: number | null = null;
  /** The version of the query functions at the last check. */
  private codeVersion = 0;
  private count = 0;
  private readonly memory: WatchMemory;
  private laggingIntervals = 0;
  private isArmed = false;

  private readonly outlet: WatchOutlet<State> = {
    canSend: ({ credit, connection }) => credit > 0 && !this.isCongested(connection),
    send: (watch, body, through) => {
      watch.credit -= 1;
      watch.reported = through ?? watch.reported;
      this.options.send(watch.connection, { type: 'changes', watch: watch.number, through, body: body ?? noChanges });
    },
    park: (watch) => {
      watch.status = 'parked';
      if (watch.credit === 0) return;
      if (this.congested.size === 0) this.options.ports.timers.set('watch-drain', drainMs);
      this.congested.add(watch.connection);
    },
    rerun: (watch) => this.enqueue(watch),
    endUnfit: (watch, message) => this.end(watch, 'gone', null, message),
    lose: (watch, gone) => this.end(watch, 'gone', gone.oldest, lostMessage(watch.place.through, gone)),
  };

  constructor(options: WatchesOptions<State>) {
    this.options = options;
    this.memory = new WatchMemory(options.ports.heap?.limitBytes ?? 0);
  }

  get hasAny(): boolean {
    return this.count > 0;
  }

  open(connection: ConnectionId, { watch: number, after, credit, body }: WatchRequest, caller?: Caller): void {
    this.close(connection, number);
    const { feed } = this.options;
    const call = feed.liveCalls?.open(body, caller) ?? null;
    const reader = call === null ? feed.watch(body) : ok(call.reader);
    if (!reader.ok) return this.refuse(connection, number, reader.error.message);
    const watcher = this.byConnection.get(connection) ?? { watches: new Map<number, Watch<State>>(), filterBytes: 0 };
    const { heapBytes, topic } = reader.value;
    const problem = this.memory.problem(watcher, topic, heapBytes);
    if (problem !== null) return this.refuse(connection, number, problem);
    const watch: Watch<State> = {
      connection,
      number,
      filter: call ?? this.options.hasher(body),
      call,
      reader: reader.value,
      pausedUntilMs: 0,
      status: 'joining',
      sweep: null,
      place: { through: after, taken: 0 },
      reported: after,
      lastSent: 0,
      credit,
      schemaVersion: 0,
      misfit: null,
    };
    watcher.watches.set(number, watch);
    watcher.filterBytes += heapBytes;
    this.byConnection.set(connection, watcher);
    this.memory.add(topic, heapBytes);
    this.count += 1;
    this.start(watch);
    this.arm();
  }

  /** The client can take more messages. */
  more(connection: ConnectionId, number: number, credit: number): void {
    const watch = this.byConnection.get(connection)?.watches.get(number);
    if (watch === undefined) return;
    watch.credit += credit;
    this.reviewedPosition = null;
    if (watch.status === 'parked') this.start(watch);
  }

  close(connection: ConnectionId, number: number): void {
    const watcher = this.byConnection.get(connection);
    const watch = watcher?.watches.get(number);
    if (watcher === undefined || watch === undefined) return;
    watcher.watches.delete(number);
    watcher.filterBytes -= watch.reader.heapBytes;
    if (watcher.watches.size === 0) this.byConnection.delete(connection);
    this.memory.remove(watch.reader.topic, watch.reader.heapBytes);
    this.count -= 1;
    watch.sweep?.delete(watch);
    if (watch.status === 'stale') this.callQueues.get(watch.reader.topic)?.delete(watch);
    watch.status = 'closed';
    // The topic removes a sweep that has become empty.
    this.wake(watch.reader.topic);
  }

  connectionClosed(connection: ConnectionId): void {
    for (const number of this.byConnection.get(connection)?.watches.keys() ?? []) this.close(connection, number);
  }

  topicsChanged(topics: ReadonlySet<string>): void {
    for (const topic of topics) this.wake(topic);
  }

  /** Does one event-loop iteration's share of the pending work. */
  runSlice(): void {
    if (this.busy.size === 0) return;
    const state = this.options.state();
    let work = 0;
    // Without a state, only a review can run. The topics keep their work.
    for (const slot of state === null ? [null] : this.busy) {
      if (work >= sliceWork) break;
      this.busy.delete(slot);
      work += 1 + (slot === null || state === null ? this.continueReview() : this.continueSlot(slot, state));
    }
    if (state === null ? this.review !== null : this.busy.size > 0) this.options.schedule();
  }

  private continueSlot(name: string, state: State): number {
    return this.continueTopic(name, state) + this.continueCalls(name, state);
  }

  private continueCalls(name: string, state: State): number {
    const queue = this.callQueues.get(name);
    if (queue === undefined) return 0;
    const nowMs = this.nowMs();
    const work = queue.work(nowMs, this.options.feed.position(state), slotWork, (watch, waiting) =>
      this.runCall(watch, state, waiting),
    );
    if (queue.isBusy(nowMs)) this.busy.add(name);
    return work;
  }

  /** Sends a live call's result if it is new, and starts to look for changes to what it has read. Returns the milliseconds. */
  private runCall(watch: Watch<State>, state: State, waiting: WaitingCalls<State>): number {
    const { call, connection } = watch;
    const watcher = this.byConnection.get(connection);
    assert(call !== null && watcher !== undefined, 'a stale watch is an open live call');
    if (!this.outlet.canSend(watch)) {
      call.postpone();
      this.outlet.park(watch);
      return 0;
    }
    const { topic, heapBytes } = watch.reader;
    const { body, reader, tookMs } = call.run(state, this.memory.callAllowance(watcher.filterBytes, topic), waiting);
    const addedBytes = reader.heapBytes - heapBytes;
    const problem = addedBytes > 0 ? this.memory.sizeProblem(watcher.filterBytes, topic, addedBytes) : null;
    if (problem !== null) {
      this.end(watch, 'invalid', null, problem);
      return tookMs;
    }
    this.memory.remove(topic, heapBytes);
    this.memory.add(topic, reader.heapBytes);
    watcher.filterBytes += addedBytes;
    watch.reader = reader;
    watch.place = { through: this.options.feed.position(state), taken: 0 };
    watch.pausedUntilMs = this.nowMs() + livePauseMs(tookMs);
    if (body !== null) this.outlet.send(watch, body, watch.place.through);
    this.join(watch);
    return tookMs;
  }

  /** The `live-call` timer has fired. */
  resumeCalls(): void {
    const nowMs = this.nowMs();
    for (const [name, queue] of this.callQueues) {
      queue.tick();
      if (queue.isBusy(nowMs)) this.activate(name);
      else if (queue.isSettled(nowMs)) this.callQueues.delete(name);
    }
    if (this.callQueues.size > 0) this.options.ports.timers.set('live-call', callTickMs);
  }

  private continueTopic(name: string, state: State): number {
    const topic = this.byTopic.get(name);
    if (topic === undefined) return 0;
    this.reviewedPosition = null;
    const work = topic.work(state, slotWork);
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
    for (const connection of this.congested) {
      const watches = this.byConnection.get(connection)?.watches;
      if (watches !== undefined && this.isCongested(connection)) continue;
      this.congested.delete(connection);
      for (const watch of watches?.values() ?? []) if (watch.status === 'parked' && watch.credit > 0) this.start(watch);
    }
    if (this.congested.size > 0) this.options.ports.timers.set('watch-drain', drainMs);
  }

  /** The `watch` timer has fired. */
  check(): void {
    this.isArmed = false;
    const state = this.options.state();
    this.laggingIntervals = this.options.keepsUp() && state !== null ? 0 : this.laggingIntervals + 1;
    const codeVersion = this.options.feed.liveCalls?.codeVersion() ?? 0;
    if (codeVersion !== this.codeVersion) this.reviewedPosition = null;
    this.codeVersion = codeVersion;
    if (this.laggingIntervals >= laggingIntervalsMax) this.review = this.dismissAll();
    else if (state !== null && this.options.feed.position(state) !== this.reviewedPosition) {
      // No effect announces a deleted tenant or a state that came from another replica.
      for (const topic of this.byTopic.keys()) this.wake(topic);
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
        yield 8;
      }
    }
  }

  private *reviewAll(): Working<void> {
    const first = this.options.state();
    this.reviewedPosition = first === null ? null : this.options.feed.position(first);
    for (const [connection, watcher] of [...this.byConnection]) {
      const watches = [...watcher.watches.values()];
      for (let next = 0; next < watches.length; ) {
        const state = this.options.state();
        if (state === null || this.isCongested(connection)) {
          this.reviewedPosition = null;
          break;
        }
        const report = new ProgressReport(this.options.versionOf(connection), this.outlet);
        const end = Math.min(watches.length, next + reviewedMax);
        let work = 4;
        while (next < end && work < slotWork) work += this.reviewWatch(state, watches[next++] as Watch<State>, report);
        for (const message of report.messages()) this.options.send(connection, message);
        yield work;
      }
    }
  }

  /** Returns the work. */
  private reviewWatch(state: State, watch: Watch<State>, report: ProgressReport<State>): number {
    if (watch.sweep === null) return 0.1;
    const { through } = watch.sweep.placeOf(watch);
    const position = this.options.feed.position(state);
    // A replica that lags behind the watcher has an older table.
    if (through > position) return 0.1;
    if (watch.call !== null) {
      if (!watch.call.isOutdated(state)) return 1;
      watch.sweep.delete(watch);
      this.enqueue(watch);
      return 8;
    }
    const schemaVersion = watch.reader.schemaVersion(state);
    const isAltered = schemaVersion !== watch.schemaVersion;
    if (isAltered) {
      const message = watch.reader.misfit(state);
      watch.misfit = message === null ? null : { position, message };
      watch.schemaVersion = schemaVersion;
    }
    const work = (schemaVersion === 0 ? 0.1 : 0.5) + (isAltered ? 8 : 0);
    if (watch.misfit === null) return work + report.add(watch, through, isAltered);
    if (through >= watch.misfit.position) this.outlet.endUnfit(watch, watch.misfit.message);
    return work;
  }

  private isCongested(connection: ConnectionId): boolean {
    return this.options.ports.clients.waitingBytes(connection) > waitingBytesMax;
  }

  private arm(): void {
    if (this.isArmed || this.count === 0) return;
    this.isArmed = true;
    this.options.ports.timers.set('watch', reviewIntervalMs);
  }

  private nowMs(): number {
    return this.options.ports.clock.read().monotonicUs / 1_000;
  }

  private start(watch: Watch<State>): void {
    if (watch.call === null) this.join(watch);
    else this.enqueue(watch);
  }

  private enqueue(watch: Watch<State>): void {
    const name = watch.reader.topic;
    if (this.callQueues.size === 0) this.options.ports.timers.set('live-call', callTickMs);
    const queue = this.callQueues.get(name) ?? new CallQueue<State>();
    this.callQueues.set(name, queue);
    queue.add(watch);
    this.activate(name);
  }

  private join(watch: Watch<State>): void {
    const { feed } = this.options;
    const name = watch.reader.topic;
    const topic = this.byTopic.get(name) ?? new TopicWatches({ feed, outlet: this.outlet, position: feed.position });
    this.byTopic.set(name, topic);
    topic.add(watch);
    this.activate(name);
  }

  private wake(name: string): void {
    const topic = this.byTopic.get(name);
    if (topic === undefined) return;
    topic.wake();
    this.activate(name);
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
    this.close(watch.connection, watch.number);
    this.options.send(watch.connection, { type: 'watch-ended', watch: watch.number, reason, oldest, message });
  }
}

function lostMessage(after: number, { oldest }: ChangesGone): string {
  const why = oldest === null ? 'the tenant does not exist' : `the earliest start position is ${oldest}`;
  return `changes after position ${after} are no longer available: ${why}`;
}
