import { setTimeout as sleep } from 'node:timers/promises';

/** The pause between two iterations of each loop. It keeps the load low enough for a small machine. */
const pauseMs = 5;

/** Loops that run concurrently from `start` to `stop`. Errors are ignored: each iteration records its own result. */
export class Lanes {
  private running = false;
  private loops: Promise<void>[] = [];

  start(turns: readonly (() => Promise<void>)[]): void {
    this.running = true;
    this.loops = turns.map((turn) => this.run(turn));
  }

  /** Resolves when the iterations in progress have ended. */
  async stop(): Promise<void> {
    this.running = false;
    await Promise.all(this.loops);
  }

  private async run(turn: () => Promise<void>): Promise<void> {
    while (this.running) {
      await turn().catch(() => {});
      await sleep(pauseMs);
    }
  }
}
