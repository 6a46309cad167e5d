import { indexesPerTableMax } from '@kimberlite/kernel';
import { expect, test } from 'vitest';
import { type Attempt, DeployFixture, type Release } from './deploy-fixture.ts';

const fixture = new DeployFixture();

const release = (columns: object, steps: object[] = [], more = {}): Release => ({
  tables: [{ name: 't', columns: { id: 'int', ...columns }, primaryKey: ['id'], indexes: {}, ...more }],
  migration: { steps: steps.map((step, i) => ({ name: `s${i}`, table: 't', ...step })) },
});
const unique = (column: string) => ({ indexes: { once: { columns: [column], unique: true } } });
const insert = async (row: object) => expect(await fixture.use('t', 'insert', row)).toEqual({ rows: [] });
const stored = async (tenantId = fixture.tenantId) => (await fixture.db.query({ tenantId, table: 't' })).rows;
const summary = async (next: Release, attempt?: Attempt) => (await fixture.plan(next, attempt)).summary();
const containing = (...texts: string[]) => texts.map((text) => expect.stringContaining(text));
const forced = { stopsAtConflict: false };

test("one tenant's rows stop a deploy before any tenant's column is renamed, required or dropped", async () => {
  const first = release({ a: 'text', b: 'text?', c: 'text', code: 'int' });
  await fixture.begin(first);
  const row = { id: 1, a: 'a', b: 'b', c: 'c', code: 0 };
  await insert(row);
  await fixture.begin(first);
  for (const id of [1, 2]) await insert({ ...row, id });
  const tenants = [fixture.tenantId - 1, fixture.tenantId];
  const next = release(
    { z: 'text', b: 'text', code: 'int' },
    [{ rename: { a: 'z' } }, { drop: ['c'] }],
    unique('code'),
  );
  await expect(fixture.deploy(next, { tenants })).rejects.toThrow('once');
  expect(await stored(tenants[0])).toEqual([row]);
  await insert({ ...row, id: 3, b: null });
  await fixture.deploy(first, { tenants });
});

test('a unique index on a backfilled column fails before that column is required', async () => {
  await fixture.begin(release({}));
  for (const id of [1, 2]) await insert({ id });
  const next = release({ slug: 'text' }, [{ backfill: { slug: 'same' } }], unique('slug'));
  await expect(fixture.deploy(next, forced)).rejects.toThrow('once');
  await insert({ id: 3 });
});

test('a deploy that fails halfway reports what it has changed, and the old code can be deployed again', async () => {
  const first = release({ a: 'int' });
  await fixture.begin(first);
  for (const id of [1, 2]) await insert({ id, a: 0 });
  const lines: string[] = [];
  const next = release({ b: 'int' }, [{ rename: { a: 'b' } }], unique('b'));
  await expect(fixture.deploy(next, { report: (line) => lines.push(line) })).rejects.toThrow('once');
  expect(lines).toContainEqual(expect.stringContaining('rename'));
  await fixture.deploy({ ...first, migration: { steps: [], extraColumns: 'keep' } });
  await insert({ id: 3, a: 7 });
  expect(await stored()).toContainEqual({ id: 3, b: 7 });
});

const text = { a: 'text' };
const words = (...columns: string[]) => ({ indexes: { words: { columns, search: true } } });
const parent = { references: { parent: { columns: ['a'], table: 't' } } };

test.each([
  ['a rename', release(text), release({ b: 'text' }, [{ rename: { a: 'b' } }]), null],
  ['a drop', release(text), release({}, [{ drop: ['a'] }]), 'cannot find the column t.a'],
  [
    'a dropped text index',
    release(text, [], words('a')),
    release({ a: 'text' }, [{ dropIndexes: ['words'] }]),
    'cannot search',
  ],
  ['a wider type', release({ a: 'int' }), release({ a: 'float' }), 'expects int in t.a'],
  ['a nullable column', release(text), release({ a: 'text?' }), 'cannot read rows that have null'],
  ['a required column', release({ a: 'text?' }), release(text), 'cannot write null'],
  ['a removed default', release({ a: { type: 'text', default: '' } }), release(text), 'relies on a default'],
  [
    'a backfill with a default',
    release({}),
    release({ a: { type: 'text', default: '' } }, [{ backfill: { a: 'x' } }]),
    null,
  ],
  ['a unique index', release(text), release(text, [], unique('a')), null],
])('%s needs no --force, and its rollback is checked', async (_name, first, next, problem) => {
  await fixture.begin(first);
  await fixture.deploy(next);
  const back = fixture.deploy(first, { isRollback: true });
  await (problem === null ? back : expect(back).rejects.toThrow(problem));
});

