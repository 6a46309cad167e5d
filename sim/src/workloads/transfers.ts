import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import type { CommandInput, Query, Row } from '@kimberlite/kernel';
import type { Fail } from '../checkers/checker.ts';
import type { ClusterClient } from '../clients/cluster-client.ts';

const table = 'accounts';
const accounts = 4;
const openingAmount = 100;
const totalAmount = accounts * openingAmount;

/** Creates all accounts in one transaction, so that the total is correct from the start. */
export const openAccounts = (tenantId: number): readonly CommandInput[] => [
  { type: 'CreateTable', tenantId, table, columns: { id: 'int', amount: 'int' }, primaryKey: ['id'] },
  {
    type: 'Transaction',
    tenantId,
    if: [{ table, key: { id: 1 }, exists: false }],
    commands: Array.from({ length: accounts }, (_, i) => ({
      type: 'Insert',
      table,
      row: { id: i + 1, amount: openingAmount },
    })),
  },
];

interface Account {
  readonly id: number;
  readonly amount: number;
  readonly version: number;
}

const accountOf = (row: Row): Account => ({
  id: Number(row['id']),
  amount: Number(row['amount']),
  version: Number(row['$version']),
});

/**
 * Transfers amounts between accounts. The total never changes, so a read exposes any transaction that was partly
 * applied or partly visible.
 */
export class Transfers {
  private readonly tenantId: number;
  private readonly random: RandomState;
  private readonly fail: Fail;
  /** The result of an earlier read. A transfer based on it is usually rejected at its second update. */
  private stale: readonly Account[] = [];

  constructor(options: { readonly tenantId: number; readonly random: RandomState; readonly fail: Fail }) {
    this.tenantId = options.tenantId;
    this.random = options.random;
    this.fail = options.fail;
  }

  /** Reads all accounts and, unless the client only reads, makes a transfer. */
  step(client: ClusterClient, onlyReads: boolean, done: () => void): void {
    const query: Query = { tenantId: this.tenantId, table, select: ['id', 'amount', '$version'] };
    client.ask(query, (end) => {
      if (end.type === 'failed') return done();
      const found = end.answer.rows.map(accountOf);
      this.check(found, end.answer.position);
      if (onlyReads) return done();
      const old = this.stale.length > 0 && randomChance(this.random, 0.5) ? this.stale : found;
      this.stale = found;
      client.submit(this.transfer(found, old), done);
    });
  }

  private check(found: readonly Account[], position: number): void {
    const sum = found.reduce((total, { amount }) => total + amount, 0);
    if (found.length === accounts && sum === totalAmount) return;
    const seen = found.map(({ id, amount }) => `${id} has ${amount}`).join(', ');
    this.fail('transactions', `at position ${position} the accounts have ${sum} together, not ${totalAmount}: ${seen}`);
  }

  /** Transfers from a current account to one whose version may be stale. */
  private transfer(found: readonly Account[], old: readonly Account[]): CommandInput {
    const from = randomPick(this.random, found);
    const to = randomPick(
      this.random,
      old.filter(({ id }) => id !== from.id),
    );
    const amount = randomInt(this.random, 1, 10);
    const change = ({ id, amount: had, version }: Account, by: number) =>
      ({ type: 'Update', table, key: { id }, set: { amount: had + by }, ifVersion: version }) as const;
    return { type: 'Transaction', tenantId: this.tenantId, commands: [change(from, -amount), change(to, amount)] };
  }
}
