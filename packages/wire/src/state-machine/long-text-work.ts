/**
 * The work in text indexes after which an op may go on for longer than the failure timeout. It is above that of a
 * build's background slice and of a tenant's turn of expiries, so that those do not keep delaying failure detection.
 */
const announcedWorkMin = 32_768;

/**
 * Reports an op once it has done much work in text indexes. A small command can cause that, so its size gives no
 * warning.
 */
export class LongTextWork {
  private readonly mayPause: () => void;
  private op = 0;
  private work = 0;

  constructor(mayPause: () => void) {
    this.mayPause = mayPause;
  }

  add(op: number, work: number): void {
    this.work = op === this.op ? this.work + work : work;
    this.op = op;
    if (this.work < announcedWorkMin) return;
    this.work = 0;
    this.mayPause();
  }
}
