import type { CommandInput, Database, QueryInput } from '@kimberlite/client';
import { waitFor } from '@kimberlite/drill';
import { toJson } from '@kimberlite/wire';
import { expect } from 'vitest';
import { allRejections, before, rejections } from '../../../packages/kernel/test/rejections.ts';
import { show } from '../golden/golden-text.ts';
import { bankTables, runBankWorkload, tickTimer } from './bank.ts';
import { libraryQueries, runLibraryWorkload } from './library.ts';

// The calls that were recorded in the fixtures.

const tenantId = 7;
/** From protocol version 3. */
export const bankTenantId = 6;
/** From protocol version 4. */
export const libraryTenantId = 4;
const at = { tenantId, table: 'values' } as const;
const resetBudget: CommandInput = { type: 'SetBudget', budgetBytes: 100_000_000 };
/** Rejections that need more commands or characters than this would bloat the fixtures. `generated.ts` covers them. */
const provokingCommandsMax = 32;
const provokingCharactersMax = 100_000;

const keyed: CommandInput = { type: 'Insert', ...at, row: { id: 3, name: 'Grace' }, idempotencyId: 'request-1' };

/** Every command and every column type. */
const accepted: readonly CommandInput[] = [
  { type: 'CreateTenant', tenantId, name: 'clinic', quotaRows: 1000 },
  { type: 'SetQuota', tenantId, quotaBytes: 10_000_000, quotaTables: 10 },
  { type: 'SetRetention', tenantId, retainBytes: 1_000_000 },
  {
    type: 'CreateTable',
    ...at,
    columns: {
      id: 'int',
      name: 'text',
      f: 'float?',
      b: 'bool?',
      raw: 'bytes?',
      t: 'timestamp?',
      j: 'json?',
      x: 'int?',
    },
    primaryKey: ['id'],
  },
  { type: 'Insert', ...at, row: { id: 1, name: 'Zoë 漢 🙂', f: 0.1, b: true, raw: 'AAEC/w==', x: 1 } },
  { type: 'Insert', ...at, row: { id: '-9007199254740993', name: 'a\n\u001b[2J', t: '1815-12-10T00:00:00Z' } },
  { type: 'AlterTable', ...at, add: { ward: { type: 'int', default: 1 } }, rename: { j: 'doc' }, drop: ['x'] },
  { type: 'CreateIndex', ...at, index: 'by_name', columns: ['name'], unique: true },
  {
    type: 'CreateProjection',
    ...at,
    projection: 'wards',
    groupBy: ['ward'],
    aggregates: { n: 'count', f: { sum: 'f' } },
  },
  { type: 'Upsert', ...at, row: { id: 2, name: 'Ada', doc: { a: [1, null, 'x'] } }, ifVersion: 0, expiresAt: 8e15 },
  keyed,
  keyed,
  { type: 'Checkpoint' },
  { type: 'Update', ...at, key: { id: 3 }, set: { ward: 2, f: -1e300 } },
  {
    type: 'Transaction',
    tenantId,
    if: [{ table: 'values', key: { id: 3 }, where: { ward: 2 } }],
    commands: [4, 5].map((id) => ({ type: 'Insert', table: 'values', row: { id, name: `row ${id}` } })),
  },
  { type: 'Delete', ...at, key: { id: 4 } },
  { type: 'Query', query: { ...at, limit: 2 } },
  { type: 'CreateProjection', tenantId: 1, table: 't', projection: 'p', aggregates: { n: 'count' } },
  { type: 'DropProjection', tenantId: 1, projection: 'p' },
  { type: 'DropIndex', tenantId: 1, index: 'by_name' },
  { type: 'DropTable', tenantId: 1, table: 't' },
  { type: 'DeleteTenant', tenantId: 1 },
];

const jobs = { tenantId, table: 'jobs' } as const;
const publish = { type: 'Publish', topic: 'news', message: { from: 'a timer' } } as const;

