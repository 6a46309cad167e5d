import { connect, type Database, type RowChange, type Watch } from '@kimberlite/client';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { startCli } from '../../support/cli.ts';
import { startCluster, type TestCluster } from '../../support/cluster.ts';

// Watches on real processes, while those die.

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

test('a watch tells every change once and in order while each node in turn is killed', async () => {
  const table = db.tenant(1).table('t');
  const rows = 600;
  // Each begins at a replica of its own choosing; one reads nothing until the end.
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
  const told = (changes: readonly RowChange[]) => changes.map(({ position, after }) => [position, after?.['id']]);
  for (const changes of await Promise.all(seen)) expect(told(changes)).toEqual(expected);
  if (late === undefined) throw new Error('there are four');
  expect(told(await readUntil(late, rows))).toEqual(expected);
  await Promise.all(clients.map((client) => client.close()));
});

test('without a position it begins with what is written after it was asked for', async () => {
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

test('a change names the session of who made it, and $sessions shows that', async () => {
  const other = await connect({ endpoints: cluster.endpoints, timeoutMs: 90_000 });
  const watch = db.tenant(2).watch();
  const { timestamp } = await other.tenant(2).table('t').insert({ id: 20, text: 'from elsewhere' });
  const [change] = await readUntil(watch, 20);
  const sessions = { tenantId: 0, table: '$sessions' } as const;
  const { rows } = await db.query({ ...sessions, where: { session: change?.session ?? 0 } });
  expect(rows).toMatchObject([{ requestNumber: 1, lastAt: timestamp, outcomes: 1 }]);
  // What every replica has to answer alike cannot ask for it.
  await expect(db.exec({ type: 'Query', ...sessions })).rejects.toMatchObject({ code: 'StateTransitionFailed' });
  await other.close();
});

test('a projection has no changes of its own, which is said at once', async () => {
  await db.tenant(2).createProjection('counted', { table: 't', aggregates: { rows: 'count' } });
  const changes = db.tenant(2).table('counted').watch()[Symbol.asyncIterator]();
  await expect(changes.next()).rejects.toMatchObject({
    code: 'InvalidCommand',
    message: expect.stringContaining('"t"'),
  });
});

test('the changes of a transaction come together', async () => {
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

test('what cannot be watched without a gap is told as Resync, what does not exist at once', async () => {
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
  // Its beginning is decided before the tenant goes.
  await clinic.table('t').query();
  await db.deleteTenant(2);
  await expect(gone).rejects.toMatchObject({ code: 'Resync' });
});

test('the command prints a line a change, and Ctrl-C ends it', async () => {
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
