import { randomBytes, randomInt } from 'node:crypto';
import type { Table, Tenant } from '@kimberlite/client';
import type { BenchMode, CallKind } from './measure.ts';

/** The calls of one mode. A lane makes one call at a time, and `step` counts its calls. */
export interface Workload {
  /** The size of each row's value; 0 if the rows have none. */
  readonly valueBytes: number;
  readonly kindOf: (lane: number, step: number) => CallKind;
  readonly call: (lane: number, step: number) => Promise<unknown>;
  /** Runs after the load. Describes what is wrong with the data, or returns null. */
  readonly check?: (signal: AbortSignal) => Promise<string | null>;
}

export interface WorkloadOptions {
  readonly mode: BenchMode;
  readonly valueBytes: number;
  /** The benchmark's empty tenant, once for each connection. */
  readonly tenants: readonly Tenant[];
  /** Stops the filling of the table. */
  readonly interrupt: AbortSignal;
  /** Aborts calls in flight. */
  readonly signal: AbortSignal;
}

/** Rows in the table: enough to spread the writes, and few enough to fill quickly. */
const keys = 10_000;
const accounts = 100_000;
const accountsPerInsert = 5_000;
/** Each account's first balance. It is more than any run can withdraw, so that no transfer is rejected. */
const openingBalance = 1_000_000_000;

/** The item for a number, round-robin. */
function cycle<T>(items: readonly T[], index: number): T {
  const item = items[index % items.length];
  if (item === undefined) throw new Error('a benchmark needs at least one connection');
  return item;
}

/** Creates the mode's table, and fills it if the calls need rows. */
export function prepareWorkload(options: WorkloadOptions): Promise<Workload> {
  return options.mode === 'transfer' ? prepareTransfers(options) : prepareRows(options, options.mode);
}

async function prepareRows(options: WorkloadOptions, mode: CallKind | 'mixed'): Promise<Workload> {
  const { tenants, valueBytes, interrupt, signal } = options;
  const values = Array.from({ length: 64 }, () => new Uint8Array(randomBytes(valueBytes)));
  const schema = { columns: { id: 'int', value: 'bytes' }, primaryKey: ['id'] } as const;
  await cycle(tenants, 0).createTable('load', schema, { signal });
  const tables = tenants.map((tenant) => tenant.table('load'));
  let filled = 0;
  const fill = async (table: Table): Promise<void> => {
    while (filled < keys && !interrupt.aborted) {
      const id = filled++;
      await table.upsert({ id, value: cycle(values, id) }, { signal });
    }
  };
  if (mode !== 'write') await Promise.all(tables.flatMap((table) => Array.from({ length: 256 }, () => fill(table))));
  const kindOf = (lane: number, step: number): CallKind =>
    mode === 'mixed' ? ((step + lane) % 2 === 0 ? 'read' : 'write') : mode;
  return {
    valueBytes,
    kindOf,
    call: (lane, step) => {
      // A multiplier that is coprime to the number of keys scatters them.
      const id = (lane * 7919 + step * 104_729) % keys;
      const table = cycle(tables, lane);
      if (kindOf(lane, step) === 'read') return table.get({ id }, { signal });
      return table.upsert({ id, value: cycle(values, step + lane) }, { signal });
    },
  };
}

async function prepareTransfers({ tenants, interrupt, signal }: WorkloadOptions): Promise<Workload> {
  const bank = cycle(tenants, 0);
  await bank.createTable('accounts', { columns: { id: 'int', balance: 'int' }, primaryKey: ['id'] }, { signal });
  let opened = 0;
  for (; opened < accounts && !interrupt.aborted; opened += accountsPerInsert) {
    const rows = Array.from({ length: accountsPerInsert }, (_, i) => ({ id: opened + i, balance: openingBalance }));
    await bank.table('accounts').insertMany(rows, { signal });
  }
  return {
    valueBytes: 0,
    kindOf: () => 'write',
    call: (lane) => {
      const from = randomInt(accounts);
      const to = (from + randomInt(1, accounts)) % accounts;
      return cycle(tenants, lane).transaction(
        (tx) => {
          tx.table('accounts')
            .increment({ id: from }, { balance: -1 }, { where: { balance: { gte: 1 } } })
            .increment({ id: to }, { balance: 1 });
        },
        { signal },
      );
    },
    check: async (timeout) => {
      const query = { aggregates: { total: { sum: 'balance' } } } as const;
      const { rows } = await bank.table('accounts').query(query, { signal: timeout });
      const total = Number(rows[0]?.total ?? 0);
      const expected = opened * openingBalance;
      return total === expected ? null : `The total of all balances changed from ${expected} to ${total}.`;
    },
  };
}
