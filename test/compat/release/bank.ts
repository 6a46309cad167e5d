import { writeFileSync } from 'node:fs';
import type { CommandInput, Database } from '@kimberlite/client';
import { waitFor } from '@kimberlite/drill';
import { expect } from 'vitest';

// The application's functions in the fixtures and the upgrade test, on tables with the types and constraints of
// protocol version 3. Their behaviour is part of the fixtures: do not change it.

const bankFunctions = `{
  open: mutation(z.object({ id: z.int(), email: z.string() }), ({ tx }, { id, email }) => {
    if (tx.table('accounts').get({ id }) !== null) return reject('Taken', { id });
    const owner = tx.table('owners').insert({ email }).row;
    tx.table('accounts').insert({ id, ownerId: owner.id, balance: '100.5' });
    return owner.id;
  }),
  transfer: mutation(z.object({ from: z.int(), to: z.int(), amount: z.string() }), ({ tx }, { from, to, amount }) => {
    const { rows } = tx.table('accounts').query({ where: { id: { in: [from, to] } } });
    if (rows.length < 2) return reject('NoAccount');
    tx.table('accounts').increment({ id: from }, { balance: '-' + amount });
    tx.table('accounts').increment({ id: to }, { balance: amount });
    tx.publish('transfers', { from, to });
    return tx.table('entries').insert({ accountId: from, amount }).row.id;
  }),
  later: mutation(z.object({ timer: z.string(), timing: z.any() }), ({ tx }, { timer, timing }) => {
    tx.schedule(timer, timing, 'tick', { timer });
  }),
  tick: mutation(z.object({ timer: z.string() }), ({ tx }, { timer }) => {
    tx.table('ticks').upsert({ timer, count: (tx.table('ticks').get({ timer })?.count ?? 0) + 1 });
  }, { role: 'timer' }),
  fail: mutation(z.object({}), () => {
    throw new Error('planted');
  }),
  summary: query(z.object({}), ({ tx }) => ({
    ...tx.table('accounts').query({ aggregates: { total: { sum: 'balance' } } }).rows[0],
    ...tx.table('entries').query({ aggregates: { entries: 'count' } }).rows[0],
  })),
}`;

/** From protocol version 4. The first attempt of `deliver` fails after its call has committed, or never ends. */
const actionFunctions = `{
  notify: mutation(z.object({ timer: z.string() }), ({ tx }, input) => tx.start('deliver', input, { backoffMs: 1 }).runId),
  deliver: action(z.object({ timer: z.string(), hangs: z.boolean().optional() }), async ({ call, attempt }, { timer, hangs }) => {
    await call('delivered', { timer });
    if (attempt > 1) return;
    if (hangs) await new Promise(() => {});
    throw new Error('refused');
  }, { role: 'internal' }),
  delivered: mutation(z.object({ timer: z.string() }), ({ tx }, { timer }) => {
    tx.table('ticks').upsert({ timer, count: (tx.table('ticks').get({ timer })?.count ?? 0) + 1 });
  }, { role: 'internal' }),
  total: action(z.object({}), async ({ call }) => (await call('summary', {})).total),
}`;

/** Writes the module for protocol `version` to `path`. A node resolves the default `entry` to its own release. */
export function writeBank(path: string, version: number, entry = 'kimberlite/functions'): string {
  const imports = `import { ${version >= 4 ? 'action, ' : ''}defineFunctions, mutation, query, reject, z } from '${entry}';`;
  const functions = version >= 4 ? `{ ...${bankFunctions}, ...${actionFunctions} }` : bankFunctions;
  writeFileSync(path, `${imports}\nexport default defineFunctions(${functions});\n`);
  return path;
}

export const bankTables = (tenantId: number): CommandInput[] => [
  {
    type: 'CreateTable',
    tenantId,
    table: 'owners',
    columns: { id: { type: 'uuid', generated: 'uuid' }, email: 'text' },
    primaryKey: ['id'],
  },
  {
    type: 'CreateIndex',
    tenantId,
    table: 'owners',
    index: 'by_email',
    columns: ['email'],
    unique: true,
    ignoreCase: true,
  },
  {
    type: 'CreateTable',
    tenantId,
    table: 'accounts',
    columns: {
      id: 'int',
      ownerId: 'uuid?',
      balance: 'decimal',
      kind: { type: 'text', values: ['current', 'savings'], default: 'current' },
    },
    primaryKey: ['id'],
    references: { owner: { columns: ['ownerId'], table: 'owners', onDelete: 'setNull' } },
    checks: { covered: { balance: { gte: 0 } } },
  },
  {
    type: 'CreateTable',
    tenantId,
    table: 'entries',
    columns: { id: { type: 'int', generated: 'id' }, accountId: 'int', amount: 'decimal' },
    primaryKey: ['id'],
    references: { account: { columns: ['accountId'], table: 'accounts', onDelete: 'cascade' } },
  },
  { type: 'CreateTable', tenantId, table: 'ticks', columns: { timer: 'text', count: 'int' }, primaryKey: ['timer'] },
];