test.each([
  ['cannot insert rows', release({}), release(text, [{ backfill: { a: 'x' } }])],
  ['expects int in t.a, not text', release({ a: 'int' }), release(text)],
  ['cannot find the column t.a', release(text), release({ a: 'text?' }, [{ drop: ['a'] }])],
  ['while its values are overwritten', release(text), release(text, [{ backfill: { a: 'x' }, overwrite: true }])],
  [
    'cannot search',
    release(text, [], words('a')),
    release({ b: 'text?', ...text }, [{ dropIndexes: ['words'] }], words('a', 'b')),
  ],
  ['cannot follow', release({ a: 'int?' }, [], parent), release({ a: 'int?' }, [{ dropReferences: ['parent'] }])],
  ['the same default', release({}), release({ a: { type: 'int', default: 0 } }, [], unique('a'))],
])('a conflict is announced first, and needs --force: %s', async (problem, first, next) => {
  await fixture.begin(first);
  const between = () => Promise.reject(new Error('it has begun'));
  await expect(fixture.deploy(next, { between })).rejects.toThrow(problem);
  const lines: string[] = [];
  await fixture.deploy(next, { report: (line) => lines.push(line), ...forced });
  expect(lines[0]).toContain(problem);
  expect(await summary(next)).toMatchObject({ before: [], after: [], conflicts: [], warnings: [] });
});

test('a rollback does not take a new column for the dropped one of that name', async () => {
  await fixture.begin(release({ a: 'text?' }));
  for (const columns of [{}, { a: 'text?' }]) await fixture.deploy(release(columns, [{ drop: ['a'] }]));
  await expect(fixture.deploy(release({ a: 'text?' }), { isRollback: true })).rejects.toThrow(
    'cannot find the column t.a',
  );
});

test('a rename is a conflict on nodes of release 0.5.0, which do not name their tables either', async () => {
  await fixture.begin(release(text));
  const next = release({ b: 'text' }, [{ rename: { a: 'b' } }]);
  const { conflicts } = await summary(next, { hasFormerNames: false, outgoing: {} });
  expect(conflicts).toEqual(containing('cannot find the column t.a', 'cannot insert'));
});

test('rows that are inserted up to the switch are backfilled before their source is dropped', async () => {
  const first = release({ a: 'int' });
  const next = release({ b: 'int?' }, [{ backfill: { b: ({ a }) => -a } }, { drop: ['a'] }]);
  await fixture.begin(first);
  expect((await summary(next)).conflicts).toEqual(containing('may update t.a too late'));
  const expected: object[] = [];
  const between = async (): Promise<void> => {
    const [id, isOld] = [expected.length + 1, fixture.inForce === first];
    expected.push({ id, b: isOld ? -id : null });
    await insert(isOld ? { id, a: id } : { id });
  };
  await fixture.deploy(next, { between, ...forced });
  expect(await stored()).toEqual(expected);
});

test('a check waits for the backfill that adds its column in place of a dropped one', async () => {
  await fixture.begin(release(text));
  const steps = [{ drop: ['a'] }, { backfill: { a: 1 } }];
  await fixture.deploy(release({ a: 'int?' }, steps, { checks: { positive: { a: { gt: 0 } } } }), forced);
});

test('a drop that makes space under a limit precedes the addition', async () => {
  const indexes = (from: number) => ({
    indexes: Object.fromEntries(
      Array.from({ length: indexesPerTableMax }, (_, i) => [`i${from + i}`, { columns: ['a'] }]),
    ),
  });
  await fixture.begin(release(text, [], indexes(0)));
  await fixture.deploy(release(text, [{ dropIndexes: ['i0'] }], indexes(1)));
});

