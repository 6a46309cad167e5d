import { SegmentUnavailable } from '@kimberlite/base';
import type { ChangeFeed, ChangePlace, Working } from '@kimberlite/wire';
import { Sweep } from './sweep.ts';
import { comparePlaces, type Watch, type WatchOutlet } from './watch.ts';

/**
 * A watch may always join a sweep (a scan of changes that many watches share) that is at most this many positions
 * behind it.
 */
const nearPositions = 1_024;
/** Work to move a watch into a sweep, and to start a sweep's read. */
const joinWork = 8;
const readWork = 4;

export interface TopicWatchesOptions<State> {
  readonly feed: ChangeFeed<State>;
  readonly outlet: WatchOutlet<State>;
  readonly position: (state: State) => number;
  /** The time of all reads from the disk so far. It counts as work. */
  readonly readUs: () => number;
}

/**
 * The watches of one topic, which for tables is a tenant. Those that are current share one sweep. Those that catch up
 * share others, which merge into it when they arrive, so thousands of reconnecting watches read their backlog only a
 * few times.
 */
export class TopicWatches<State> {
  private readonly options: TopicWatchesOptions<State>;
  private readonly sweeps = new Set<Sweep<State>>();
  /** The sweeps that may have changes to read, in round-robin order. */
  private readonly awake = new Set<Sweep<State>>();
  private joining: Watch<State>[] = [];
  /** The watches that the current round has taken from `joining` and is assigning to sweeps. */
  private placing: Watch<State>[] = [];
  /** The sweep that last reached the end of the topic. */
  private head: Sweep<State> | null = null;
  private hasChanges = false;
  /**
   * The round in progress. Only one runs at a time, so no sweep moves while watches join it or leave it for another.
   */
  private running: Working<void> | null = null;

  constructor(options: TopicWatchesOptions<State>) {
    this.options = options;
  }

  get isBusy(): boolean {
    return this.running !== null || this.hasChanges || this.awake.size > 0 || this.joining.length > 0;
  }

  get isEmpty(): boolean {
    return this.sweeps.size === 0 && !this.isBusy;
  }

  isSweptThrough(position: number): boolean {
    if (this.joining.length > 0 || this.placing.length > 0) return false;
    for (const { place } of this.sweeps) if (place.through < position) return false;
    return true;
  }

  add(watch: Watch<State>): void {
    watch.status = 'joining';
    this.joining.push(watch);
  }

  /** Notes that the topic may have new changes. */
  wake(): void {
    this.hasChanges = true;
  }

  /**
   * Works until it is idle or has done about `workMax`, and returns the work. Null: it must wait for a lost segment.
   */
  work(state: State, workMax: number): number | null {
    const { readUs } = this.options;
    const beforeUs = readUs();
    let work = 0;
    try {
      while (work + readUs() - beforeUs < workMax && this.isBusy) {
        this.running ??= this.round(state);
        const step = this.running.next();
        if (step.done === true) this.running = null;
        else work += step.value;
      }
    } catch (error) {
      if (!(error instanceof SegmentUnavailable)) throw error;
      this.abandonRound();
      return null;
    }
    return work + readUs() - beforeUs;
  }

  /**
   * Discards the running round, so that it starts again. Each watch remembers how far it has come, so no change is sent
   * twice.
   */
  private abandonRound(): void {
    this.running = null;
    this.hasChanges = true;
    this.joining = [...this.placing.filter(({ status }) => status === 'joining'), ...this.joining];
    this.placing = [];
  }

  /** Places the joining watches, and advances one sweep by one slice. */
  private *round(state: State): Working<void> {
    const { hasChanges } = this;
    // Clear the flag now. Changes that arrive while this generator is suspended are not in `state`, so they must set it
    // again for the next round.
    this.hasChanges = false;
    if (hasChanges) for (const sweep of this.sweeps) this.awake.add(sweep);
    yield hasChanges ? this.sweeps.size / 16 : 0;
    this.placing = this.joining.sort((a, b) => comparePlaces(a.place, b.place));
    this.joining = [];
    for (const watch of this.placing) if (watch.status === 'joining') yield this.join(state, watch);
    this.placing = [];
    const [sweep] = this.awake;
    if (sweep === undefined) return;
    this.awake.delete(sweep);
    yield readWork;
    const outcome = sweep.watches.size === 0 ? null : yield* sweep.advance(state);
    if (outcome === 'more') this.awake.add(sweep);
    if (outcome === 'end') yield* this.arrive(sweep);
    if (outcome === 'lost') yield* this.dissolve(sweep);
    if (sweep.watches.size === 0) this.remove(sweep);
  }

  /**
   * Puts a watch into a nearby sweep or a new one, unless its place is no longer in the history. Returns the units of
   * work done.
   */
  private join(state: State, watch: Watch<State>): number {
    const { feed, outlet, position } = this.options;
    const place = watch.reader.resume(state, watch.place);
    if ('type' in place) {
      if (watch.call === null) outlet.lose(watch, place);
      else outlet.rerun(watch);
      return joinWork;
    }
    watch.place = place;
    // Do not check the filter if the watcher is ahead of this replica, whose schema may be older than the one the
    // watcher knows.
    const message = place.through > position(state) ? null : watch.reader.misfit(state);
    watch.misfit = message === null ? null : { position: position(state), message };
    const sweep = this.sweepFor(place, position(state)) ?? new Sweep(place, feed.routing(watch.reader), outlet);
    sweep.add(watch, watch.call === null);
    this.sweeps.add(sweep);
    this.awake.add(sweep);
    return joinWork + this.sweeps.size / 16;
  }

  /**
   * The nearest sweep that has not passed `place`, unless waiting for it would more than double the watch's backlog. A
   * place that this replica has not reached cannot be validated yet, so only a sweep at that very place will do.
   */
  private sweepFor(place: ChangePlace, end: number): Sweep<State> | undefined {
    const distanceMax = place.through > end ? 0 : Math.max(nearPositions, end - place.through);
    let nearest: Sweep<State> | undefined;
    for (const sweep of this.sweeps) {
      if (comparePlaces(sweep.place, place) > 0 || place.through - sweep.place.through > distanceMax) continue;
      if (nearest === undefined || comparePlaces(sweep.place, nearest.place) > 0) nearest = sweep;
    }
    return nearest;
  }

  /** Merges a sweep that has reached the end with the previous one that did, if they are at the same place. */
  private *arrive(sweep: Sweep<State>): Working<void> {
    const { head } = this;
    this.head = sweep;
    if (head === null || head === sweep || comparePlaces(head.place, sweep.place) !== 0) return;
    const [small, large] = head.watches.size < sweep.watches.size ? [head, sweep] : [sweep, head];
    this.head = large;
    if (this.awake.has(small)) this.awake.add(large);
    for (const watch of small.watches) {
      const needsReport = small.needsReport(watch);
      small.delete(watch);
      large.add(watch, needsReport);
      yield joinWork;
    }
    this.remove(small);
  }

  /**
   * Empties a sweep and has its watches join again. Joining checks whether each watch's place is still in the history.
   */
  private *dissolve(sweep: Sweep<State>): Working<void> {
    for (const watch of sweep.watches) {
      sweep.delete(watch);
      this.add(watch);
      yield joinWork;
    }
  }

  private remove(sweep: Sweep<State>): void {
    this.sweeps.delete(sweep);
    this.awake.delete(sweep);
    if (this.head === sweep) this.head = null;
  }
}
