import { assert, type Checksum, type Hasher, watchesPerConnectionMax } from '@kimberlite/base';
import type {
  ChangeFeed,
  ChangePlace,
  ChangeReader,
  ChangesOnWire,
  ServerMessage,
  WatchRequest,
} from '@kimberlite/wire';
import type { ConnectionId, Ports } from '../ports.ts';

/** Bytes of the heap for all that the watches of one connection ask for, which is kept as long as they last. */
const wantsBytesMax = 16_777_216;
/** The same of all connections. One may take up as much as it leaves free, so there is room for whoever comes next. */
const wantsBytesTotalMax = 268_435_456;
/** Readings for watches in one turn, each well under a millisecond; the rest waits for the next. */
const readingsPerTurnMax = 16;
/** Bytes of changes told in one turn, however many watchers share a reading: each is sent a copy. */
const toldPerTurnBytesMax = 4_194_304;
/** Bytes that may wait for a client to read them before its watches wait too. */
const waitingBytesMax = 1_048_576;
/** Between two looks at all watches: how late it is told that there was nothing to tell. */
const lookMs = 1_000;
/** Looks in a row at which this replica did not keep up, before its watchers are sent elsewhere. */
const looksBehindMax = 3;

const noChanges = new Uint8Array(0);

interface Watch<State> {
  readonly connection: ConnectionId;
  readonly number: number;
  /** Names what it wants to see: those that want the same share their readings. */
  readonly wants: Checksum;
  readonly wantsBytes: number;
  readonly reader: ChangeReader<State>;
  place: ChangePlace;
  /** The last position that was named to the client. */
  told: number;
  credit: number;
  /** The client is to hear how far this has come, also where there is nothing to see. */
  bookmark: boolean;
}

export interface WatchesOptions<State> {
  readonly hasher: Hasher;
  readonly ports: Pick<Ports, 'clients' | 'timers' | 'metrics'>;
  readonly feed: ChangeFeed<State>;
  /** What is committed and applied here; null while it is not here, or not believed. */
  readonly state: () => State | null;
  /** Whether this replica hears of what is committed, and comes on. Asked at every look. */
  readonly keepsUp: () => boolean;
  /** Travels at the end of the turn. */
  readonly tell: (connection: ConnectionId, message: ServerMessage) => void;
  /** Asks for another turn. */
  readonly schedule: () => void;
}

/**
 * Who watches, and how far they have come. Nothing is kept for a watcher but its place: it is sent what it has asked for,
 * read from the state as it is by then, so a slow one costs no more than a quick one.
 */
export class Watches<State> {
  private readonly options: WatchesOptions<State>;
  private readonly byConnection = new Map<ConnectionId, Map<number, Watch<State>>>();
  private readonly byTopic = new Map<string, Set<Watch<State>>>();
  /** Those with something to read, perhaps. In the order in which they have their turn. */
  private readonly awake = new Set<Watch<State>>();
  /** What all of them take. */
  private wantsBytes = 0;
  private looksBehind = 0;
  private isArmed = false;

  constructor(options: WatchesOptions<State>) {
    this.options = options;
  }

  get hasAny(): boolean {
    return this.byConnection.size > 0;
  }

  open(connection: ConnectionId, { watch: number, after, credit, body }: WatchRequest): void {
    this.close(connection, number);
    const reader = this.options.feed.watch(body);
    if (!reader.ok) return this.refuse(connection, number, reader.error.message);
    const watches = this.byConnection.get(connection) ?? new Map<number, Watch<State>>();
    if (watches.size >= watchesPerConnectionMax) {
      return this.refuse(
        connection,
        number,
        `a connection can have at most ${watchesPerConnectionMax} watches; close some first`,
      );
    }
    const { heapBytes, topic } = reader.value;
    const ownBytes = [...watches.values()].reduce((sum, other) => sum + other.wantsBytes, heapBytes);
    const ownBytesMax = Math.min(wantsBytesMax, wantsBytesTotalMax - this.wantsBytes);
    if (ownBytes > ownBytesMax) {
      return this.refuse(
        connection,
        number,
        `the watch filters of this connection need ${ownBytes} bytes, but the limit is ${ownBytesMax}; use fewer or smaller filters`,
      );
    }
    const watch: Watch<State> = {
      connection,
      number,
      wants: this.options.hasher(body),
      wantsBytes: heapBytes,
      reader: reader.value,
      place: { through: after, taken: 0 },
      told: after,
      credit,
      bookmark: true,
    };
    this.byConnection.set(connection, watches.set(number, watch));
    this.wantsBytes += heapBytes;
    this.byTopic.set(topic, (this.byTopic.get(topic) ?? new Set()).add(watch));
    this.wake(watch);
    this.arm();
  }

  /** The client has room for more. */
  more(connection: ConnectionId, number: number, credit: number): void {
    const watch = this.byConnection.get(connection)?.get(number);
    if (watch === undefined) return;
    watch.credit += credit;
    this.wake(watch);
  }

