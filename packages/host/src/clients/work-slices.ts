/**
 * Work that comes all at once, a few pieces in each turn of the event loop: timers and sockets go in between. A disk may
 * give many things back together that take milliseconds each, and after a failover a thousand clients come together.
 */
export class FewATurn {
  private readonly defer: (turn: () => void) => void;
  private readonly pieces: number;
  private waiting: (() => void)[] = [];

  /** `defer`: runs a turn once the sockets have been read. */
  constructor(defer: (turn: () => void) => void, pieces: number) {
    this.defer = defer;
    this.pieces = pieces;
  }

  /** Runs `piece` in a later turn, behind what was added before. */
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
