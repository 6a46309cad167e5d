import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import type { CommandInput, WriteCommandInput } from '@kimberlite/kernel';
import type { ClusterClient } from '../clients/cluster-client.ts';

export const jobTable = 'jobs';
/** The limit on a job's attempt counter. The update that increments the counter is conditional on staying within it. */
export const attemptsMax = 3;

/** The share of steps that use an idempotency key. The next step, by any client, repeats the command. */
const repeatedRate = 0.15;

const table = jobTable;
const columns = {
  id: { type: 'int', generated: 'id' },
  created: { type: 'timestamp', generated: 'now' },
  worker: 'text?',
  attempts: { type: 'int', default: 0 },
} as const;

/**
 * A job queue that uses the writes of protocol version 2. The `jobs` checker judges the outcomes. The table is created
 * on demand, because a run may begin under version 1, which rejects all of these commands.
 */
export class Jobs {
  private readonly tenantId: number;
  private readonly random: RandomState;
  private hasTable = false;
  private repeated: CommandInput | null = null;
  private steps = 0;

  constructor(options: { readonly tenantId: number; readonly random: RandomState }) {
    this.tenantId = options.tenantId;
    this.random = options.random;
  }

  step(client: ClusterClient, worker: string, done: () => void): void {
    client.submit(this.next(worker), (end) => {
      this.hasTable ||= end.type === 'outcome' && end.outcome.ok;
      done();
    });
  }

  private next(worker: string): CommandInput {
    const { tenantId, random, repeated } = this;
    if (!this.hasTable) return { type: 'CreateTable', tenantId, table, columns, primaryKey: ['id'], ifNotExists: true };
    this.steps += 1;
    this.repeated = null;
    if (repeated !== null) return repeated;
    const command: CommandInput = randomChance(random, 0.3)
      ? { type: 'Transaction', tenantId, commands: [this.write(worker), this.write(worker)] }
      : { ...this.write(worker), tenantId };
    if (!randomChance(random, repeatedRate)) return command;
    this.repeated = { ...command, idempotencyId: `job-${this.steps}` };
    return this.repeated;
  }

  private write(worker: string): WriteCommandInput {
    const { random } = this;
    const count = randomInt(random, 1, 3);
    const key = { id: randomInt(random, 1, 1 + (this.steps >> 1)) };
    const add = { attempts: 1 };
    const returning = true;
    return randomPick<WriteCommandInput>(random, [
      { type: 'Insert', table, row: {}, returning },
      { type: 'InsertMany', table, rows: Array.from({ length: count }, () => ({})), returning },
      { type: 'UpdateWhere', table, where: { worker: null }, limit: count, set: { worker }, add, returning },
      { type: 'Increment', table, key, add, where: { attempts: { lt: attemptsMax } }, returning },
      { type: 'DeleteWhere', table, where: { worker }, limit: count, returning },
    ]);
  }
}
