import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import { encodeValue } from '@kimberlite/client/internal';
import type { CommandInput } from '@kimberlite/kernel';
import type { Fail } from '../checkers/checker.ts';
import type { ClusterClient, CommandEnd } from '../clients/cluster-client.ts';
import type { LiveSource } from '../clients/live-client.ts';
import { submitMutation } from './function-calls.ts';
import type { ProjectQuery } from './project-steps.ts';
import { Setup } from './setup.ts';
import { type TicketStep, ticketTable as table } from './ticket-functions.ts';

// A workload on one table with generated ids and uuids. Its schema changes alter query results, unlike those in
// `project-schema.ts`.

export const ticketTenant = 100_007;
/** Counts the tickets of each owner, or of one. */
export const ticketCounts = 'ticket_counts';

const ownerMax = 3;
const target = { tenantId: ticketTenant, table } as const;

/** Creates the table. The command is rejected until protocol version 3 is in force. */
const createTable: CommandInput = {
  type: 'CreateTable',
  ...target,
  columns: { id: { type: 'int', generated: 'id' }, ref: { type: 'uuid', generated: 'uuid' }, owner: 'int' },
  primaryKey: ['id'],
};

function drawQuery(random: RandomState): ProjectQuery {
  const where = { owner: randomInt(random, 1, ownerMax) };
  return randomPick<ProjectQuery>(random, [
    { table },
    { table, where },
    { table, where, select: ['id', 'label'] },
    { table: ticketCounts },
  ]);
}

export const liveTickets: LiveSource = {
  tenantId: ticketTenant,
  name: 'board',
  draws: (random) => ({ query: () => drawQuery(random), reads: () => [{ type: 'query', query: drawQuery(random) }] }),
};

export interface TicketsOptions {
  readonly random: RandomState;
  readonly answered: () => void;
  /** Makes every node load the next version of the module. */
  readonly deploy: () => void;
  readonly fail: Fail;
}

const stepKinds = [
  ...Array<'mutation'>(6).fill('mutation'),
  ...Array<'schema'>(3).fill('schema'),
  'insert',
  'burst',
  'deploy',
] as const;

/** Mutations and plain inserts that generate ids, among schema changes and deployments, for the `tickets` checker. */
export class Tickets {
  readonly setup: Setup;
  /** The position of the latest acknowledged command, or null before the first. */
  acknowledged: number | null = null;
  private readonly options: TicketsOptions;
  /** The number of rows that clients have tried to insert. It approximates the highest generated id. */
  private requested = 0;

  constructor(options: TicketsOptions) {
    this.options = options;
    const tenant = { type: 'CreateTenant', tenantId: ticketTenant, name: 'tickets' } as const;
    this.setup = new Setup([tenant, createTable], options.random);
  }

  step(client: ClusterClient, done: () => void): void {
    const { random, deploy } = this.options;
    if (!this.setup.isDone) return this.setup.step(client, done);
    switch (randomPick(random, stepKinds)) {
      case 'mutation':
        return this.mutate(client, done);
      case 'insert':
        return this.insert(client, done);
      case 'schema':
        return this.send(client, this.drawSchemaChange(), done);
      case 'burst': {
        // Send an insert between two mutations. The uuids of one op share a counter, which must carry over from a
        // mutation to the next command.
        let waiting = 3;
        const ended = (): void => (--waiting === 0 ? done() : undefined);
        this.mutate(client, ended);
        this.insert(client, ended);
        return this.mutate(client, ended);
      }
      case 'deploy':
        deploy();
        return done();
    }
  }

  private note(end: CommandEnd): void {
    if (end.type !== 'outcome') return;
    this.acknowledged = Math.max(this.acknowledged ?? 0, end.outcome.position);
    this.options.answered();
  }

  /** Sends the commands without waiting between them. */
  private send(client: ClusterClient, commands: readonly CommandInput[], done: () => void): void {
    let waiting = commands.length;
    for (const command of commands)
      client.submit(command, (end) => {
        this.note(end);
        if (--waiting === 0) done();
      });
  }

  private insert(client: ClusterClient, done: () => void): void {
    const row = { owner: randomInt(this.options.random, 1, ownerMax) };
    this.requested += 1;
    this.send(client, [{ type: 'Insert', ...target, row, returning: true }], done);
  }

  private mutate(client: ClusterClient, done: () => void): void {
    const { random, fail } = this.options;
    const steps = Array.from({ length: randomInt(random, 1, 3) }, () => this.drawStep());
    if (randomChance(random, 0.2)) steps.push({ type: randomPick(random, ['reject', 'throw'] as const) });
    const command = { type: 'Invoke', tenantId: ticketTenant, name: 'issue', input: encodeValue(steps) } as const;
    submitMutation(client, command, fail, (end) => {
      this.note(end);
      done();
    });
  }

  private drawStep(): TicketStep {
    const { random } = this.options;
    const owner = randomInt(random, 1, ownerMax);
    if (randomChance(random, 0.45)) return randomChance(random, 0.5) ? { type: 'withdraw' } : { type: 'clear', owner };
    if (randomChance(random, 0.15)) return { type: 'issue', owner, count: 1, id: ++this.requested };
    const count = randomPick(random, [1, 1, 2]);
    this.requested += count;
    return { type: 'issue', owner, count };
  }

  /**
   * Draws commands that change the schema. Some replace a column, a projection or the table by another of the same
   * name, and live queries may never see the state in between.
   */
  private drawSchemaChange(): readonly CommandInput[] {
    const { random } = this.options;
    const label = { type: 'int', default: randomInt(random, 1, 9) } as const;
    const add: CommandInput = { type: 'AlterTable', ...target, add: { label } };
    const drop: CommandInput = { type: 'AlterTable', ...target, drop: ['label'] };
    const counts = { tenantId: ticketTenant, projection: ticketCounts };
    const where = { owner: { lte: randomInt(random, 1, ownerMax) } };
    const grouping = { table, where, groupBy: ['owner'], aggregates: { n: 'count' } } as const;
    const dropCounts: CommandInput = { type: 'DropProjection', ...counts };
    return randomPick<readonly CommandInput[]>(random, [
      [add],
      [drop],
      [drop, add],
      [dropCounts, { type: 'CreateProjection', ...counts, ...grouping }],
      [dropCounts, { type: 'DropTable', ...target }, createTable],
      [createTable],
    ]);
  }
}
