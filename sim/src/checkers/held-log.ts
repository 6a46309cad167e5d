import type { PrepareHeader } from '@kimberlite/base';
import type { Checker, Fail } from './checker.ts';

/**
 * Checks that the ops that an archiver receives form one hash chain. A replica may report an op as unavailable only if
 * `excuse` has allowed it to lack that op.
 */
export class HeldLog {
  readonly checker: Checker;
  private readonly fail: Fail;
  /** For each replica, the highest op that it is allowed to lack. */
  private readonly excusedTo: number[] = [];
  private highestOp = 0;

  constructor(fail: Fail) {
    this.fail = fail;
    this.checker = {
      name: 'log-trim',
      recorded: (_replica, { op }) => void (this.highestOp = Math.max(this.highestOp, op)),
      marked: (replica, name) => void (name === 'checkpoint-installed' && this.excuse(replica)),
    };
  }

  /** Allows the replica to lack any op that has been prepared so far. */
  excuse(replica: number): void {
    this.excusedTo[replica] = this.highestOp;
  }

  received(replica: number, last: Pick<PrepareHeader, 'op' | 'id'>, next: PrepareHeader): void {
    if (next.op === last.op + 1 && next.parent === last.id) return;
    this.fail('log-trim', `op ${next.op} of replica ${replica} does not continue op ${last.op} of the archiver`);
  }

  refused(replica: number, op: number): void {
    if (op <= (this.excusedTo[replica] ?? 0)) return;
    this.fail('log-trim', `replica ${replica} has not held op ${op} for the archiver`);
  }
}
