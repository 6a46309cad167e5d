import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import { decodeValue, encodeValue } from '@kimberlite/client/internal';
import type { CommandInput, KernelError, Outcome, Query } from '@kimberlite/kernel';
import type { Fail } from '../checkers/checker.ts';
import type { ClusterClient } from '../clients/cluster-client.ts';
import type { LiveSource } from '../clients/live-client.ts';
import { epochUs } from '../environment/clock.ts';
import { isPassing, submitMutation } from './function-calls.ts';
import { pageOf, type Seen } from './project-functions.ts';
import { drawProjectSchema, drawSchemaChange, projectTenant as tenantId, taskCounts } from './project-schema.ts';
import { type ProjectRead, type ProjectStep, ProjectSteps, type ProjectWrite } from './project-steps.ts';
import { Setup } from './setup.ts';

/** A call as its client made it, and the answer that the client received. */
export type ProjectCall =
  /** Plain writes, or a mutation. */
  | { readonly type: 'command'; readonly steps: readonly ProjectStep[]; readonly outcome: Outcome }
  /** A plain query, or a query function. `position` is the one whose rows it must show. */
  | {
      readonly type: 'query';
      readonly steps: readonly ProjectRead[];
      readonly position: number;
      readonly seen: readonly Seen[];
    };

export interface ProjectCallsOptions {
  readonly random: RandomState;
  readonly answered: (call: ProjectCall) => void;
  readonly fail: Fail;
}

export const liveProjects: LiveSource = {
  tenantId,
  name: 'view',
  draws: (random) => {
    const steps = new ProjectSteps(random);
    return { query: () => steps.query(), reads: () => steps.some(1, 2, () => steps.read()) };
  },
};

const readerSteps = ['query', 'past', 'view'] as const;
const writerSteps = [
  ...Array<'write'>(6).fill('write'),
  ...Array<'branch'>(4).fill('branch'),
  ...Array<'edit'>(5).fill('edit'),
  'transaction',
  'schema',
  ...readerSteps,
] as const;

/** Writes, mutations, queries and schema changes on related tables, for the `relations` checker. */
export class ProjectCalls {
  readonly setup: Setup;
  private readonly options: ProjectCallsOptions;
  private readonly steps: ProjectSteps;
  private readonly positions: number[] = [];
  /** The lowest and the highest position of an acknowledged write. */
  private written: { readonly first: number; readonly last: number } | null = null;

  constructor(options: ProjectCallsOptions) {
    this.options = options;
    this.steps = new ProjectSteps(options.random);
    this.setup = new Setup(drawProjectSchema(options.random), options.random);
  }

  /** The position of the latest acknowledged write, or null before the first. */
  get acknowledged(): number | null {
    return this.written?.last ?? null;
  }

  step(client: ClusterClient, onlyReads: boolean, done: () => void): void {
    const { steps } = this;
    const { random } = this.options;
    if (!this.setup.isDone) return onlyReads ? done() : this.setup.step(client, done);
    const kind = randomPick(random, onlyReads ? readerSteps : writerSteps);
    switch (kind) {
      case 'write':
        return this.write(client, [steps.write()], done);
      case 'branch':
        return this.write(client, steps.branch(), done);
      case 'transaction':
        return this.write(
          client,
          steps.some(2, 3, () => steps.write()),
          done,
        );
      case 'edit':
        return this.edit(client, done);
      case 'schema':
        return client.submit(drawSchemaChange(random), done);
      case 'query':
      case 'past':
        return this.query(client, kind === 'past', done);
      case 'view':
        return this.view(client, done);
    }
  }

  private answered(steps: readonly ProjectStep[], outcome: Outcome): void {
    const { position } = outcome;
    const { first = position, last = position } = this.written ?? {};
    this.positions.push(position);
    this.written = { first: Math.min(first, position), last: Math.max(last, position) };
    this.options.answered({ type: 'command', steps, outcome });
  }

  private write(client: ClusterClient, writes: readonly ProjectWrite[], done: () => void): void {
    const command = writes.length === 1 ? writes[0] : { type: 'Transaction', commands: writes };
    client.submit({ tenantId, ...command } as CommandInput, (end) => {
      if (end.type === 'outcome') this.answered(writes, end.outcome);
      done();
    });
  }

  private edit(client: ClusterClient, done: () => void): void {
    const { random, fail } = this.options;
    const draw = (): ProjectStep => (randomChance(random, 0.5) ? this.steps.read() : this.steps.write());
    const steps = [...(randomChance(random, 0.3) ? this.steps.branch() : []), ...this.steps.some(1, 4, draw)];
    submitMutation(client, { type: 'Invoke', tenantId, name: 'edit', input: encodeValue(steps) }, fail, (end) => {
      if (end.type === 'outcome' && (end.outcome.ok || !isPassing(end.outcome.error)))
        this.answered(steps, end.outcome);
      done();
    });
  }

  private query(client: ClusterClient, isPast: boolean, done: () => void): void {
    const { written, options } = this;
    const query = this.steps.query();
    // Do not query a projection at a past position, because projections keep no history.
    const hasPast = isPast && written !== null && query.table !== taskCounts.projection;
    const at = hasPast ? { position: this.pastPosition(written.first, written.last) } : undefined;
    const asked: Query = { tenantId, ...query, ...(at && { at }) };
    client.ask(asked, (end) => {
      if (end.type === 'failed') this.failed(asked, end.error);
      else {
        const { position } = at ?? end.answer;
        const seen = [pageOf(query, end.answer.rows, end.answer.cursor !== undefined)];
        options.answered({ type: 'query', steps: [{ type: 'query', query }], position, seen });
      }
      done();
    });
  }

  /**
   * Draws a past position. When a tenant moves, its positions jump to the current time in microseconds. After such a
   * jump this picks an acknowledged position, because the skipped numbers are not in the tenant's history.
   */
  private pastPosition(first: number, last: number): number {
    const { random } = this.options;
    return last < epochUs / 2 ? randomInt(random, first, last) : randomPick(random, this.positions);
  }

  private view(client: ClusterClient, done: () => void): void {
    const steps = this.steps.some(1, 3, () => this.steps.read());
    client.ask({ tenantId, name: 'view', input: encodeValue(steps) }, (end) => {
      if (end.type === 'answer') {
        const { position, rows } = end.answer;
        const seen = decodeValue(String(rows[0]?.['json'])) as Seen[];
        this.options.answered({ type: 'query', steps, position, seen });
      } else if (end.error?.code !== 'FunctionRejected') this.failed(steps, end.error);
      done();
    });
  }

  private failed(asked: object, error: KernelError | undefined): void {
    if (error === undefined || isPassing(error)) return;
    this.options.fail('queries', `${JSON.stringify(asked)} fails with ${error.code}: ${error.message}`);
  }
}
