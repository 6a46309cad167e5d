import type { CommandInput, Database, QueryInput } from '@kimberlite/client';
import { waitFor } from '@kimberlite/drill';
import { expect } from 'vitest';
import { bankTables, ticksOf } from './bank.ts';

// A tenant with what protocol version 4 added: a text index, computed columns and started actions. Do not change it.

const words = ['green', 'Grüner', 'tea', 'teas', 'black', 'Straße', 'µm', '漢字', "don't", '3.14', 'coffee'];
const textOf = (id: number, length: number): string =>
  Array.from({ length }, (_, i) => words[(id * (i + 1) + i * i) % words.length]).join(' ');

/** Articles with these ids. */
export const articles = (from: number, count: number): { id: number; title: string; body: string }[] =>
  Array.from({ length: count }, (_, i) => ({ id: from + i, title: textOf(from + i, 2), body: textOf(from + i, 12) }));

const delivery = (tenantId: number, runId: string, options: object): CommandInput => ({
  type: 'StartAction',
  tenantId,
  name: 'deliver',
  input: JSON.stringify({ timer: runId }),
  runId,
  ...options,
});

/** A write whose outcome stays remembered under its key. */
export const keyedArticle = (tenantId: number): CommandInput => ({
  type: 'Insert',
  tenantId,
  table: 'articles',
  row: { id: -1, title: 'Keyed tea' },
  idempotencyId: 'article-1',
});

/** Creates the tenant, with one pending and one failed action. */
export function library(tenantId: number, rows: number): CommandInput[] {
  const at = { tenantId, table: 'articles' } as const;
  const columns = { id: 'int', title: 'text', body: 'text?', price: { type: 'decimal', default: '2.5' } } as const;
  return [
    { type: 'CreateTenant', tenantId, name: 'library' },
    { type: 'CreateTable', ...at, columns, primaryKey: ['id'] },
    { type: 'CreateIndex', ...at, index: 'words', search: ['title', 'body'] },
    { type: 'CreateIndex', ...at, index: 'by_title', columns: ['title'], ignoreCase: true },
    { type: 'InsertMany', ...at, rows: articles(1, rows) },
    keyedArticle(tenantId),
    {
      type: 'UpdateWhere',
      ...at,
      where: { id: { lt: 5 } },
      assign: { price: { round: [{ multiply: ['price', 1.1] }, 1] } },
    },
    { type: 'DeleteWhere', ...at, computed: { rest: { remainder: ['id', 7] } }, where: { rest: 0 } },
    delivery(tenantId, 'pending', { at: '2200-01-01' }),
    delivery(tenantId, 'failed', { error: 'refused' }),
  ];
}

export const libraryQueries = (tenantId: number): QueryInput[] => [
  { tenantId, table: 'articles', search: { index: 'words', text: 'GRÜNER tea' }, select: ['id'], limit: 10 },
  { tenantId, table: 'articles', where: { title: { prefix: 'ΜM', ignoreCase: true } }, select: ['id'], limit: 3 },
  { tenantId, table: 'articles', computed: { twice: { add: ['price', 'price'] } }, offset: 2, limit: 3 },
  {
    tenantId,
    table: 'articles',
    aggregates: { n: 'count', total: { sum: 'price' }, mean: { divide: ['total', 'n'] } },
  },
  { tenantId, table: '$actions', select: ['runId', 'action', 'input', 'state', 'attempts', 'lastError'] },
];

/** Leaves in the log a started action that fails once, the commands for actions, and a freeze. */
export async function runLibraryWorkload(db: Database, tenantId: number): Promise<void> {
  for (const command of [...library(tenantId, 250), ...bankTables(tenantId).slice(-1)]) await db.exec(command);
  await db.tenant(tenantId).functions().notify({ timer: 'notified' });
  await db.exec(delivery(tenantId, 'retried', { error: 'refused', backoffMs: 1 }));
  await db.exec({ type: 'RetryAction', tenantId, runId: 'retried' });
  await db.exec(delivery(tenantId, 'cancelled', { afterMs: 60_000 }));
  await db.exec({ type: 'CancelAction', tenantId, runId: 'cancelled' });
  // Each poll is recorded, so there are few.
  const left = async () => (await db.query({ tenantId, table: '$actions', select: ['runId'] })).rows.length;
  await waitFor('the actions', async () => (await left()) === 2 || undefined, { everyMs: 1000 });
  expect([await ticksOf(db, tenantId, 'notified'), await ticksOf(db, tenantId, 'retried')]).toEqual([1, 1]);
  await db.exec({ type: 'FreezeTenant', tenantId, frozen: true });
  await expect(db.tenant(tenantId).table('articles').delete({ id: 1 })).rejects.toMatchObject({ code: 'TenantFrozen' });
  await db.exec({ type: 'FreezeTenant', tenantId, frozen: false });
}

/** The first attempt of this action never ends, so the node is killed while it holds the lease. */
export const runningAction = (tenantId: number): CommandInput =>
  delivery(tenantId, 'running action', { input: '{"timer":"running action","hangs":true}' });

/** The node is killed before this action is due. */
export const overdueAction = (tenantId: number, atUs: number): CommandInput =>
  delivery(tenantId, 'overdue action', { at: atUs, backoffMs: 1 });
