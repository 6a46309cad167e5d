import { LiveCall, loading } from '../functions/live-call.ts';
import { decodeValue, encodeValue } from '../functions/values.ts';
import { LiveStore, reportUncaught, type Sink } from '../live/live-store.ts';
import type { Snapshot, Source } from './growing-list.ts';
import { type Asked, keyOf } from './query-key.ts';

/** One query or list, shared by its subscribers. */
interface Entry {
  readonly asked: Asked;
  readonly sinks: Set<Sink<Snapshot>>;
  source?: Source;
  /**
   * The latest result from the cluster that is being shown. `shown` is this result with the optimistic updates applied.
   */
  base: Snapshot;
  shown: Snapshot;
  /** The encoded value of a ready `shown`, from before a subscriber could modify it. */
  text?: string | undefined;
  /** Whether updates of all the other entries are held back while this entry's source is loading. */
  isAwaited?: boolean;
}

/** A set of changed results that are shown together, because they all reflect the state at `position`. */
interface Frame {
  readonly results: Map<Entry, Snapshot>;
  readonly position: number;
  /**
   * The number of optimistic updates that were made before the frame arrived. The frame cannot include the mutation of
   * any later update.
   */
  readonly updates: number;
  readonly waiters: (() => void)[];
}

export type Change = readonly [name: string, isOfList: boolean, change: (value: never, input: never) => unknown];

interface Update {
  readonly number: number;
  readonly changes: readonly Change[];
  /** The position at which its mutation has committed, or 0 if it has failed. */
  position?: number;
}

type Open = (asked: Asked, changed: () => void, shown: unknown, mayLag: boolean) => Source;

export const copyOf = <T>(value: T): T => decodeValue(encodeValue(value)) as T;

/**
 * The live results that a client's subscribers see. They advance together in frames, each of which reflects one
 * position and one user, with the optimistic updates applied on top.
 *
 * Live results and the outcomes of mutations arrive on different connections, so a frame may already include a mutation
 * whose outcome is still unknown. The frame then waits for that outcome. If it did not, the mutation would show twice:
 * in the result, and as its optimistic update.
 */
export class ShownResults {
  readonly #entries = new Map<string | Asked, Entry>();
  readonly #open: Open;
  readonly #mayLag: boolean;
  /** The entries whose sources have changed since the last frame. */
  readonly #changed = new Set<Entry>();
  /** The entries that show an optimistic update. */
  readonly #updated = new Set<Entry>();
  #waiters: (() => void)[] = [];
  #frame: Frame | undefined;
  #updates: Update[] = [];
  #updateCount = 0;
  /**
   * The position up to which the node has updated all live queries. It stays infinite with an older node that does not
   * report one, so each optimistic update then ends as soon as its mutation does.
   */
  #position = Infinity;
  /** Counts the changes of what is shown. */
  #version = 0;
  /** Counts the changes of user. */
  #users = 0;
  #isScheduled = false;

