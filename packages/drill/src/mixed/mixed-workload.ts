import { connect, type Database, type Tenant } from '@kimberlite/client';
import { waitFor } from '@kimberlite/tooling';
import type { ClusterAccess } from '../cluster-access.ts';
import { readTable, type Recorded } from '../load.ts';
import { rowName, type Versions } from './change-checker.ts';
import { Expiries } from './expiries.ts';
import type { KindVerdict } from './findings.ts';
import { Followers } from './followers.ts';
import { Contenders } from './locks.ts';
import { type Bank, type Transfer, Transfers } from './transfers.ts';

const followersCount = 3;
const contendersCount = 3;
/** Long enough for a replacement client to connect during a failover. */
const connectTimeoutMs = 60_000;

/** Tables whose rows persist, so that the watchers' view can be compared with the final contents. */
const lasting = {
  rows: ['id', 'value'],
  registers: ['name', 'value'],
  accounts: ['id', 'balance'],
  transfers: ['id', 'source', 'target', 'amount'],
} as const;

type Tables = Readonly<Record<keyof typeof lasting, Awaited<ReturnType<typeof readTable>>>>;

/** The final table contents. */
interface Found {
  readonly bank: Bank;
  readonly versions: Versions;
}

export interface MixedOptions {
  readonly endpoints: readonly string[];
  readonly access?: ClusterAccess;
  readonly tenantId: number;
  /** Aborts all waits. */
  readonly signal?: AbortSignal;
}

interface Parts {
  readonly reader: Tenant;
  readonly transfers: Transfers;
  readonly expiries: Expiries;
  readonly contenders: Contenders;
  readonly followers: Followers;
}

/** Transactions, watches, rows that expire and locks, all at once, beside the plain load. */
export class MixedWorkload {
  private readonly options: MixedOptions;
  private readonly clients: Database[] = [];
  private parts: Parts | null = null;
  private found: Found | null = null;
  private closed = false;

  constructor(options: MixedOptions) {
    this.options = options;
  }

  /** Call this after the plain load has created its tenant. */
  async prepare(): Promise<void> {
    const { tenantId } = this.options;
    const connectOne = (): Promise<Database> => this.connect();
    const some = (count: number): Promise<Database[]> => Promise.all(Array.from({ length: count }, connectOne));
    const [bank, timers] = [await connectOne(), await connectOne()];
    const reader = bank.tenant(tenantId);
    const expiries = new Expiries(timers.tenant(tenantId));
    const transfers = new Transfers(reader);
    await transfers.prepare();
    await expiries.prepare();
    const watchers = (await some(followersCount)).map((client) => client.tenant(tenantId));
    const followers = new Followers(watchers, (change) => expiries.record.told(change));
    const contenders = new Contenders(await some(contendersCount), connectOne, tenantId);
    this.parts = { reader, transfers, expiries, contenders, followers };
    followers.start();
  }

  start(): void {
    for (const part of this.callers) part.start();
  }

  /** Resolves when nothing is in flight any more. Watches go on. */
  async stop(): Promise<void> {
    await Promise.all(this.callers.map((part) => part.stop()));
  }

  /** After the last round, waits until all rows have expired and every watcher has caught up, then reads the tables. */
  async settle(): Promise<void> {
    const { reader, expiries, followers } = this.prepared;
    await waitFor('all rows with a TTL to expire', async () => (await expiries.isOver()) || undefined, this.options);
    const read = (table: keyof typeof lasting) => readTable(reader, table, lasting[table]);
    const tables: Tables = {
      rows: await read('rows'),
      registers: await read('registers'),
      accounts: await read('accounts'),
      transfers: await read('transfers'),
    };
    const { position } = await reader.table('accounts').query();
    const areThere = async (): Promise<true | undefined> => followers.through >= position || undefined;
    await waitFor(`every watcher to reach position ${position}`, areThere, this.options);
    const versions = Object.entries(tables).flatMap(([table, rows]) =>
      rows.map((row) => [rowName(table, row), Number(row['$version'])] as const),
    );
    this.found = { bank: bankOf(tables), versions: new Map(versions) };
  }

  /** Returns one verdict per feature. `history` holds the calls of the plain load. */
  judge(history: readonly Recorded[]): readonly KindVerdict[] {
    const { found } = this;
    const { transfers, followers, expiries, contenders } = this.prepared;
    if (found !== null) {
      for (const checker of followers.checkers) checker.end(history, found.versions, new Set(Object.keys(lasting)));
    }
    return [
      transfers.record.judge(found?.bank ?? null),
      followers.findings.verdict(followers.seen, ['changes']),
      expiries.record.judge(found !== null),
      contenders.record.judge(),
    ];
  }

  async close(): Promise<void> {
    this.closed = true;
    this.parts?.followers.end();
    await Promise.all([...this.clients.map((client) => client.close()), this.stop()]);
  }

  private get prepared(): Parts {
    if (this.parts === null) throw new Error('call prepare() first');
    return this.parts;
  }

  private get callers(): readonly (Transfers | Expiries | Contenders)[] {
    const { parts } = this;
    return parts === null ? [] : [parts.transfers, parts.expiries, parts.contenders];
  }

  private async connect(): Promise<Database> {
    const { endpoints, signal } = this.options;
    const client = await connect({ ...this.options.access, endpoints, connectTimeoutMs, ...(signal && { signal }) });
    this.clients.push(client);
    if (this.closed) await client.close();
    return client;
  }
}

function bankOf({ accounts, transfers }: Tables): Bank {
  const number = (row: Tables['accounts'][number], column: string): number => Number(row[column]);
  const ledger = transfers.map((row): Transfer => {
    const [id, source] = [number(row, 'id'), number(row, 'source')];
    return { id, source, target: number(row, 'target'), amount: number(row, 'amount') };
  });
  return {
    balances: new Map(accounts.map((row) => [number(row, 'id'), number(row, 'balance')])),
    ledger: new Map(ledger.map((transfer) => [transfer.id, transfer])),
  };
}
