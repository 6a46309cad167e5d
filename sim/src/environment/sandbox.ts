import { type RandomState, randomChance, randomPick } from '@kimberlite/base';
import { type Sandbox, startMsMax } from '@kimberlite/functions/runtime';

/** How often a simulated sandbox disturbs the handlers. */
export interface SandboxFaults {
  /** The chance that, when the sandbox's clock is read, it jumps far enough to exceed one of an op's time limits. */
  readonly slowRate: number;
  /** The chance of a termination at each reading of the clock and each `mayTerminate`. */
  readonly terminationRate: number;
  /** Whether the faults have stopped. From then on no handler is terminated, so that every retry succeeds. */
  readonly isCalm?: () => boolean;
}

const slowMs = Object.values(startMsMax);
const termination = new Error('the simulated sandbox has terminated the run');

/** A sandbox whose clock and terminations depend only on the seed. */
export class SimSandbox implements Sandbox {
  private readonly random: RandomState;
  private readonly faults: SandboxFaults;
  private elapsedMs = 0;
  private phase: 'idle' | 'running' | 'terminated' = 'idle';

  constructor(random: RandomState, faults: SandboxFaults) {
    this.random = random;
    this.faults = faults;
  }

  readonly nowMs = (): number => {
    this.mayTerminate();
    if (randomChance(this.random, this.faults.slowRate)) this.elapsedMs += randomPick(this.random, slowMs);
    return this.elapsedMs;
  };

  /**
   * Randomly terminates the running handler by throwing, and from then on throws on every call. The function runner
   * catches the first throw, but its next reading of the clock throws again, which ends the run.
   */
  mayTerminate(): void {
    const { terminationRate, isCalm } = this.faults;
    if (this.phase === 'running' && isCalm?.() !== true && randomChance(this.random, terminationRate))
      this.phase = 'terminated';
    if (this.phase === 'terminated') throw termination;
  }

  run(work: () => void): ReturnType<Sandbox['run']> {
    this.phase = 'running';
    try {
      work();
      return 'done';
    } catch (error) {
      if (error !== termination) throw error;
      return randomPick(this.random, ['timed-out', 'stalled'] as const);
    } finally {
      this.phase = 'idle';
    }
  }
}