  constructor(open: Open, mayLag: boolean) {
    this.#open = open;
    this.#mayLag = mayLag;
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  /**
   * Creates a live query, which shows `preloaded` until its first result. With `isShared`, equal queries use one
   * subscription. Without it, the query starts with its own read, and keeps its last result while it has no
   * subscribers, unless the user changes.
   */
  live(asked: Asked, isShared: boolean, signal?: AbortSignal, preloaded: Snapshot = loading): LiveCall<unknown> {
    const key = isShared ? keyOf(asked) : asked;
    const now = (): number => (isShared ? this.#version : this.#users);
    let leftAt = -1;
    const follow = async (sink: Sink<Snapshot>, stopped: AbortSignal): Promise<void> => {
      const entry: Entry = this.#entries.get(key) ?? { asked, sinks: new Set(), base: preloaded, shown: preloaded };
      this.#entries.set(key, entry);
      if (entry.sinks.size === 0 && (!isShared || !entry.source || entry.base.error)) {
        // Reset the result and start the query. This also makes a new subscriber retry a query that has failed.
        entry.base = preloaded;
        // Use a copy of `loading`. It is not identical to any later snapshot, so even a later `loading` counts as a
        // change and replaces a kept result.
        entry.shown = isShared ? preloaded : { ...loading };
        entry.text = undefined;
        this.#start(entry, preloaded !== loading);
      }
      entry.sinks.add(sink);
      if (isShared) queueMicrotask(sink.ready(entry.shown));
      stopped.addEventListener('abort', () => {
        leftAt = now();
        entry.sinks.delete(sink);
        // Stop the query only after a microtask. React unsubscribes and subscribes again in one step, which must not
        // restart it.
        queueMicrotask(() => {
          if (entry.sinks.size > 0 || this.#entries.get(key) !== entry) return;
          this.#entries.delete(key);
          entry.source?.stop();
          this.#changed.delete(entry);
          this.#schedule();
        });
      });
    };
    return new LiveCall(
      new LiveStore<Snapshot, Snapshot>({
        follow,
        signal,
        loading,
        ready: (snapshot) => snapshot,
        failed: (error, { value }) => ({ status: 'failed', value, error }),
        idle: (last) => (isShared && this.#entries.get(key)?.shown) || (leftAt === now() ? last : loading),
      }),
    );
  }

  loadMore(asked: Asked): void {
    const entry = this.#entries.get(keyOf(asked));
    entry?.source?.loadMore?.();
    this.#schedule(entry);
  }

  onRound(position: number): void {
    this.#position = position;
    this.#schedule();
  }

  /**
   * Starts every query again, with a new token. Their next results are shown together. With `forgets`, they all show
   * `loading` until then.
   */
  restart(isOtherUser: boolean, forgets = isOtherUser): void {
    this.#waiters = (this.#frame?.waiters ?? []).concat(this.#waiters);
    this.#frame = undefined;
    if (isOtherUser) {
      this.#updates = [];
      this.#users += 1;
    }
    for (const entry of this.#entries.values()) {
      if (forgets) entry.base = loading;
      this.#start(entry, true);
    }
    this.#version += 1;
    if (forgets) this.#show(this.#entries.values(), []);
  }

  /** Shows an optimistic update. Returns a function that takes the position of its mutation, or 0 for a failure. */
  update(changes: readonly Change[]): (position: number) => void {
    const update: Update = { number: this.#updateCount++, changes };
    this.#updates.push(update);
    this.#show([], [update]);
    return (position) => {
      update.position = position;
      this.#schedule();
    };
  }

  /** Calls `done` once all results that have arrived so far are shown. */
  whenShown(done: () => void): void {
    this.#waiters.push(done);
    this.#schedule();
  }

  #start(entry: Entry, isAwaited: boolean): void {
    const { source, asked, base } = entry;
    entry.isAwaited = isAwaited;
    entry.source = this.#open(asked, () => this.#schedule(entry), base.value, this.#mayLag);
    source?.stop();
    if (isAwaited) this.#schedule(entry);
  }

  #schedule(changed?: Entry): void {
    if (changed) this.#changed.add(changed);
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      this.#advance();
    });
  }

  /**
   * Shows the next frame, unless it must wait for the outcome of a mutation. A waiting frame is not replaced by later
   * ones, or a stream of mutations could hold back all results.
   */
  #advance(): void {
    const hasWaited = this.#frame !== undefined;
    let frame = (this.#frame ??= this.#capture());
    const before = this.#updates;
    if (frame && frame.updates > (before.find(({ position }) => position === undefined)?.number ?? Infinity))
      frame = undefined;
    else this.#frame = undefined;
    const reached = this.isEmpty ? Infinity : (frame?.position ?? 0);
    this.#updates = before.filter(({ position }) => position === undefined || position > reached);
    const results = frame?.results ?? new Map<Entry, Snapshot>();
    for (const [entry, result] of results) entry.base = result;
    if (results.size > 0 || this.#updates.length < before.length)
      this.#show([...results.keys(), ...this.#updated], this.#updates);
    for (const done of frame?.waiters ?? []) done();
    if (frame && hasWaited) this.#schedule();
  }

  #capture(): Frame | undefined {
    const results = new Map([...this.#changed].map((entry) => [entry, entry.source?.read() ?? loading]));
    for (const [entry, result] of results) if (result === loading && entry.isAwaited) return undefined;
    for (const [entry, result] of results) {
      // Once a list is ready, later frames wait for it, so that it keeps its rows instead of showing `loading` while it
      // replaces pages.
      entry.isAwaited = entry.asked[2] !== undefined && result.status === 'ready';
      if (!entry.source?.isIncomplete?.()) this.#changed.delete(entry);
    }
    const updates = results.size > 0 ? this.#updateCount : 0;
    return { results, position: this.#position, updates, waiters: this.#waiters.splice(0) };
  }

  /**
   * Removes the optimistic updates from the entries in `reset`, applies `updates`, and notifies the subscribers. Every
   * snapshot changes before any listener runs.
   */
  #show(reset: Iterable<Entry>, updates: readonly Update[]): void {
    const next = new Map<Entry, Snapshot>();
    for (const entry of reset) {
      next.set(entry, entry.base);
      this.#updated.delete(entry);
    }
    if (updates.length > 0) this.#apply(updates, next);
    const notifications = [...next].flatMap(([entry, snapshot]) => {
      if (entry.shown === snapshot) return [];
      const text = snapshot.status === 'ready' ? encodeValue(snapshot.value) : undefined;
      if (text !== undefined && text === entry.text) return [];
      entry.text = text;
      entry.shown = snapshot;
      this.#version += 1;
      return [...entry.sinks].map((sink) => sink.ready(snapshot));
    });
    for (const notify of notifications) notify();
  }

  #apply(updates: readonly Update[], next: Map<Entry, Snapshot>): void {
    const changes = updates.flatMap((update) => update.changes);
    const names = new Set(changes.map(([name]) => name));
    for (const entry of this.#entries.values()) {
      const [name, input = {}, pageSize] = entry.asked;
      const snapshot = next.get(entry) ?? entry.shown;
      if (snapshot.status !== 'ready' || !names.has(name)) continue;
      try {
        let value = copyOf(snapshot.value);
        for (const [of, isOfList, change] of changes)
          if (of === name && isOfList === (pageSize !== undefined)) value = change(value as never, input as never);
        // Copying also validates the optimistic value: it throws for one that no query could return.
        next.set(entry, { ...snapshot, value: copyOf(value) });
      } catch (error) {
        reportUncaught(error);
      }
      this.#updated.add(entry);
    }
  }
}
