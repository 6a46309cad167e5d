import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import type { Query } from '@kimberlite/kernel';
import { digestText } from '../trace.ts';

// A program is a list of reads and writes on a few contended rows. It runs as a mutation, a query function, a timer's
// mutation or a client's transaction, and the `serializability` checker runs it again on a model.

/**
 * The workload has two tenants, so that one tenant's calls run while the other's ops are in flight. Their ids are above
 * those of the tenants that a run creates and erases.
 */
export const programTenants: readonly number[] = [100_001, 100_002];
export const itemTable = 'items';
/** Timers and clients' transactions have no result in the log, so they write their `Trace` to this table. */
export const traceTable = 'traces';

export const programInbox = 'programs';

export type Item = { readonly id: number; readonly shelf: number; readonly value: number };

export type ReadStep =
  | { readonly type: 'get'; readonly id: number }
  | { readonly type: 'shelf'; readonly shelf: number; readonly limit: number }
  | { readonly type: 'range'; readonly from: number; readonly to: number }
  | { readonly type: 'count'; readonly shelf: number };

/** In a mutation, `add` also reads the new value and `clear` the number of deleted rows. */
export type WriteStep =
  | { readonly type: 'put' | 'insert'; readonly id: number; readonly shelf: number }
  | { readonly type: 'add' | 'remove'; readonly id: number }
  | { readonly type: 'clear'; readonly shelf: number };

export interface ScheduleStep {
  readonly type: 'schedule';
  readonly timer: string;
  /** A cron timer is due at each full second. */
  readonly timing: 'once' | 'interval' | 'cron';
  readonly ms: number;
  readonly program: Program;
}

export type Step =
  | ReadStep
  | WriteStep
  | ScheduleStep
  | { readonly type: 'cancel'; readonly timer: string }
  /** Sends a message that contains the value that a write at this point would store (see `valueToWrite`). */
  | { readonly type: 'send' }
  /** These reject the call, or throw, if it has read an odd number of rows. */
  | { readonly type: 'reject-if-odd' }
  | { readonly type: 'throw-if-odd' };

export interface Program {
  readonly id: number;
  readonly steps: readonly Step[];
}

/** One run of a program. */
export interface Trace {
  readonly program: Program;
  /**
   * A random number that is drawn for each run. Every value that the run writes depends on it, which tells two runs
   * apart.
   */
  readonly salt: number;
  /** The rows that each read has found, as lists of numbers. */
  readonly seen: readonly (readonly (readonly number[])[])[];
  readonly timer?: string;
}

export const traceRow = (trace: Trace): { id: number; trace: string } => ({ id: 1, trace: JSON.stringify(trace) });

/** A repeating timer cancels itself in its first run after this time, so that the cluster becomes idle. */
export const repeatsForMs = 250;

/**
 * The value that a program writes next. It depends on all of the run's earlier reads, so a stale read also produces a
 * wrong write.
 */
export const valueToWrite = ({ salt, seen }: Pick<Trace, 'salt' | 'seen'>): number =>
  digestText(JSON.stringify([salt, seen])) % 1_000_000;

export const isRead = (step: Step): step is ReadStep =>
  step.type === 'get' || step.type === 'shelf' || step.type === 'range' || step.type === 'count';

export function queryOf(step: ReadStep): Omit<Query, 'tenantId' | 'table'> {
  switch (step.type) {
    case 'get':
      return { where: { id: step.id } };
    case 'shelf':
      return { where: { shelf: step.shelf }, orderBy: ['id'], limit: step.limit };
    case 'range':
      return { where: { id: { gte: step.from, lte: step.to } }, orderBy: ['id'] };
    case 'count':
      return { where: { shelf: step.shelf }, aggregates: { count: 'count' } };
  }
}

export const numbersOf = (rows: readonly Readonly<Record<string, unknown>>[]): number[][] =>
  rows.map(({ id, shelf, value, count }) => (count === undefined ? [id, shelf, value] : [count]).map(Number));

const idMax = 6;
const shelfMax = 3;
const timerNames = ['a', 'b', 'c'];

/** Draws programs, each with an id of its own. */
export class Programs {
  private readonly random: RandomState;
  private lastId = 0;

  constructor(random: RandomState) {
    this.random = random;
  }

  query(): Program {
    return this.of(this.some(1, 3, () => this.read()));
  }

  /** A program for a client's transaction, in which all reads come before the writes. */
  transaction(): Program {
    return this.of([...this.some(1, 3, () => this.read()), ...this.some(0, 2, () => this.write())]);
  }

  mutation(): Program {
    const { random } = this;
    const steps: Step[] = this.some(1, 5, () => (randomChance(random, 0.5) ? this.read() : this.write()));
    if (randomChance(random, 0.25)) steps.push(this.schedule());
    if (randomChance(random, 0.05)) steps.push({ type: 'cancel', timer: randomPick(random, timerNames) });
    if (randomChance(random, 0.25)) steps.push({ type: 'send' });
    if (randomChance(random, 0.3))
      steps.push({ type: randomPick(random, ['reject-if-odd', 'reject-if-odd', 'throw-if-odd']) });
    return this.of(steps);
  }

  /** A row to remove and insert again, and a mutation that reads nothing else. */
  race(): { readonly remove: WriteStep; readonly insert: WriteStep; readonly program: Program } {
    const id = randomInt(this.random, 1, idMax);
    const insert = { type: 'insert', id, shelf: randomInt(this.random, 1, shelfMax) } as const;
    return { remove: { type: 'remove', id }, insert, program: this.of([{ type: 'get', id }, this.safeWrite()]) };
  }

  /** A write that cannot be rejected. */
  private safeWrite(): WriteStep {
    const { random } = this;
    const shelf = randomInt(random, 1, shelfMax);
    return randomChance(random, 0.1)
      ? { type: 'clear', shelf }
      : { type: 'put', id: randomInt(random, 1, idMax), shelf };
  }

  write(): WriteStep {
    const { random } = this;
    if (randomChance(random, 0.6)) return this.safeWrite();
    const id = randomInt(random, 1, idMax);
    const type = randomPick(random, ['insert', 'add', 'add', 'remove'] as const);
    return type === 'insert' ? { type, id, shelf: randomInt(random, 1, shelfMax) } : { type, id };
  }

  private read(): ReadStep {
    const { random } = this;
    const id = randomInt(random, 1, idMax);
    const shelf = randomInt(random, 1, shelfMax);
    return randomPick<ReadStep>(random, [
      { type: 'get', id },
      { type: 'get', id },
      { type: 'shelf', shelf, limit: randomPick(random, [1, 2, idMax]) },
      { type: 'range', from: id, to: id + 2 },
      { type: 'count', shelf },
    ]);
  }

  /**
   * Draws a step that sets a timer. The timer's program cannot be rejected, so each of its runs is visible to the
   * checker.
   */
  private schedule(): ScheduleStep {
    const { random } = this;
    const timing = randomPick(random, ['once', 'once', 'once', 'interval', 'cron'] as const);
    const ms = timing === 'once' ? randomPick(random, [0, 5, 50, 200]) : randomInt(random, 20, 100);
    const program = this.of([this.read(), this.safeWrite(), ...this.some(0, 1, () => this.read())]);
    return { type: 'schedule', timer: randomPick(random, timerNames), timing, ms, program };
  }

  private some<T>(min: number, max: number, draw: () => T): T[] {
    return Array.from({ length: randomInt(this.random, min, max) }, draw);
  }

  private of(steps: readonly Step[]): Program {
    return { id: ++this.lastId, steps };
  }
}
