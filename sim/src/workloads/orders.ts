import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import {
  type CommandInput,
  type KernelState,
  type OnDelete,
  query,
  type TransactionPartInput,
  type Where,
  workRowsMax,
} from '@kimberlite/kernel';
import type { ClusterClient } from '../clients/cluster-client.ts';

/** The tables of this workload, parents first. */
export const orderTables = ['buyers', 'orders', 'lines'] as const;

/** The checks that the workload may add, each with an independent test of the same rule. */
export const orderChecks: Readonly<
  Record<string, { readonly where: Where; readonly holds: (amount: number) => boolean }>
> = {
  positive: { where: { amount: { gte: 0 } }, holds: (amount) => amount >= 0 },
  small: { where: { amount: { lt: 9 } }, holds: (amount) => amount < 9 },
};

const idsMax = 6;
const statuses = ['open', 'paid', 'lost'];
/** The share of steps that try again to create the tables, while protocol version 3 is not in force. */
const prematureRate = 0.2;
const schemaChangeRate = 0.1;
const transactionRate = 0.25;
/** The share of runs with so many lines that their table is altered in the background. */
const largeRate = 0.25;
const largeRows = workRowsMax + 40;

export const ttlMsMax = 400;

/**
 * Whether the table has expiring rows, and the kernel has postponed the expiry of each because another row references
 * it.
 */
export function onlyPostponed(state: KernelState, tenantId: number, table: string): boolean {
  const answer = query(state, { tenantId, table, where: { id: { gt: 0 } }, select: ['$expiresAt'] });
  const expiries = answer.ok ? answer.value.rows.flatMap((row) => (row['$expiresAt'] as number | null) ?? []) : [];
  return expiries.length > 0 && expiries.every((expiresAt) => expiresAt > state.timestamp + ttlMsMax * 1000);
}

/**
 * Writes, expiries and schema changes on related tables, for the `references` and `checks` checkers. Many are rejected.
 */
export class Orders {
  private readonly tenantId: number;
  private readonly random: RandomState;
  private readonly setup: readonly CommandInput[];
  /** The number of set-up commands that are known to have been applied. */
  private created = 0;
  private isPremature = false;

  constructor(tenantId: number, random: RandomState) {
    this.tenantId = tenantId;
    this.random = random;
    this.setup = this.drawSetup();
  }

  /**
   * Whether this workload takes the client's next step. While its tables cannot be created yet, it leaves most steps to
   * the other workloads.
   */
  takesStep(): boolean {
    return !this.isPremature || randomChance(this.random, prematureRate);
  }

  step(client: ClusterClient, done: () => void): void {
    const { created } = this;
    const missing = this.setup[created];
    const command = missing ?? this.command();
    client.submit(command, (end) => {
      if (missing !== undefined && end.type === 'outcome' && this.created === created) {
        this.isPremature = !end.outcome.ok && end.outcome.error.code === 'InvalidCommand';
        if (!this.isPremature) this.created += 1;
      }
      done();
    });
    // Write to the first row of `lines` right after the AlterTable. In a large table, the alteration has then already
    // copied that row, and must update its copy.
    if (command.type === 'AlterTable' && command.table === 'lines') client.submit(this.writeToFirstLine(), () => {});
  }

  private writeToFirstLine(): CommandInput {
    const set = { amount: randomInt(this.random, 0, 8) };
    return { type: 'Update', tenantId: this.tenantId, table: 'lines', key: { id: 1 - largeRows }, set };
  }

  private reference(table: string) {
    const onDelete = randomPick<OnDelete>(this.random, ['restrict', 'cascade', 'setNull']);
    return { parent: { columns: ['parentId'], table, onDelete } };
  }

  /**
   * Draws the commands that create the tables. Each table references the one before it, and `buyers`, the first,
   * references itself.
   */
  private drawSetup(): readonly CommandInput[] {
    const { tenantId } = this;
    const status = { type: 'text?', values: statuses.slice(0, 2) } as const;
    const columns = { id: 'int', parentId: 'int?', amount: 'int?', status } as const;
    const checks = { positive: { amount: { gte: 0 } } };
    const tables = orderTables.map((table, i): CommandInput => {
      const references = this.reference(orderTables[Math.max(0, i - 1)] as string);
      return { type: 'CreateTable', tenantId, table, columns, primaryKey: ['id'], references, checks };
    });
    if (!randomChance(this.random, largeRate)) return tables;
    // Give the filler rows the lowest keys, so that an alteration reaches the contended rows only in the background.
    const rows = Array.from({ length: largeRows }, (_, i) => ({ id: -i, amount: 1, status: 'open' }));
    return [...tables, { type: 'InsertMany', tenantId, table: 'lines', rows }];
  }

  private command(): CommandInput {
    const { random, tenantId } = this;
    if (randomChance(random, schemaChangeRate)) return this.schemaChange();
    if (!randomChance(random, transactionRate)) return { ...this.write(), tenantId } as CommandInput;
    const commands = Array.from({ length: randomInt(random, 2, 3) }, () => this.write());
    return { type: 'Transaction', tenantId, commands };
  }

  private write(): TransactionPartInput {
    const { random } = this;
    const table = randomPick(random, orderTables);
    const id = (): number => randomInt(random, 1, idsMax);
    const fields = () => ({
      parentId: randomChance(random, 0.25) ? null : id(),
      amount: randomChance(random, 0.1) ? null : randomInt(random, -1, 9),
      status: randomChance(random, 0.1) ? randomPick(random, [null, 'lost']) : randomPick(random, ['open', 'paid']),
    });
    const row = { id: id(), ...fields() };
    const key = { id: row.id };
    return randomPick<() => TransactionPartInput>(random, [
      () => ({ type: 'Upsert', table, row }),
      () => ({ type: 'Upsert', table, row, ttlMs: randomInt(random, 1, ttlMsMax) }),
      () => ({ type: 'Upsert', table, row: { ...key, parentId: row.parentId }, merge: true }),
      () => ({ type: 'InsertMany', table, rows: [row, { id: id(), ...fields() }] }),
      () => ({ type: 'Increment', table, key, add: { amount: randomInt(random, -4, 4) } }),
      () => ({ type: 'UpdateWhere', table, where: { parentId: id() }, set: { parentId: row.parentId } }),
      () => ({ type: 'Delete', table, key }),
      () => ({ type: 'DeleteWhere', table, where: { id: { gte: row.id, lte: row.id + 1 } } }),
    ])();
  }

  private schemaChange(): CommandInput {
    const { random, tenantId } = this;
    const level = randomPick(random, [0, 1, 2, 2]);
    const parent = orderTables[Math.max(0, level - 1)] as string;
    const [name, { where }] = randomPick(random, Object.entries(orderChecks));
    const change = randomPick<object>(random, [
      { addChecks: { [name]: where } },
      { dropChecks: [name] },
      { addReferences: this.reference(parent) },
      { addReferences: this.reference(parent) },
      { dropReferences: ['parent'] },
      { dropReferences: ['parent'], addReferences: this.reference(parent) },
      { change: { status: { values: statuses.slice(0, randomInt(random, 2, 3)) } } },
      { change: { status: { nullable: randomChance(random, 0.5) } } },
      { change: { amount: { type: 'float' } } },
      { change: { amount: { type: 'float' } } },
    ]);
    return { type: 'AlterTable', tenantId, table: orderTables[level] as string, ...change };
  }
}
