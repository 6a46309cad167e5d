import { encodeUtf8, presenceCreditMax } from '@kimberlite/base';
import type { LiveChannel, PresenceUpdate } from '@kimberlite/wire';
import type { Watch } from '../watches/watch.ts';
import { passMsMax, perCallerInRoomMax, sendMs, sentBytesPerMs, updatesBurstMax } from './limits.ts';
import type { Claim, Rooms } from './rooms.ts';

/** One subscription's part in presence. Times are on the monotonic clock. */
export class Subscriber<State> {
  readonly watch: Watch<State>;
  readonly channel: LiveChannel<State>;
  /** The id of its entry. */
  readonly id: string;
  /** Whose limit its entry counts against. */
  readonly caller: string;
  /** Null until the guard has allowed it, and in a channel without presence. */
  audience: Audience<State> | null = null;
  /** The latest value that it has sent, which may not be validated yet. */
  value: string | null = null;
  attempt = 0;
  claim: Claim | null = null;
  /** Why its latest value was refused. */
  problem: string | undefined = undefined;
  credit: number = presenceCreditMax;
  /** The `version` of its audience that it was last sent, or -1 if it needs the whole room. */
  version = -1;
  heardMs: number;
  /** The values that it may still send at once, as of `allowedMs`. */
  allowance: number = updatesBurstMax;
  allowedMs: number;

  constructor(watch: Watch<State>, channel: LiveChannel<State>, id: string, caller: string, nowMs: number) {
    this.watch = watch;
    this.channel = channel;
    this.id = id;
    this.caller = caller;
    this.heardMs = nowMs;
    this.allowedMs = nowMs;
  }
}

const listed = ({ id, user, value }: Claim): string => `["${id}",${JSON.stringify(user)},${value}]`;
const encoded = (items: readonly string[]): Uint8Array => encodeUtf8(`[${items.join()}]`);

export const noChanges: Uint8Array = encoded([]);

/** An update that has yet to reach the subscribers in `left`. `changes` are those since version `before`. */
interface Pass<State> {
  readonly before: number;
  readonly changes: Uint8Array;
  readonly left: Subscriber<State>[];
}

/**
 * A room's subscribers on this node. Those that are current get the same list of changes. One that has skipped an update
 * gets the whole room instead, so nothing is queued for it.
 */
export class Audience<State> {
  readonly room: string;
  readonly subscribers = new Set<Subscriber<State>>();
  /** The subscribers whose latest value waits to be validated. */
  readonly unchecked = new Set<Subscriber<State>>();
  /** The subscribers that need a message even if nothing changes. */
  readonly behind = new Set<Subscriber<State>>();
  /** The ids of the entries that have changed since the last update. */
  readonly changed = new Set<string>();
  /** No update starts before this time. */
  nextMs = 0;
  private version = 0;
  private pass: Pass<State> | null = null;
  private readonly countByCaller = new Map<string, number>();

  constructor(room: string) {
    this.room = room;
  }

  /** Whether an update has more to do, even if no subscriber becomes ready. */
  get hasWork(): boolean {
    return this.pass !== null || this.changed.size > 0;
  }

  /** Returns false if its caller has too many subscribers here. */
  add(subscriber: Subscriber<State>): boolean {
    const count = this.countByCaller.get(subscriber.caller) ?? 0;
    if (count >= perCallerInRoomMax) return false;
    this.countByCaller.set(subscriber.caller, count + 1);
    this.subscribers.add(subscriber);
    this.behind.add(subscriber);
    subscriber.version = -1;
    return true;
  }

  delete(subscriber: Subscriber<State>): void {
    const count = this.countByCaller.get(subscriber.caller) ?? 0;
    if (count > 1) this.countByCaller.set(subscriber.caller, count - 1);
    else this.countByCaller.delete(subscriber.caller);
    for (const held of [this.subscribers, this.behind, this.unchecked]) held.delete(subscriber);
  }

  /**
   * Sends an update to each subscriber that needs one and that `isReady`, or continues with that. Returns the estimated
   * milliseconds, and stops once they exceed `passMsMax`.
   */
  update(
    rooms: Rooms,
    isReady: (subscriber: Subscriber<State>) => boolean,
    send: (subscriber: Subscriber<State>, update: PresenceUpdate) => void,
  ): number {
    const { before, changes, left } = (this.pass ??= this.startPass(rooms));
    let whole: Uint8Array | undefined;
    let costMs = 0;
    while (left.length > 0 && costMs < passMsMax) {
      const subscriber = left.pop() as Subscriber<State>;
      if (subscriber.audience !== this) continue;
      if (!isReady(subscriber)) {
        this.behind.add(subscriber);
        continue;
      }
      const { watch, id: self, problem } = subscriber;
      const isCurrent = subscriber.version === before;
      const body = isCurrent ? changes : (whole ??= encoded(rooms.entries(this.room).map(listed)));
      send(subscriber, {
        type: 'presence',
        watch: watch.number,
        body,
        ...(!isCurrent && { self }),
        ...(problem !== undefined && { problem }),
      });
      subscriber.version = this.version;
      this.behind.delete(subscriber);
      costMs += sendMs + body.length / sentBytesPerMs;
    }
    if (left.length === 0) this.pass = null;
    return costMs;
  }

  private startPass(rooms: Rooms): Pass<State> {
    const before = this.version;
    if (this.changed.size === 0) return { before, changes: noChanges, left: [...this.behind] };
    return { before, changes: this.takeChanges(rooms), left: [...this.subscribers] };
  }

  private takeChanges(rooms: Rooms): Uint8Array {
    const items = Array.from(this.changed, (id) => {
      const [shown] = rooms.claimsOf(this.room, id);
      return shown === undefined ? `["${id}"]` : listed(shown);
    });
    this.changed.clear();
    this.version += 1;
    return encoded(items);
  }
}
