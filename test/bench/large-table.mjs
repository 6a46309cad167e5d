import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor } from '@kimberlite/drill';
import { range } from './servers.mjs';

export const patient = { timeoutMs: 600_000 };
/** The largest that every release accepts. */
const usualBudgetBytes = 20 * 2 ** 30;
const batchBytes = 500_000;

/** Creates table `t` of tenant 1, with ids from 0. If `valuesOf` gives a `token` beside the `text`, it gets an index. */
export async function createFilledTable(db, rows, valuesOf, retainBytes = 0) {
  const { text, token } = valuesOf();
  await db.exec({ type: 'SetBudget', budgetBytes: Math.max(usualBudgetBytes, rows * (text.length + 200)) });
  await db.createTenant({ tenantId: 1, name: 'bench' });
  if (retainBytes > 0) await db.exec({ type: 'SetRetention', tenantId: 1, retainBytes });
  const columns = { id: 'int', text: typeof text === 'string' ? 'text' : 'bytes', ...(token && { token: 'uuid' }) };
  await db.tenant(1).createTable('t', { columns, primaryKey: ['id'] });
  if (token) await db.exec({ type: 'CreateIndex', tenantId: 1, table: 't', index: 'by_token', columns: ['token'] });
  const table = db.tenant(1).table('t');
  const count = Math.ceil(batchBytes / (text.length + 60));
  for (let from = 0; from < rows; from += count) {
    const batch = range(Math.min(count, rows - from)).map((i) => ({ id: from + i, ...valuesOf() }));
    await table.insertMany(batch, patient);
  }
  return table;
}

/** Takes a checkpoint, and waits until every node has it. */
export async function checkpoint(db, cluster) {
  const { op } = await db.exec({ type: 'Checkpoint' }, patient);
  const isDone = async () => (await cluster.statuses()).every((status) => status?.checkpoint >= op) || undefined;
  await waitFor('the checkpoint', isDone, patient);
}

export function diskMiB(dataDir, prefix = '') {
  const files = readdirSync(dataDir).filter((file) => file.startsWith(prefix));
  const sizes = files.map((file) => statSync(join(dataDir, file), { throwIfNoEntry: false })?.size ?? 0);
  return Math.round(sizes.reduce((sum, size) => sum + size, 0) / 2 ** 20);
}