  close(connection: ConnectionId, number: number): void {
    const watches = this.byConnection.get(connection);
    const watch = watches?.get(number);
    if (watches === undefined || watch === undefined) return;
    watches.delete(number);
    this.wantsBytes -= watch.wantsBytes;
    if (watches.size === 0) this.byConnection.delete(connection);
    this.awake.delete(watch);
    const { topic } = watch.reader;
    const others = this.byTopic.get(topic);
    others?.delete(watch);
    if (others?.size === 0) this.byTopic.delete(topic);
  }

  /** The connection is gone. */
  leave(connection: ConnectionId): void {
    for (const number of [...(this.byConnection.get(connection)?.keys() ?? [])]) this.close(connection, number);
  }

  /** There is something new under these topics. */
  news(topics: ReadonlySet<string>): void {
    for (const topic of topics) for (const watch of this.byTopic.get(topic) ?? []) this.wake(watch);
  }

  /** Sends what there is to those who can take it. */
  turn(): void {
    if (this.awake.size === 0) return;
    const state = this.options.state();
    // The next look wakes everybody.
    if (state === null) return this.awake.clear();
    const readings = new Map<string, ChangesOnWire>();
    let toldBytes = 0;
    let last: { readonly place: ChangePlace; readonly wants: Checksum; readonly key: string } | undefined;
    for (const watch of [...this.awake]) {
      if (toldBytes >= toldPerTurnBytesMax) break;
      const { place, wants } = watch;
      // Watches that shared a reading share its place object, and need not each build and hash a key.
      if (last?.place !== place || last.wants !== wants)
        last = { place, wants, key: `${place.through}/${place.taken}/${wants}` };
      const { key } = last;
      const known = readings.get(key);
      if (known === undefined && readings.size >= readingsPerTurnMax) continue;
      this.awake.delete(watch);
      // It wakes when the client asks for more, or at the next look.
      if (watch.credit === 0 || this.options.ports.clients.waitingBytes(watch.connection) > waitingBytesMax) continue;
      const read = known ?? watch.reader.next(state, watch.place);
      readings.set(key, read);
      if (read.type === 'changes') toldBytes += read.body?.length ?? 0;
      this.show(watch, read);
    }
    if (this.awake.size > 0) this.options.schedule();
  }

  /** Time for a look at all of them. */
  look(): void {
    this.isArmed = false;
    const keepsUp = this.options.keepsUp() && this.options.state() !== null;
    this.looksBehind = keepsUp ? 0 : this.looksBehind + 1;
    const isLost = this.looksBehind >= looksBehindMax;
    for (const watches of [...this.byConnection.values()]) {
      for (const watch of [...watches.values()]) {
        if (isLost)
          this.end(watch, 'elsewhere', null, 'this replica is not keeping up with the cluster; use another one');
        watch.bookmark = true;
        if (!isLost) this.wake(watch);
      }
    }
    this.options.ports.metrics.gauge('watches', this.count());
    this.options.schedule();
    this.arm();
  }

  private count(): number {
    let count = 0;
    for (const watches of this.byConnection.values()) count += watches.size;
    return count;
  }

  private arm(): void {
    if (this.isArmed || this.byConnection.size === 0) return;
    this.isArmed = true;
    this.options.ports.timers.set('watch', lookMs);
  }

  private wake(watch: Watch<State>): void {
    this.awake.add(watch);
    this.options.schedule();
  }

  private show(watch: Watch<State>, read: ChangesOnWire): void {
    if (read.type === 'gone') {
      const why = read.oldest === null ? 'the tenant does not exist' : `the earliest start position is ${read.oldest}`;
      return this.end(
        watch,
        'gone',
        read.oldest,
        `changes after position ${watch.place.through} are no longer available: ${why}`,
      );
    }
    if (read.type === 'unfit') return this.end(watch, 'gone', null, read.message);
    const { body, next, more } = read;
    assert(next.through >= watch.place.through, 'a watch never goes back');
    watch.place = next;
    if (more) this.wake(watch);
    const through = next.taken === 0 ? next.through : null;
    const isBookmark = watch.bookmark && !more && through !== null && through > watch.told;
    if (body === null && !isBookmark) return;
    watch.bookmark = false;
    watch.credit -= 1;
    watch.told = through ?? watch.told;
    this.options.tell(watch.connection, {
      type: 'changes',
      watch: watch.number,
      through,
      body: body ?? noChanges,
    });
  }

  private refuse(connection: ConnectionId, watch: number, message: string): void {
    this.options.tell(connection, { type: 'watch-ended', watch, reason: 'invalid', oldest: null, message });
    this.options.schedule();
  }

  private end(watch: Watch<State>, reason: 'gone' | 'elsewhere', oldest: number | null, message: string): void {
    this.close(watch.connection, watch.number);
    this.options.tell(watch.connection, { type: 'watch-ended', watch: watch.number, reason, oldest, message });
  }
}