/** What protocol version 2 added. */
const acceptedFromVersion2: readonly CommandInput[] = [
  { type: 'SetQuota', tenantId, idempotencyWindow: 500 },
  {
    type: 'CreateTable',
    ...jobs,
    columns: {
      id: { type: 'int', generated: 'id' },
      created: { type: 'timestamp', generated: 'now' },
      task: 'text',
      tries: { type: 'int', default: 0 },
    },
    primaryKey: ['id'],
    ifNotExists: true,
  },
  { type: 'DropTable', tenantId, table: 'missing', ifExists: true },
  { type: 'Insert', ...jobs, row: { task: 'Invoice' }, returning: true, idempotencyId: 'request-2' },
  { type: 'InsertMany', ...jobs, rows: ['resize', 'archive', 'notify'].map((task) => ({ task })) },
  { type: 'Increment', ...jobs, key: { id: 1 }, add: { tries: 2 }, returning: ['tries'] },
  { type: 'UpdateWhere', ...jobs, where: { tries: 0 }, orderBy: ['id'], limit: 2, max: { tries: 1 } },
  { type: 'DeleteWhere', ...jobs, where: { task: { contains: 'NOTI', ignoreCase: true } }, returning: true },
  { type: 'Query', query: { ...jobs, aggregates: { n: { countDistinct: 'tries' } } } },
  { type: 'Publish', tenantId, topic: 'news', message: ['Zoë', 1] },
  { type: 'Send', tenantId, inbox: 'ada', message: 'hello' },
  { type: 'Schedule', tenantId, timer: 'pending', at: '2200-01-01', everyMs: 60_000, commands: [publish] },
  { type: 'Schedule', tenantId, timer: 'cancelled', afterMs: 60_000, commands: [publish] },
  { type: 'Cancel', tenantId, timer: 'cancelled' },
  {
    type: 'Schedule',
    tenantId,
    timer: 'fails',
    afterMs: 1,
    commands: [{ type: 'Delete', table: 'jobs', key: { id: 99 } }],
  },
  { type: 'Schedule', tenantId, timer: 'fires', afterMs: 1, commands: [publish] },
  { type: 'RevokeTokens', tokenId: 'lost', expiresAt: '2200-01-01' },
  { type: 'RevokeTokens', subject: 'ada' },
];

const retried = (id: number) => ({
  type: 'Transaction',
  tenantId,
  commands: [{ type: 'Update', table: 'jobs', key: { id }, set: { tries: 3 } }],
  idempotencyId: `retried-${id}`,
  retryRejected: true,
});

/** What protocol version 5 added. The SDK's types lack these commands. `club.ts` has real releases and sign-outs. */
async function runVersion5(db: Database): Promise<void> {
  const commands = [
    retried(99),
    retried(1),
    { type: 'RevokeTokens', subject: 'grace', forTenant: tenantId },
    { type: 'SignOut', tenantId, subject: 'alan' },
    { type: 'SignOut', tenantId, sessions: ['first', 'second'] },
  ];
  const outcomes = await db.exec(commands as CommandInput[]);
  expect(outcomes.filter(({ ok }) => !ok)).toMatchObject([{ error: { code: 'RowNotFound' } }]);
}

/** What protocol version 6 added. `dues.ts` has timers that really fail, and callers with tokens. */
async function runVersion6(db: Database): Promise<void> {
  const pastUs = Date.UTC(2020, 0, 1) * 1000;
  const failed = { dueAt: pastUs, error: 'RowNotFound' };
  const imported = (timer: string) => ({
    type: 'Schedule',
    tenantId,
    timer,
    at: pastUs,
    commands: [{ ...publish, topic: timer }],
    failed,
  });
  const commands = [
    { type: 'HoldWork', tenantId, held: true },
    ...['failed', 'retried', 'skipped'].map(imported),
    { type: 'RetryTimer', tenantId, timer: 'retried' },
    { type: 'SkipTimer', tenantId, timer: 'skipped', dueAt: pastUs },
    { type: 'HoldWork', tenantId, held: false },
    {
      type: 'CarryOver',
      tenantId,
      lastIds: [['later', 7]],
      signOuts: [['session', 'carried', pastUs, null]],
      revocations: [['subject', 'eve', pastUs, null]],
    },
    { type: 'AlterTable', ...at, purge: true },
  ];
  for (const command of commands) await db.exec(command as CommandInput);
}

