// A voter that has missed prepares requests start_view. From then on it stores each new prepare, while it fetches the
// gap below them. The gap does not grow, so the voter closes it at any speed, and slower writes are not needed for that.
// Its lag says nothing meanwhile, because it can apply none of the new ops that it already has.
//
// For example, a link carries 1.2 times the writes. After 30 seconds away, the voter fetches the gap at a fifth of the
// write rate. Its lag grows for 150 seconds, and then vanishes as it applies the rest from its own disk.
//
// A congested link loses further prepares, and each loss causes another request. The gaps still close as long as the
// voter stores more ops, old and new together, than the primary prepares.
//
// A slow voter may also lose a prepare now and then. It fetches that at once, so such a gap does not explain its lag.

/** Requests for start_view belong to one run if they are less than this far apart. A run is judged at this interval. */
const periodUs = 15_000_000;

/** A gap explains a voter's lag only if it is at least this share of it. */
const lagShareMin = 1 / 10;

interface Run {
  /** The time and the primary's head at the latest request. */
  atUs: number;
  head: number;
  /** The same at the start of this period, and the voter's acks since. */
  period: { readonly atUs: number; readonly head: number; acks: number };
  /** Whether the voter missed at least as many ops in the last period as it fetched. */
  isLosing: boolean;
}

/** What a primary knows of the gaps in its voters' logs. */
export class LogGaps {
  private readonly runs = new Map<number, Run>();
  /** The highest op that each voter has acknowledged. */
  private readonly acked = new Map<number, number>();
  private readonly firstHead: number;

  /** Any voter may have a gap below `firstHead`, the head with which this primary began to serve. */
  constructor(firstHead: number) {
    this.firstHead = firstHead;
  }

  /** `applied` is the op that the voter last reported as applied. */
  noteStartViewRequest(voter: number, head: number, applied: number, atUs: number): void {
    const run = this.runs.get(voter);
    const period = { atUs, head, acks: 0 };
    if (run === undefined || atUs - run.atUs >= periodUs) {
      const missed = head - (this.acked.get(voter) ?? 0);
      if (missed >= lagShareMin * (head - applied))
        return void this.runs.set(voter, { atUs, head, period, isLosing: false });
      if (run === undefined || applied >= run.head) return;
    } else run.head = head;
    run.atUs = atUs;
    if (atUs - run.period.atUs < periodUs) return;
    run.isLosing = run.period.acks <= head - run.period.head;
    run.period = period;
  }

  /** A voter acknowledges every op that it stores, also one that has long been committed. */
  noteAck(voter: number, op: number): void {
    this.acked.set(voter, Math.max(op, this.acked.get(voter) ?? 0));
    const run = this.runs.get(voter);
    if (run !== undefined) run.period.acks += 1;
  }

  /** Whether a voter that has applied this op is still fetching gaps, and will close them without help. */
  isClosing(voter: number, applied: number): boolean {
    const run = this.runs.get(voter);
    return run === undefined ? applied < this.firstHead : applied < run.head && !run.isLosing;
  }
}
