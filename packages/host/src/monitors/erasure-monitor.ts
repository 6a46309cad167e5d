import { backoffMs } from '@kimberlite/base';
import type { Log } from '@kimberlite/log';
import type { Replica } from '@kimberlite/vsr';
import type { Ports } from '../context/ports.ts';

/**
 * The pause between attempts at an erasure doubles within these bounds. Most attempts fail only until a pending write
 * ends, but a few must wait for a repair.
 */
const retryMsMin = 10;
const retryMsMax = 5000;

/**
 * Completes an erasure of deleted data. Once the replica no longer needs the old ops and checkpoints, it has the log
 * remove them from its files, and logs when that is done.
 */
export class ErasureMonitor {
  private readonly ports: Pick<Ports, 'journal'>;
  private erasedOp = 0;
  private isBusy = false;
  private failures = 0;
  private dueUs = 0;

  constructor(ports: Pick<Ports, 'journal'>) {
    this.ports = ports;
  }

  /** Call it after the effects of a step were executed. */
  check<State>(replica: Replica<State>, log: Log): void {
    const { erasable } = replica.checkpointing;
    if (erasable.op <= this.erasedOp || this.isBusy || replica.now < this.dueUs) return;
    this.isBusy = true;
    log.erase(erasable, (isErased) => {
      this.isBusy = false;
      this.failures = isErased ? 0 : this.failures + 1;
      this.dueUs = replica.now + 1000 * backoffMs(retryMsMin, this.failures, { maxMs: retryMsMax });
      if (!isErased) return;
      this.erasedOp = erasable.op;
      this.ports.journal.write('info', 'erasure complete', { op: erasable.op });
    });
  }
}
