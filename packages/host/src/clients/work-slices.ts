/**
 * Spreads a burst of tasks over event-loop iterations, so that timers and sockets run in between. Bursts come from disk
 * reads, and from clients reconnecting after a failover.
 */
export class FewATurn {
  private readonly defer: (turn: () => void) => void;
  private readonly pieces: number;
  private waiting: (() => void)[] = [];

  /** `defer` schedules a callback after sockets have been read. `pieces` is the number of tasks per iteration. */
  constructor(defer: (turn: () => void) => void, pieces: number) {
    this.defer = defer;
    this.pieces = pieces;
  }

  /** Queues a task for a later iteration. Tasks run in order. */
  add(piece: () => void): void {
    this.waiting.push(piece);
    if (this.waiting.length === 1) this.defer(() => this.turn());
  }

  private turn(): void {
    const now = this.waiting.slice(0, this.pieces);
    for (const piece of now) piece();
    this.waiting = this.waiting.slice(now.length);
    if (this.waiting.length > 0) this.defer(() => this.turn());
  }
}
