// A node has a limited number of slots for actions and routes, and a run can hold one for a long time. So a caller may
// take only its `Share` of them, and waiting tenants and callers take turns.
//
// For example, a lone caller that asks for 2,000 runs gets 1,024 of the default 2,048 slots. Another caller's run still
// begins at once.

import { type Account, FairQueue, type Share } from '@kimberlite/base/internal';

const newcomer = Symbol('a caller that holds nothing');

/** One caller's runs by their kind, each with its number of arrival. */
type Kinds<Run> = Map<unknown, Map<Run, number>>;

/** The runs that wait for a slot, in order for each caller. */
export class WaitingRuns<Run extends { readonly account: Account }> {
  size = 0;
  private readonly queue = new FairQueue((): Kinds<Run> => new Map());
  private readonly kindOf: (run: Run) => unknown;
  private arrivals = 0;

  /** A caller's runs of one kind are admitted alike, so `take` tests only the first of each. */
  constructor(kindOf: (run: Run) => unknown = () => null) {
    this.kindOf = kindOf;
  }

  add(run: Run): void {
    const kinds = this.queue.open(run.account).work;
    const kind = this.kindOf(run);
    kinds.set(kind, (kinds.get(kind) ?? new Map()).set(run, this.arrivals++));
    this.size += 1;
  }

  delete(run: Run): void {
    const lane = this.queue.get(run.account);
    const kind = this.kindOf(run);
    const runs = lane?.work.get(kind);
    if (lane === undefined || runs?.delete(run) !== true) return;
    this.size -= 1;
    if (runs.size === 0) lane.work.delete(kind);
    if (lane.work.size === 0) this.queue.close(lane);
  }

  /** Removes the next run that `admits` accepts and whose account may take a slot. */
  take(slots: Share, admits: (run: Run) => boolean = () => true): Run | undefined {
    const isFull = (tenant: unknown): boolean => slots.available({ tenant, caller: newcomer }) === 0;
    const firstOf = (kinds: Kinds<Run>): Run | undefined => {
      let first: readonly [Run, number] | undefined;
      for (const [head] of kinds.values())
        if (head !== undefined && head[1] < (first?.[1] ?? Infinity) && admits(head[0])) first = head;
      return first?.[0];
    };
    if (slots.free <= 0) return undefined;
    const lane = this.queue.find(
      ({ account, work }) => slots.available(account) > 0 && firstOf(work) !== undefined,
      isFull,
    );
    const run = lane && firstOf(lane.work);
    if (lane === undefined || run === undefined) return undefined;
    this.queue.endTurn(lane);
    this.delete(run);
    return run;
  }
}
