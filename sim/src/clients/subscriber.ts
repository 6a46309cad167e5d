import { decodeUtf8, type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import { encodeValue } from '@kimberlite/client/internal';
import type { KernelError } from '@kimberlite/kernel';
import { encodeQueryCall, type PresenceUpdate } from '@kimberlite/wire';
import { channelRooms, channelTenant as tenantId } from '../workloads/channels.ts';
import type { ClientLinks } from './client-links.ts';
import { WatchDriver, type WatchDriverOptions, type WatchResult } from './watch-driver.ts';

/** A message as a node sends it. Null stands for a gap. */
export type Delivered = readonly [position: number, timestamp: number, number: number] | null;

/** A result of a room's subscription, or of its live query. */
export type RoomResult = { readonly room: number } & (
  | { readonly type: 'batch'; readonly items: readonly Delivered[]; readonly through: number }
  | { readonly type: 'error'; readonly error: KernelError }
  | { readonly type: 'tally'; readonly shown: number | KernelError }
);

/** What a subscriber has done, or has received. */
export type ChannelEvent =
  /** It follows the room's messages after position `since`, and their tally. No round may precede `after`. */
  | { readonly type: 'opened'; readonly room: number; readonly since: number; readonly after: number }
  | { readonly type: 'closed'; readonly room: number }
  | { readonly type: 'round'; readonly position: number; readonly results: readonly RoomResult[] }
  /** The room has no further messages up to `through`. */
  | { readonly type: 'progress'; readonly room: number; readonly through: number }
  | { readonly type: 'failed'; readonly message: string };

export interface SubscriberOptions extends WatchDriverOptions {
  readonly links: ClientLinks;
  /** The position of the latest acknowledged write to the rooms, or null before the first. */
  readonly acknowledged: () => number | null;
  readonly isRunning: () => boolean;
  readonly report: (event: ChannelEvent) => void;
}

/** A subscription to one room, and a live query of that room's tally. */
export interface Visit {
  readonly room: number;
  readonly subscription: number;
  readonly tally: number;
  /** The presence value that it has set. */
  value: number | null;
  /** The entries that it shows, by id. */
  readonly present: Map<string, readonly [user: string, value: number]>;
}

/** A subscriber acts within this time. */
const pauseUsMax = 150_000;
/** The longest that it stops reading, or stays out of a room that it has left. */
const awayUsMax = 700_000;

const acts = [...Array<'set'>(12).fill('set'), 'unset', 'lag', 'lag', 'reconnect', 'leave', 'leave'] as const;

/** A user's page, which follows every room through the SDK's watch session. It lags, reconnects, leaves and resumes. */
export class Subscriber {
  readonly index: number;
  readonly driver: WatchDriver;
  /** By room. */
  readonly visits = new Map<number, Visit>();
  private readonly options: SubscriberOptions;
  private readonly random: RandomState;
  /** By room: the position up to which it has had every message. */
  private readonly through = new Map<number, number>();
  /** By room: until when it stays out. */
  private readonly awayUntilUs = new Map<number, number>();
  /** The first acknowledged position that it has seen. The tables exist from there on. */
  private first: number | null = null;
  private lastId = 0;

  constructor(options: SubscriberOptions) {
    this.options = options;
    this.index = options.index;
    this.random = options.scheduler.random(`subscriber ${options.index}`);
    this.driver = new WatchDriver(options, this.random, (result) => this.onResult(result));
  }

  /** Acts for as long as the workload runs, and then enters every room a last time. */
  start(): void {
    const { scheduler, isRunning } = this.options;
    for (const room of channelRooms) {
      const isAway = isRunning() && scheduler.nowUs < (this.awayUntilUs.get(room) ?? 0);
      if (!isAway && !this.visits.has(room)) this.enter(room);
    }
    if (!isRunning()) return;
    const visit = this.visits.get(randomPick(this.random, channelRooms));
    if (visit !== undefined) this.act(visit);
    scheduler.after(randomInt(this.random, 1, pauseUsMax), () => this.start());
  }

  private act(visit: Visit): void {
    const { random, index } = this;
    const { scheduler, links } = this.options;
    switch (randomPick(random, acts)) {
      case 'set':
        return this.setPresence(visit, randomInt(random, 1, 1_000_000));
      case 'unset':
        return this.setPresence(visit, null);
      case 'lag':
        links.deafen(index, true);
        return void scheduler.after(randomInt(random, 1, awayUsMax), () => links.deafen(index, false));
      case 'reconnect':
        return links.reset(index);
      case 'leave':
        return this.leave(visit);
    }
  }

  private setPresence(visit: Visit, value: number | null): void {
    visit.value = value;
    this.driver.input({
      type: 'taken',
      watch: visit.subscription,
      presence: value === null ? null : encodeValue(value),
    });
  }

  /** Usually resumes. It may also start at the present, or ask for a past in which it may have been no member. */
  private enter(room: number): void {
    const { random, driver } = this;
    const acknowledged = this.options.acknowledged();
    if (acknowledged === null) return;
    this.first ??= acknowledged;
    const since = randomChance(random, 0.15)
      ? randomInt(random, this.first, acknowledged)
      : (this.through.get(room) ?? acknowledged);
    const after = Math.max(since, acknowledged);
    const [subscription, tally] = [++this.lastId, ++this.lastId];
    this.visits.set(room, { room, subscription, tally, value: null, present: new Map() });
    this.through.set(room, since);
    this.options.report({ type: 'opened', room, since, after });
    const bodyOf = (name: string): Uint8Array => encodeQueryCall({ tenantId, name, input: encodeValue({ room }) });
    driver.input({ type: 'live', watch: subscription, tenantId, body: bodyOf('room') });
    driver.input({ type: 'live', watch: tally, tenantId, body: bodyOf('tally') });
    driver.input({ type: 'live-start', watch: subscription, after, since });
    driver.input({ type: 'live-start', watch: tally, after });
  }

  private leave({ room, subscription, tally }: Visit): void {
    const { scheduler, report } = this.options;
    this.visits.delete(room);
    this.awayUntilUs.set(room, scheduler.nowUs + randomInt(this.random, 1, awayUsMax));
    report({ type: 'closed', room });
    for (const watch of [subscription, tally]) this.driver.input({ type: 'unwatch', watch });
  }

  /** Leaves after the session's current step, whose remaining outputs must be handled first. */
  private leaveSoon(visit: Visit): void {
    this.options.scheduler.after(0, () => this.visits.get(visit.room) === visit && this.leave(visit));
  }

  private find(watch: number): Visit | undefined {
    return [...this.visits.values()].find(({ subscription, tally }) => watch === subscription || watch === tally);
  }

  private onResult(output: WatchResult): void {
    const { report } = this.options;
    if (output.type === 'live-round') {
      const results = output.results.flatMap((each) => this.take(each));
      return report({ type: 'round', position: output.position, results });
    }
    const visit = output.type === 'released' ? undefined : this.find(output.watch);
    if (visit === undefined) return;
    // The SDK too gives up a subscription that the node is too old for, and later resumes it.
    if (output.type === 'live-unsupported') this.leaveSoon(visit);
    else if (output.type === 'watch-failed') report({ type: 'failed', message: output.failure.message });
    else if (output.type === 'changes') {
      this.through.set(visit.room, output.through);
      report({ type: 'progress', room: visit.room, through: output.through });
      if (output.presence !== undefined) show(visit, output.presence);
    }
  }

  private take({ watch, result }: Extract<WatchResult, { type: 'live-round' }>['results'][number]): RoomResult | [] {
    const visit = this.find(watch);
    if (visit === undefined) return [];
    const { room } = visit;
    const { json, error } = result.ok ? (result.value.rows[0] ?? {}) : {};
    if (watch === visit.tally) {
      const shown = !result.ok ? result.error : typeof error === 'string' ? JSON.parse(error) : Number(json);
      return { type: 'tally', room, shown };
    }
    if (result.ok) {
      this.through.set(room, result.value.position);
      return { type: 'batch', room, items: JSON.parse(String(json)), through: result.value.position };
    }
    if (result.error.code === 'FunctionRejected') {
      // Mostly return at the present, because the message that ended this subscription would end a resumed one too.
      if (randomChance(this.random, 0.8)) this.through.delete(room);
      this.leaveSoon(visit);
    }
    return { type: 'error', room, error: result.error };
  }
}

/** An update with `self` lists the whole room. Any other lists changes, in which an id alone has left. */
function show({ present }: Visit, { body, self }: PresenceUpdate): void {
  const changes: readonly (readonly [string] | readonly [string, string, number])[] = JSON.parse(
    String(decodeUtf8(body, 0, body.length)),
  );
  if (self !== undefined) present.clear();
  for (const change of changes) {
    if (change.length === 1) present.delete(change[0]);
    else present.set(change[0], [change[1], change[2]]);
  }
}
