import { connect, type Database, type RowChange, type Watch } from '@kimberlite/client';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { startCli } from '../../support/cli.ts';
import { startCluster, type TestCluster } from '../../support/cluster.ts';

// Watches on real processes, some of which are killed.

vi.setConfig({ testTimeout: 180_000 });

const columns = { id: 'int', text: 'text' } as const;
let cluster: TestCluster;
let db: Database;

beforeAll(async () => {
  const settings = { checkpointInterval: 64, logLevel: 'warn' };
  cluster = await startCluster({ settings });
  db = await cluster.connect({ timeoutMs: 90_000 });
  for (const tenantId of [1, 2]) {
    await db.createTenant({ tenantId, name: `tenant ${tenantId}` });
    await db.tenant(tenantId).createTable('t', { columns, primaryKey: ['id'] });
  }
}, 240_000);
afterAll(() => cluster?.destroy());

/** Reads changes up to the one that inserts this id. */
async function readUntil(watch: Watch, id: number): Promise<RowChange[]> {
  const changes: RowChange[] = [];
  for await (const change of watch) {
    changes.push(change);
    if (change.after?.['id'] === id) break;
  }
  return changes;
}

test('a watch yields every change once and in order while each node in turn is killed', async () => {
  const table = db.tenant(1).table('t');
  const rows = 600;
  // Each client picks its own replica. One reads nothing until the end.
  const clients = await Promise.all(
    [0, 1, 2, 3].map(() => connect({ endpoints: cluster.endpoints, timeoutMs: 90_000 })),
  );
  const watches = clients.map((client) => client.tenant(1).table('t').watch({ from: 0 }));
  const late = watches.pop();
  const seen = watches.map((watch) => readUntil(watch, rows));
  const positions: number[] = [];
  for (let id = 1; id <= rows; id++) {
    if (id % 200 === 100) {
      const victim = (id - 100) / 200;
      await cluster.signal(victim, 'SIGKILL');
      cluster.start(victim);
    }
    positions.push((await table.insert({ id, text: `row ${id}` })).position);
  }
  const expected = positions.map((position, i) => [position, i + 1]);
  const pairsOf = (changes: readonly RowChange[]) => changes.map(({ position, after }) => [position, after?.['id']]);
  for (const changes of await Promise.all(seen)) expect(pairsOf(changes)).toEqual(expected);
  if (late === undefined) throw new Error('there are four');
  expect(pairsOf(await readUntil(late, rows))).toEqual(expected);
  await Promise.all(clients.map((client) => client.close()));
});

test('a watch without a position starts with the writes that follow its call', async () => {
  const table = db.tenant(2).table('t');
  await table.insert({ id: 1, text: 'before' });
  const watch = table.watch({ where: { text: 'after' } });
  await Promise.all([table.insert({ id: 2, text: 'other' }), table.insert({ id: 3, text: 'after' })]);
  await table.update({ id: 3 }, { text: 'changed' });
  const changes: unknown[] = [];
  for await (const { change, before, after } of watch) {
    changes.push([change, before?.['text'] ?? null, after?.['text'] ?? null]);
    if (change === 'update') break;
  }
  expect(changes).toEqual([
    ['insert', null, 'after'],
    ['update', 'after', 'changed'],
  ]);
});

test('a change names the session that made it, which $sessions lists', async () => {
  const other = await connect({ endpoints: cluster.endpoints, timeoutMs: 90_000 });
  const watch = db.tenant(2).watch();
  const { timestamp } = await other.tenant(2).table('t').insert({ id: 20, text: 'from elsewhere' });
  const [change] = await readUntil(watch, 20);
  const sessions = { tenantId: 0, table: '$sessions' } as const;
  const { rows } = await db.query({ ...sessions, where: { session: change?.session ?? 0 } });
  expect(rows).toMatchObject([{ requestNumber: 1, lastAt: timestamp, outcomes: 1 }]);
  // A query in the log must give the same answer on every replica, so it cannot read $sessions.
  await expect(db.exec({ type: 'Query', ...sessions })).rejects.toMatchObject({ code: 'StateTransitionFailed' });
  await other.close();
});

test('watching a projection is rejected at once, with the name of its table', async () => {
  await db.tenant(2).createProjection('counted', { table: 't', aggregates: { rows: 'count' } });
  const changes = db.tenant(2).table('counted').watch()[Symbol.asyncIterator]();
  await expect(changes.next()).rejects.toMatchObject({
    code: 'InvalidCommand',
    message: expect.stringContaining('"t"'),
  });
});

