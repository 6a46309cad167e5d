import { type Account, FairQueue, type Share } from '@kimberlite/base/internal';

const newcomer = Symbol('a caller that holds nothing');

/** The runs that wait for a slot, in order for each caller. */
export class WaitingRuns<Run extends { readonly account: Account }> {
  size = 0;
  private readonly queue = new FairQueue(() => new Set<Run>());

  add(run: Run): void {
    this.queue.open(run.account).work.add(run);
    this.size += 1;
  }

  delete(run: Run): void {
    const lane = this.queue.get(run.account);
    if (lane?.work.delete(run) !== true) return;
    this.size -= 1;
    if (lane.work.size === 0) this.queue.close(lane);
  }

  /** Removes the next run that `admits` accepts and whose account may take a slot. */
  take(slots: Share, admits: (run: Run) => boolean = () => true): Run | undefined {
    const isFull = (tenant: unknown): boolean => slots.available({ tenant, caller: newcomer }) === 0;
    const firstOf = (runs: Iterable<Run> = []): Run | undefined => {
      for (const run of runs) if (admits(run)) return run;
      return undefined;
    };
    if (slots.free <= 0) return undefined;
    const lane = this.queue.find(
      ({ account, work }) => slots.available(account) > 0 && firstOf(work) !== undefined,
      isFull,
    );
    const run = firstOf(lane?.work);
    if (lane === undefined || run === undefined) return undefined;
    this.queue.endTurn(lane);
    this.delete(run);
    return run;
  }
}