/** A timer that calls `tick`, as the command that `tx.schedule` logs. */
export const tickTimer = (tenantId: number, timer: string, at: string | number, cron?: string): CommandInput => ({
  type: 'Schedule',
  tenantId,
  timer,
  at,
  call: { name: 'tick', input: JSON.stringify({ timer }), ...(cron && { cron, timeZone: 'Europe/Berlin' }) },
});

/** How often a timer has called `tick`. */
export const ticksOf = async (db: Database, tenantId: number, timer: string): Promise<number> =>
  Number((await db.tenant(tenantId).table('ticks').get({ timer }))?.['count'] ?? 0);

/** A call whose outcome stays remembered under its key. */
export const keyedTransfer = (db: Database, tenantId: number): Promise<unknown> =>
  db.tenant(tenantId).functions().transfer({ from: 1, to: 2, amount: '0.25' }, { idempotencyKey: 'transfer-1' });

async function callFunctions(db: Database, tenantId: number): Promise<void> {
  const api = db.tenant(tenantId).functions();
  for (const id of [1, 2, 3]) await api.open({ id, email: `Zoë${id}@example.com` });
  expect(await api.open({ id: 1, email: '' })).toMatchObject({ error: 'Taken' });
  const live = api.summary.live({})[Symbol.asyncIterator]();
  await live.next();
  await keyedTransfer(db, tenantId);
  expect((await live.next()).value).toEqual({ total: '301.5', entries: 1 });
  await live.return?.();
  await api.transfer({ from: 3, to: 1, amount: '1e-9' });
  expect(await api.summary({})).toMatchObject({ entries: 2 });
  for (const [code, call] of [
    ['UniqueViolation', () => api.open({ id: 4, email: 'ZOË1@example.com' })],
    ['CheckViolation', () => api.transfer({ from: 1, to: 2, amount: '1000' })],
    ['InvalidCommand', () => api.transfer({})],
    ['FunctionFailed', () => api.fail({})],
    ['FunctionNotFound', () => db.exec({ type: 'Invoke', tenantId, name: 'missing', input: '' })],
  ] as const) {
    await expect(call()).rejects.toMatchObject({ code });
  }
}

/**
 * Leaves the runs of a single and a cron timer in the log, a timer that failed for a missing function, and two pending
 * ones.
 */
async function runTimers(db: Database, tenantId: number): Promise<void> {
  const tenant = db.tenant(tenantId);
  await db.exec({ type: 'Schedule', tenantId, timer: 'lost', afterMs: 1, call: { name: 'missing', input: '' } });
  await tenant.functions().later({ timer: 'once', timing: { afterMs: 1 } });
  await tenant.schedule('seconds', { cron: '* * * * * *' }, 'tick', { timer: 'seconds' });
  // Each poll is recorded, so there are few.
  await waitFor('the cron timer', async () => (await ticksOf(db, tenantId, 'seconds')) || undefined, { everyMs: 500 });
  await tenant.cancel('seconds');
  await db.exec(tickTimer(tenantId, 'pending', '2200-01-01'));
  await db.exec(tickTimer(tenantId, 'pending cron', '2200-01-01', '0 3 * * MON'));
}

async function useConstraints(db: Database, tenantId: number): Promise<void> {
  const tenant = db.tenant(tenantId);
  const at = { tenantId, table: 'accounts' } as const;
  await expect(tenant.table('entries').insert({ accountId: 9, amount: 1 })).rejects.toMatchObject({
    code: 'ReferenceViolation',
  });
  await tenant.transact(async (tx) => {
    await tx.table('accounts').get({ id: 9 });
    await tx.table('accounts').query({ where: { balance: { gt: 100 } } });
    tx.table('accounts').update({ id: 2 }, { kind: 'savings' });
  });
  await db.exec({ type: 'Upsert', ...at, row: { id: 2, balance: '123456789012345678901234.5' }, merge: true });
  await db.exec({ type: 'AlterTable', ...at, change: { kind: { values: ['current', 'savings', 'loan'] } } });
  await db.exec({ type: 'AlterTable', tenantId, table: 'entries', addChecks: { positive: { amount: { gt: 0 } } } });
  await db.exec({ type: 'ClaimKey', tenantId, idempotencyId: 'list-1', fingerprint: 'f' });
  await db.exec({ type: 'Delete', ...at, key: { id: 3 } });
  await db.exec({ type: 'DeleteWhere', tenantId, table: 'owners', where: { email: { prefix: 'Zoë2' } } });
}

export async function runBankWorkload(db: Database, tenantId: number): Promise<void> {
  await db.createTenant({ tenantId, name: 'bank' });
  for (const command of bankTables(tenantId)) await db.exec(command);
  await callFunctions(db, tenantId);
  await runTimers(db, tenantId);
  await useConstraints(db, tenantId);
}