/** The last command in the data directory. The node is killed before the timer is due. */
export const overdue: CommandInput = {
  type: 'Schedule',
  tenantId: 8,
  timer: 'overdue',
  afterMs: 2_000,
  commands: [publish],
};

/** From protocol version 3, timers that call a mutation are overdue too. */
export const overdueCalls = (atUs: number): CommandInput[] => [
  ...bankTables(8).slice(-1),
  tickTimer(8, 'overdue call', atUs),
  tickTimer(8, 'overdue cron', atUs, '0 0 29 2 *'),
];

/** More rows than one command alters. */
export const altered = { tenantId: 5, table: 'prices', rows: 1100 } as const;

/**
 * Two requests. The second starts an alteration and takes a checkpoint in the same op, so the checkpoint holds it
 * unfinished.
 */
export function alteration(): readonly [CommandInput[], CommandInput[]] {
  const { rows, ...table } = altered;
  const change = { change: { price: { type: 'decimal' } }, addChecks: { known: { price: { gte: 0 } } } } as const;
  return [
    [
      { type: 'CreateTenant', tenantId: table.tenantId, name: 'altered' },
      { type: 'SetRetention', tenantId: table.tenantId, retainBytes: 0 },
      { type: 'CreateTable', ...table, columns: { id: 'int', price: { type: 'int', default: 2 } }, primaryKey: ['id'] },
      { type: 'InsertMany', ...table, rows: Array.from({ length: rows }, (_, id) => ({ id })) },
    ],
    [{ type: 'AlterTable', ...table, ...change }, { type: 'Checkpoint' }],
  ];
}

async function provokeRejections(db: Database, version: number): Promise<void> {
  await db.exec(before);
  for (const [code, commands] of Object.values(version === 1 ? rejections : allRejections).flatMap((byCode) =>
    Object.entries(byCode),
  )) {
    // A node runs a call before the kernel can reject it.
    if (commands.at(-1)?.type === 'Invoke') continue;
    if (commands.length > provokingCommandsMax || show(toJson(commands)).length > provokingCharactersMax) continue;
    // The SDK of 0.3.0 needs `commands` in every transaction.
    const sent = commands.map((each) => ('failure' in each ? { commands: [], ...each } : each));
    // This node takes no deploys.
    const expected = commands.at(-1)?.type === 'StoreRelease' ? 'PermissionDenied' : code;
    expect((await db.exec(sent)).at(-1)).toMatchObject({ error: { code: expected } });
    if (code === 'QuotaExceeded') await db.exec(resetBudget);
    else if (commands.length > 1) await db.exec([{ type: 'DeleteTenant', tenantId: 1 }, ...before]);
  }
}

const isCheckpoint = ({ type }: CommandInput): boolean => type === 'Checkpoint';

