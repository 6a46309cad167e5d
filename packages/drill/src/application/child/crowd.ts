import { setTimeout as sleep } from 'node:timers/promises';
import type { Workload } from '@kimberlite/client/workload';
import { fault, threw, watched } from './faults.ts';
import type { FollowedChannel } from './followed-channel.ts';
import { type FollowedQuery, quietMs } from './followed-query.ts';
import { endsOnlyStep } from './outcomes.ts';
import { RunningUser, type Site } from './user.ts';

/** The users start their steps together at this interval, so that their calls race even under a light load. */
const beatMs = 100;
/** The most users that start at once. It is low because each sign-up computes a password's hash. */
const startingMax = 8;
/**
 * The most live queries that are compared with a fresh call in one interval, which bounds the added load. If more are
 * due, an outdated result is noticed later.
 */
const comparedMax = 32;
/** The most subscriptions that are checked at once. */
const checkedMax = 8;

async function inLanes<T>(items: readonly T[], lanes: number, work: (item: T) => Promise<unknown>): Promise<void> {
  const queue = items.values();
  await Promise.all(
    Array.from({ length: lanes }, async () => {
      for (const item of queue) await work(item);
    }),
  );
}

/** All users of a workload. */
export class Crowd {
  private readonly workload: Workload;
  private readonly site: Site;
  private readonly users: readonly RunningUser[];
  private loops: Promise<void>[] = [];
  private beat: Promise<void> | undefined;
  private comparing: NodeJS.Timeout | undefined;
  private isStopped = false;

  constructor(workload: Workload, site: Site, count: number) {
    this.workload = workload;
    this.site = site;
    this.users = Array.from({ length: count }, (_, index) => new RunningUser(site, index));
  }

  async start(place: string): Promise<void> {
    const [what, { hangMs }] = ["the workload's start", this.site.drill];
    const start = ({ handle, activity }: RunningUser): Promise<unknown> =>
      watched({ what, place, hangMs, activity }, () => this.workload.start?.(handle)).catch((error) =>
        threw(what, error, place),
      );
    await inLanes(this.users.slice(0, 1), 1, start);
    await inLanes(this.users.slice(1), startingMax, start);
  }

  run(): void {
    this.loops = this.users.map((user) => this.repeat(user));
    this.comparing = setInterval(() => this.compareQuiet(), quietMs);
  }

  /**
   * Stops the users once their current steps have finished. An interrupted step could leave data that fails the
   * invariants checked at the end.
   */
  async stop(): Promise<void> {
    const { drill, stepPlace } = this.site;
    const limitMs = 3 * drill.hangMs;
    this.isStopped = true;
    const timer = setTimeout(
      fault,
      limitMs,
      `the workload's step has not ended ${limitMs / 1000} s after the last fault; do one thing in it, and the drill repeats it (${stepPlace})`,
    );
    await Promise.all(this.loops);
    while (this.users.some(({ activity }) => activity.pending > 0)) await sleep(10);
    clearTimeout(timer);
  }

  async checkLiveQueries(): Promise<void> {
    const { now, hangMs } = this.site.drill;
    const deadline = now() + hangMs;
    clearInterval(this.comparing);
    await inLanes(this.queries(), comparedMax, (query) => query.checkEnd(deadline));
  }

  /** Judges what the subscribers have received so far, while the history still has those positions. */
  checkChannels(): Promise<void> {
    return inLanes(this.channels(), checkedMax, (channel) => channel.check());
  }

  /** Waits until the subscribers have caught up with the position that `present` returns. */
  async checkChannelEnds(present: () => Promise<number>): Promise<void> {
    const { now, hangMs } = this.site.drill;
    const channels = this.channels();
    if (channels.length === 0) return;
    const [position, deadline] = [await present(), now() + hangMs];
    await inLanes(channels, checkedMax, (channel) => channel.checkEnd(position, deadline));
  }

  private channels(): FollowedChannel[] {
    return this.users.flatMap(({ channels }) => channels.unjudged());
  }

  private queries(): FollowedQuery[] {
    return this.users.flatMap(({ followed }) => [...followed.values()]);
  }

  private compareQuiet(): void {
    const since = this.site.drill.now() - quietMs;
    const quiet = this.queries().filter(
      ({ seenAt, isComparing, hasAnswered }) => hasAnswered && seenAt <= since && !isComparing,
    );
    for (const query of quiet.sort((a, b) => a.seenAt - b.seenAt).slice(0, comparedMax)) void query.compare();
  }

  private async repeat({ handle, activity }: RunningUser): Promise<void> {
    const part = { what: "the workload's step", place: this.site.stepPlace, hangMs: this.site.drill.hangMs, activity };
    while (!this.isStopped) {
      try {
        await watched(part, () => this.workload.step(handle));
      } catch (error) {
        if (!endsOnlyStep(error)) threw(part.what, error, part.place);
      }
      await (this.beat ??= sleep(beatMs).then(() => (this.beat = undefined)));
    }
  }
}
