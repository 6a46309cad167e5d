/**
 * Once an op has done this much work in text indexes, it is reported as one that may outlast the failure timeout. A
 * background slice of an index build and one tenant's batch of expiries stay below this, so that routine work does not
 * keep delaying failure detection.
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