export async function runWorkload(db: Database, version: number): Promise<void> {
  await provokeRejections(db, version);
  if (version >= 3) await runBankWorkload(db, bankTenantId);
  if (version >= 4) await runLibraryWorkload(db, libraryTenantId);
  if (version === 1) for (const command of [...accepted, { type: 'Compact' } as const]) await db.exec(command);
  // From version 2 a Compact would erase the start of the log, which the backup needs. The checkpoint comes last, so
  // that it holds every kind of state.
  else {
    for (const command of [...accepted.filter((each) => !isCheckpoint(each)), ...acceptedFromVersion2])
      await db.exec(command);
    if (version >= 5) await runVersion5(db);
    if (version >= 6) await runVersion6(db);
    await db.exec({ type: 'Checkpoint' });
  }
  const table = db.tenant(tenantId).table(at.table);
  await expect(table.delete({ id: 3 }, { idempotencyKey: 'request-1' })).rejects.toMatchObject({
    code: 'DuplicateIdempotencyId',
  });
  await (await db.tenant(tenantId).lock('report')).release();
  await table.insert({ id: 6, name: 'expires' }, { ttlMs: 1 });
  await waitFor('the row to expire', async () => ((await table.get({ id: 6 })) === null ? true : undefined), {
    everyMs: 500,
  });
}

const showValue = (value: unknown): string => show(toJson(value));

const queries: readonly QueryInput[] = [
  at,
  { ...at, select: ['id', '$version', '$expiresAt'] },
  { ...at, where: { name: { gte: 'G' } }, orderBy: ['name'] },
  { ...at, groupBy: ['b'], aggregates: { n: 'count', last: { max: 'name' } } },
  { tenantId, table: 'wards' },
];

const queriesFromVersion2: readonly QueryInput[] = [
  jobs,
  { ...at, where: { 'doc.a[0]': 1 }, select: ['*', '$version'], nulls: 'sql' },
  // Finished timers are removed after a while.
  { tenantId, table: '$timers', where: { state: 'pending' } },
  { tenantId: 0, table: '$revocations' },
];

const inBank = (table: string, more: object = {}): QueryInput => ({ tenantId: bankTenantId, table, ...more });

const queriesFromVersion3: readonly QueryInput[] = [
  inBank('accounts', { with: { owner: true, entries: true } }),
  inBank('owners', { where: { email: { eq: 'ZOË1@EXAMPLE.COM', ignoreCase: true } } }),
  inBank('entries', { where: { 'account.kind': 'current' }, aggregates: { total: { sum: 'amount' } } }),
  inBank('$timers', { where: { state: 'pending' } }),
];

const queriesFromVersion5: readonly QueryInput[] = [
  {
    tenantId: libraryTenantId,
    table: 'articles',
    search: { index: 'words', text: 'keyed coffee', match: 'any' },
    select: ['id'],
    limit: 5,
  },
];

const queriesFromVersion6: readonly QueryInput[] = [
  { tenantId, table: '$timers', where: { timer: 'failed' }, select: ['timer', 'state', 'failedDueAt', 'input'] },
  { tenantId, table: '$issuedIds' },
];

/** The rows that the workload leaves, read by key, by index, grouped and through the projection. */
export async function readRows(db: Database, version: number): Promise<string[]> {
  const byVersion = [
    queries,
    queriesFromVersion2,
    queriesFromVersion3,
    libraryQueries(libraryTenantId),
    queriesFromVersion5,
    queriesFromVersion6,
  ];
  const answers = await Promise.all(
    byVersion.slice(0, version).flatMap((added) => added.map((query) => db.query(query))),
  );
  return answers.flatMap(({ rows }) => rows.map(showValue));
}

/** The history of the table, which ends when row 6 expires, and from version 2 the retained messages. */
export async function readChanges(db: Database, version: number): Promise<string[]> {
  const changes: string[] = [];
  for await (const { position, timestamp, change, before, after } of db.watch(at, { from: 0 })) {
    changes.push(showValue({ position, timestamp, change, before, after }));
    if (before?.['id'] === 6) break;
  }
  if (version === 1) return changes;
  for (const [filter, count] of [
    [{ topic: 'news' }, 2],
    [{ inbox: 'ada' }, 1],
  ] as const) {
    const end = changes.length + count;
    for await (const { position, timestamp, after } of db.watch({ tenantId, table: null, ...filter }, { from: 0 })) {
      if (changes.push(showValue({ position, timestamp, after })) === end) break;
    }
  }
  return changes;
}
