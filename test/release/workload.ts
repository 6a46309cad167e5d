import type { CommandInput, Database, QueryInput } from '@kimberlite/client';
import { waitFor } from '@kimberlite/drill';
import { toJson } from '@kimberlite/wire';
import { expect } from 'vitest';
import { before, rejections } from '../../packages/kernel/test/rejections.ts';
import { show } from '../golden/golden-text.ts';

// The calls that were recorded in the fixtures.

const tenantId = 7;
const at = { tenantId, table: 'values' } as const;
const resetBudget: CommandInput = { type: 'SetBudget', budgetBytes: 100_000_000 };
/** Rejections that need more commands than this would bloat the fixtures. `generated.ts` covers them. */
const provokingCommandsMax = 32;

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
  { type: 'Compact' },
];

async function provokeRejections(db: Database): Promise<void> {
  await db.exec(before);
  for (const [code, commands] of Object.values(rejections).flatMap((byCode) => Object.entries(byCode))) {
    if (commands.length > provokingCommandsMax) continue;
    expect((await db.exec(commands)).at(-1)).toMatchObject({ error: { code } });
    if (code === 'QuotaExceeded') await db.exec(resetBudget);
    else if (commands.length > 1) await db.exec([{ type: 'DeleteTenant', tenantId: 1 }, ...before]);
  }
}

export async function runWorkload(db: Database): Promise<void> {
  await provokeRejections(db);
  for (const command of accepted) await db.exec(command);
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

/** The rows that the workload leaves, read by key, by index, grouped and through the projection. */
export async function readRows(db: Database): Promise<string[]> {
  const answers = await Promise.all(queries.map((query) => db.query(query)));
  return answers.flatMap(({ rows }) => rows.map(showValue));
}

/** The history of the table, which ends when row 6 expires. */
export async function readChanges(db: Database): Promise<string[]> {
  const changes: string[] = [];
  for await (const { position, timestamp, change, before, after } of db.watch(at, { from: 0 })) {
    changes.push(showValue({ position, timestamp, change, before, after }));
    if (before?.['id'] === 6) break;
  }
  return changes;
}
