import { assert, type RandomState, seedRandom } from '@kimberlite/base';
import { digestText } from '../trace.ts';

/** An event due at a virtual time. A cancelled event stays in the heap until then. */
export interface Scheduled {
  readonly timeUs: number;
  readonly sequence: number;
  run: (() => void) | null;
}

/** The most events that may be pending. Reaching it means that events multiply without bound. */
export const pendingEventsMax = 1_000_000;

const before = (a: Scheduled, b: Scheduled): boolean =>
  a.timeUs < b.timeUs || (a.timeUs === b.timeUs && a.sequence < b.sequence);

/**
 * Virtual time in microseconds, and the queue of pending events. Events due at the same time run in the order in which
 * they were scheduled, so a run depends only on its seed.
 */
export class Scheduler {
  readonly seed: number;
  private heap: Scheduled[] = [];
  private sequence = 0;
  private now = 0;
  private executed = 0;

  constructor(seed: number) {
    this.seed = seed;
  }

  get nowUs(): number {
    return this.now;
  }
  /** Events run so far. */
  get steps(): number {
    return this.executed;
  }
  get pending(): number {
    return this.heap.length;
  }

  /**
   * A separate random stream for each purpose, so that draws from one do not shift another. The name seeds the stream:
   * changing it changes trace hashes.
   */
  random(purpose: string): RandomState {
    return seedRandom(digestText(`${this.seed} ${purpose}`));
  }

  /** Runs `run` after that many microseconds; zero means after everything already due now. */
  after(delayUs: number, run: () => void): Scheduled {
    assert(delayUs >= 0, () => `nothing is scheduled in the past: ${delayUs}`);
    assert(this.heap.length < pendingEventsMax, 'the number of waiting events is bounded');
    const scheduled: Scheduled = { timeUs: this.now + Math.floor(delayUs), sequence: this.sequence++, run };
    this.push(scheduled);
    return scheduled;
  }

  cancel(scheduled: Scheduled): void {
    scheduled.run = null;
  }

  /** Runs the next event due by `limitUs`; false when there is none. */
  step(limitUs = Number.POSITIVE_INFINITY): boolean {
    for (;;) {
      const next = this.heap[0];
      if (next === undefined || next.timeUs > limitUs) return false;
      this.pop();
      const { run } = next;
      if (run === null) continue;
      assert(next.timeUs >= this.now, 'virtual time never goes back');
      this.now = next.timeUs;
      this.executed += 1;
      run();
      return true;
    }
  }

  /** Runs every event due by `timeUs`. Stops early, and returns true, if `stop` holds after an event. */
  runUntil(timeUs: number, stop: () => boolean = () => false): boolean {
    while (this.step(timeUs)) if (stop()) return true;
    if (this.now < timeUs) this.now = timeUs;
    return false;
  }

  private push(item: Scheduled): void {
    const heap = this.heap;
    const { timeUs } = item;
    let at = heap.length;
    heap.push(item);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent] as Scheduled;
      // A new item has the highest sequence, so it comes last among events due at the same time.
      if (above.timeUs <= timeUs) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = item;
  }

  /** Removes the root of the heap and sifts the last item down. */
  private pop(): void {
    const heap = this.heap;
    const last = heap.pop();
    const { length } = heap;
    if (last === undefined || length === 0) return;
    let at = 0;
    for (let child = 1; child < length; child = 2 * at + 1) {
      let below = heap[child] as Scheduled;
      if (child + 1 < length) {
        const right = heap[child + 1] as Scheduled;
        if (before(right, below)) {
          below = right;
          child += 1;
        }
      }
      if (!before(below, last)) break;
      heap[at] = below;
      at = child;
    }
    heap[at] = last;
  }
}

/** Shares the time and events of another scheduler, but has random streams of its own. */
export class JoinedScheduler extends Scheduler {
  private readonly main: Scheduler;

  constructor(main: Scheduler) {
    super(digestText(`${main.seed} joined`));
    this.main = main;
  }

  override get nowUs(): number {
    return this.main.nowUs;
  }
  override get steps(): number {
    return this.main.steps;
  }
  override get pending(): number {
    return this.main.pending;
  }
  override after(delayUs: number, run: () => void): Scheduled {
    return this.main.after(delayUs, run);
  }
  override step(limitUs?: number): boolean {
    return this.main.step(limitUs);
  }
  override runUntil(timeUs: number, stop?: () => boolean): boolean {
    return this.main.runUntil(timeUs, stop);
  }
}
