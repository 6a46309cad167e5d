import { KimberliteError, type Tenant } from '@kimberlite/client';
import { Findings, type KindVerdict } from './findings.ts';
import { Lanes } from './lanes.ts';

export const accountsCount = 8;
const balanceAtFirst = 1_000;
/** The sum of all accounts, which every read must see. */
export const balanceOfAll: number = accountsCount * balanceAtFirst;

export interface Transfer {
  readonly id: number;
  readonly source: number;
  readonly target: number;
  readonly amount: number;
}

export type TransferOutcome = 'ok' | 'not-applied' | 'unknown';

/** The final table contents. */
export interface Bank {
  /** By account. */
  readonly balances: ReadonlyMap<number, number>;
  /** Transfers that took effect, by id. Each transaction inserts its own ledger row. */
  readonly ledger: ReadonlyMap<number, Transfer>;
}

/** Records the transfer results and sums that clients saw, and checks them against the final tables. */
export class TransferRecord {
  private readonly findings = new Findings('transactions');
  private readonly outcomes = new Map<number, TransferOutcome>();
  private sums = 0;

  settled({ id }: Transfer, outcome: TransferOutcome): void {
    this.outcomes.set(id, outcome);
  }

  summed(how: string, total: number): void {
    this.sums++;
    if (total !== balanceOfAll) this.findings.say(`${how} saw ${total} in all accounts, not ${balanceOfAll}`);
  }

  /** Takes null if the final tables could not be read. */
  judge(bank: Bank | null): KindVerdict {
    if (bank !== null) this.judgeBank(bank);
    const count = (which: TransferOutcome): number =>
      [...this.outcomes.values()].filter((outcome) => outcome === which).length;
    const seen = { transfers: count('ok'), refused: count('not-applied'), unknown: count('unknown'), sums: this.sums };
    return this.findings.verdict(seen, ['transfers', 'sums']);
  }

  private judgeBank({ balances, ledger }: Bank): void {
    const { findings, outcomes } = this;
    for (const [id, outcome] of outcomes) {
      if (outcome === 'ok' && !ledger.has(id)) findings.say(`transfer ${id} was acknowledged but is missing`);
      if (outcome === 'not-applied' && ledger.has(id)) findings.say(`transfer ${id} was refused but took effect`);
    }
    const expected = new Map<number, number>();
    const add = (account: number, amount: number): void => {
      expected.set(account, (expected.get(account) ?? balanceAtFirst) + amount);
    };
    for (const { source, target, amount } of ledger.values()) {
      add(source, -amount);
      add(target, amount);
    }
    for (const [account, balance] of balances) {
      const sum = expected.get(account) ?? balanceAtFirst;
      if (balance !== sum) findings.say(`account ${account} has ${balance}, but its transfers add up to ${sum}`);
    }
    if (balances.size !== accountsCount) findings.say(`there are ${balances.size} accounts, not ${accountsCount}`);
  }
}

const transferLanes = 4;

/** Clients that move amounts between accounts, and others that add all accounts up meanwhile. */
export class Transfers {
  readonly record: TransferRecord = new TransferRecord();
  private readonly tenant: Tenant;
  private readonly lanes = new Lanes();
  private nextId = 1;

  constructor(tenant: Tenant) {
    this.tenant = tenant;
  }

  async prepare(): Promise<void> {
    const { tenant } = this;
    await tenant.createTable('accounts', { columns: { id: 'int', balance: 'int' }, primaryKey: ['id'] });
    const columns = { id: 'int', source: 'int', target: 'int', amount: 'int' } as const;
    await tenant.createTable('transfers', { columns, primaryKey: ['id'] });
    await tenant.transaction((tx) => {
      const accounts = tx.table('accounts');
      for (let id = 0; id < accountsCount; id++) accounts.insert({ id, balance: balanceAtFirst });
    });
    const aggregates = { total: { sum: 'balance' } } as const;
    await tenant.createProjection('bank', { table: 'accounts', aggregates });
  }

  start(): void {
    this.lanes.start([...Array.from({ length: transferLanes }, () => () => this.transfer()), () => this.addUp()]);
  }

  stop(): Promise<void> {
    return this.lanes.stop();
  }

  /** Reads and then writes, as an application would. The write is refused if another one came in between. */
  private async transfer(): Promise<void> {
    const id = this.nextId++;
    const source = id % accountsCount;
    const target = (source + 1 + (id % (accountsCount - 1))) % accountsCount;
    const transfer = { id, source, target, amount: 1 + (id % 9) };
    const { rows } = await this.tenant.table('accounts').query({ select: ['id', 'balance', '$version'] });
    const balances = new Map(rows.map((row) => [Number(row['id']), Number(row['balance'])]));
    const versions = new Map(rows.map((row) => [Number(row['id']), Number(row['$version'])]));
    this.record.summed('a query', sumOf(balances.values()));
    const move = (account: number, amount: number) =>
      [{ id: account }, { balance: (balances.get(account) ?? 0) + amount }, ifVersion(versions, account)] as const;
    try {
      await this.tenant.transaction((tx) => {
        tx.table('transfers').insert(transfer);
        tx.table('accounts')
          .update(...move(source, -transfer.amount))
          .update(...move(target, transfer.amount));
      });
      this.record.settled(transfer, 'ok');
    } catch (error) {
      this.record.settled(transfer, error instanceof KimberliteError ? error.outcome : 'unknown');
    }
  }

  /**
   * Checks the total balance by three paths that bypass the primary or the rows: a local read, an aggregate query and
   * the `bank` projection.
   */
  private async addUp(): Promise<void> {
    const accounts = this.tenant.table('accounts');
    const old = await accounts.query({}, { consistency: 'local' });
    // A restarted replica may not have applied the accounts yet.
    if (old.rows.length > 0) this.record.summed('a local query', sumOf(old.rows.map((row) => Number(row['balance']))));
    const [sum] = (await accounts.query({ aggregates: { total: { sum: 'balance' } } })).rows;
    this.record.summed('an aggregate', Number(sum?.['total']));
    const [kept] = (await this.tenant.table('bank').query()).rows;
    this.record.summed('a projection', Number(kept?.['total']));
  }
}

const ifVersion = (versions: ReadonlyMap<number, number>, account: number): { ifVersion: number } => ({
  ifVersion: versions.get(account) ?? 0,
});

function sumOf(balances: Iterable<number>): number {
  let sum = 0;
  for (const balance of balances) sum += balance;
  return sum;
}