const pair = { a: 'text?', b: 'text?' };
const swap = [{ rename: { a: 'spare' } }, { rename: { b: 'a' } }, { rename: { spare: 'b' } }];
const inVersion = (version: number, { tables, migration }: Release) => ({
  tables,
  migration: { ...migration, version },
});

test('a release without a version keeps its columns when it removes the step that freed a name', async () => {
  await fixture.begin(release({ a: 'text?' }));
  await fixture.deploy(release(pair, [{ rename: { a: 'b' } }]));
  await fixture.deploy(release(pair));
  await insert({ id: 1, a: 'a', b: 'b' });
  expect(await stored()).toEqual([{ id: 1, a: 'a', b: 'b' }]);
});

test('removing the steps of a swap is a conflict without a version', async () => {
  await fixture.begin(release(pair));
  await fixture.deploy(release(pair, swap));
  await expect(fixture.deploy(release(pair))).rejects.toThrow('would use t.b as its column a');
  await fixture.deploy(inVersion(1, release(pair)));
});

test.each([
  ['a swap', swap, 'would take another column for t.a'],
  ['a drop', [{ drop: ['a'] }], 'cannot find the column t.a'],
])('%s that reuses a name within one version is a conflict in both directions', async (_name, steps, problem) => {
  const [first, next] = [inVersion(1, release(pair)), inVersion(1, release(pair, steps))];
  await fixture.begin(first);
  await expect(fixture.deploy(next)).rejects.toThrow(problem);
  await fixture.deploy(next, forced);
  await expect(fixture.deploy(first, { isRollback: true })).rejects.toThrow(problem);
});

test.each([{}, { tables: [] }])('a rename is announced to a release that exports %j', async (exports) => {
  await fixture.begin(release({ a: 'text?' }));
  const steps = [{ rename: { a: 'b' } }];
  const plain = await summary(release({ b: 'text?' }, steps), { outgoing: exports });
  expect(plain).toMatchObject({ conflicts: [], warnings: containing('does not export') });
  const conflicts = containing('would take another column for t.a');
  expect(await summary(release(pair, steps), { outgoing: exports })).toMatchObject({ conflicts });
  await fixture.deploy(release(pair, steps));
  expect(await summary(exports as Release, { isRollback: true })).toMatchObject({ conflicts });
});

test('a deploy that is overtaken during its last backfill drops nothing', async () => {
  await fixture.begin(release({ a: 'int?' }));
  let isOvertaken = false;
  const b = (): number => ((isOvertaken = true), 2);
  const plan = await fixture.plan(release({ b: 'int?' }, [{ backfill: { b } }, { drop: ['a'] }]), forced);
  const confirm = async (): Promise<void> => {
    if (isOvertaken) throw new Error('overtaken');
  };
  const finish = await plan.start(() => {}, confirm);
  await insert({ id: 1, a: 1 });
  await expect(finish()).rejects.toThrow('overtaken');
  expect(await stored()).toEqual([{ id: 1, a: 1, b: 2 }]);
});

// The index of the larger table is built in the background.
test.each([500, 12_000])(
  'without the edition, a full tenant of %i rows drops an index to afford another',
  async (size) => {
    const columns = { a: 'int', b: 'int' };
    const indexOn = (column: string) => ({ indexes: { [`by_${column}`]: { columns: [column] } } });
    await fixture.begin(release(columns, [], indexOn('a')));
    const { db, tenantId } = fixture;
    for (let from = 0; from < size; from += 500) {
      const rows = Array.from({ length: 500 }, (_, i) => ({ id: from + i, a: i, b: i }));
      await db.tenant(tenantId).table('t').insertMany(rows);
    }
    const [{ usedBytes }] = (await db.query({ tenantId: 0, table: '$tenants', where: { tenantId } })).rows;
    await db.exec({ type: 'SetQuota', tenantId, quotaBytes: Number(usedBytes) + size * 16 });
    const next = release(columns, [{ dropIndexes: ['by_a'] }], indexOn('b'));
    const lines: string[] = [];
    await fixture.deploy(next, { mayDropEarly: true, report: (line) => lines.push(line) });
    expect(lines[0]).toContain('lacks the space');
    expect((await db.query({ tenantId, table: '$indexes' })).rows).toMatchObject([{ index: 'by_b', state: 'ready' }]);
  },
);