test('the changes of a transaction arrive in one batch', async () => {
  const watch = db.tenant(2).watch();
  const { position } = await db.tenant(2).transaction((tx) => {
    tx.table('t').insert({ id: 10, text: 'a' }).insert({ id: 11, text: 'b' }).delete({ id: 10 });
  });
  for await (const batch of watch.batches()) {
    if (batch.changes.length === 0) continue;
    expect(batch.position).toBe(position);
    expect(batch.changes.map(({ change }) => change)).toEqual(['insert', 'insert', 'delete']);
    break;
  }
});

test('a watch that would have a gap ends with Resync, and one on a missing name fails at once', async () => {
  const first = async (watch: Watch): Promise<unknown> => {
    for await (const change of watch) return change;
    return 'nothing';
  };
  const clinic = db.tenant(2);
  await expect(first(clinic.watch({ from: 1_000_000 }))).rejects.toMatchObject({ code: 'Resync' });
  await expect(first(clinic.table('none').watch())).rejects.toMatchObject({ code: 'TableNotFound' });
  await expect(first(clinic.table('t').watch({ where: { none: 1 } }))).rejects.toMatchObject({
    code: 'ColumnNotFound',
  });
  const some = clinic
    .table('t')
    .watch({ where: { text: 'some' } })
    [Symbol.asyncIterator]();
  const shown = some.next();
  await clinic.table('t').insert({ id: 30, text: 'some' });
  expect(await shown).toMatchObject({ value: { after: { id: 30 } } });
  const unfit = expect(some.next()).rejects.toMatchObject({
    code: 'Resync',
    message: expect.stringContaining('unknown column "text" for table "t"; available columns: id, body'),
  });
  await clinic.alterTable('t', { rename: { text: 'body' } });
  await unfit;
  const gone = first(clinic.watch());
  // The query ensures that the watch has its start position before the tenant is deleted.
  await clinic.table('t').query();
  await db.deleteTenant(2);
  await expect(gone).rejects.toMatchObject({ code: 'Resync' });
});

test('kimberlite watch shows a past value by the type that its column had', async () => {
  await db.createTenant({ tenantId: 40, name: 'altered' });
  for (const command of [
    { type: 'CreateTable', columns: { id: 'int', n: 'int', at: 'timestamp' }, primaryKey: ['id'] },
    { type: 'Insert', row: { id: 1, n: 7, at: 0 } },
    { type: 'AlterTable', drop: ['n'] },
    { type: 'AlterTable', rename: { at: 'n' } },
  ])
    await db.exec({ tenantId: 40, table: 't', ...command });
  const watch = startCli(['watch', '--tenant', '40', '--from', '0', '--endpoints', cluster.endpoints.join(',')]);
  onTestFinished(async () => {
    watch.signalGroup('SIGINT');
    await watch.ended;
  });
  await watch.prints('}');
  expect(watch.out).toContain('{"id":1,"n":7,"at":"1970-01-01T00:00:00Z"}');
});

test('kimberlite watch prints one line per change until Ctrl-C', async () => {
  const args = ['--endpoints', cluster.endpoints.join(',')];
  const json = startCli(['watch', 't', '--tenant', '1', '--from', '0', '--json', ...args]);
  const text = startCli(['watch', 't', ...args, '--from', '0']);
  const some = startCli(['watch', 't', ...args, '--from', '0', '--where', '{"id":{"gt":599}}']);
  await json.prints('"row 600"');
  await text.prints('"row 600"');
  await some.prints('"row 600"');
  await db.tenant(1).table('t').delete({ id: 600 });
  await json.prints('"delete"');
  await some.prints('delete');
  for (const each of [json, text, some]) each.signalGroup('SIGINT');
  expect(await json.ended).toEqual({ code: 0, signal: null });
  expect(await text.ended).toEqual({ code: 0, signal: null });
  expect(some.out.trim().split('\n')).toHaveLength(2);
  const lines = json.out
    .trim()
    .split('\n')
    .map((each) => JSON.parse(each) as RowChange);
  expect(lines).toHaveLength(601);
  expect(lines[600]).toMatchObject({ table: 't', change: 'delete', before: { id: 600, text: 'row 600' }, after: null });
  expect(json.err).toBe('');
});
