import type { Outcome } from '@kimberlite/kernel';
import { firstVersion } from '@kimberlite/vsr';
import { attemptsMax, jobTable } from '../workloads/jobs.ts';
import type { Checker, Fail } from './checker.ts';
import { textOf } from './idempotency.ts';
import type { Ledger } from './ledger.ts';

interface Job {
  readonly id: number;
  readonly created: number;
  readonly worker: string | null;
  readonly attempts: number;
}

/** The fields of the workload's job commands. */
interface JobCommand {
  readonly type?: string;
  readonly table?: string;
  readonly idempotencyId?: string;
  readonly commands?: readonly JobCommand[];
  readonly rows?: readonly unknown[];
  readonly key?: { readonly id: number };
  readonly where?: { readonly worker?: string | null };
  readonly set?: { readonly worker: string };
  readonly limit?: number;
}

/** A result, or the code of a rejection. */
type Expected = object | string;

/** The queue as a plain list in the order of its ids. */
class Queue {
  private exists = false;
  private jobs: readonly Job[] = [];
  private lastId = 0;

  apply(command: JobCommand, timestamp: number): Expected {
    const { type, commands = [], rows = [] } = command;
    if (type === 'Transaction') return this.applyAll(commands, timestamp);
    if (type === 'Insert') return { row: this.insert(timestamp) };
    if (type === 'InsertMany') return { count: rows.length, rows: rows.map(() => this.insert(timestamp)) };
    if (type === 'Increment') return this.increment(command);
    if (type !== 'CreateTable') return this.changeMatches(command);
    const skipped = this.exists;
    this.exists = true;
    return { skipped };
  }

  private applyAll(commands: readonly JobCommand[], timestamp: number): Expected {
    const { jobs, lastId } = this;
    const results = commands.map((command) => this.apply(command, timestamp));
    const rejection = results.find((result) => typeof result === 'string');
    if (rejection === undefined) return { results };
    this.jobs = jobs;
    this.lastId = lastId;
    return rejection;
  }

  private insert(created: number): Job {
    const job = { id: ++this.lastId, created, worker: null, attempts: 0 };
    this.jobs = [...this.jobs, job];
    return job;
  }

  private attempt(job: Job, worker: string | null): Job {
    const changed = { ...job, worker, attempts: job.attempts + 1 };
    this.jobs = this.jobs.map((each) => (each === job ? changed : each));
    return changed;
  }

  private increment({ key }: JobCommand): Expected {
    const job = this.jobs.find(({ id }) => id === key?.id);
    if (job === undefined) return 'RowNotFound';
    return job.attempts < attemptsMax ? { row: this.attempt(job, job.worker) } : 'PreconditionFailed';
  }

  private changeMatches({ where, set, limit }: JobCommand): Expected {
    const matches = this.jobs.filter(({ worker }) => worker === where?.worker);
    const taken = matches.slice(0, limit);
    if (set === undefined) this.jobs = this.jobs.filter((job) => !taken.includes(job));
    const rows = set === undefined ? taken : taken.map((job) => this.attempt(job, set.worker));
    return { count: rows.length, more: matches.length > rows.length, rows };
  }
}

const verdictOf = (outcome: Outcome | undefined): unknown =>
  outcome?.ok === false ? outcome.error.code : outcome?.result;

/**
 * Every command about jobs has the outcome that a plain model gives it: ids rise and are not reused, a job is claimed
 * once, and returned rows are the written ones. Protocol version 1 rejects them all.
 */
export function jobs(ledger: Pick<Ledger, 'onEntry'>, fail: Fail): Checker {
  const queue = new Queue();
  const remembered = new Map<string | undefined, Expected>();
  ledger.onEntry(({ commands, outcomes, position, request: { timestamp, version = firstVersion } }) => {
    commands.forEach((logged, index) => {
      const command: JobCommand = logged ?? {};
      const { table, commands: parts, idempotencyId } = command;
      if ((table ?? parts?.[0]?.table) !== jobTable) return;
      const expected =
        version === firstVersion
          ? 'InvalidCommand'
          : (remembered.get(idempotencyId) ?? queue.apply(command, timestamp));
      if (idempotencyId !== undefined) remembered.set(idempotencyId, expected);
      const [is, should] = [textOf(verdictOf(outcomes[index])), textOf(expected)];
      if (is !== should)
        fail('jobs', `${command.type} at position ${position + index} gives ${is}; expected ${should}`);
    });
  });
  return { name: 'jobs' };
}
