import type { MigrationStep, Row, TableDefinition, Tenant } from '@kimberlite/client';
import { describe, expect, test } from 'vitest';
import { columnsOf, range, rowsOf, table, useNode } from './migration-fixture.ts';

const node = useNode();
const nothing = { changes: [], refused: [] };

async function tenantWith(definition: TableDefinition, rows: readonly Row[]): Promise<Tenant> {
  const tenant = await node.newTenant();
  await tenant.migrate(definition);
  await tenant.table(definition.name).insertMany(rows);
  return tenant;
}

describe('steps', () => {
  // `age` is replaced by a column of the same name, so repeating a rename or a drop would lose data.
  const before = table('t', { age: 'text', n: 'int' }, { indexes: { by_age: { columns: ['age'] } } });
  const after = table('t', { n: 'int', age: 'int' }, { indexes: { by_age: { columns: ['age'] } } });
  const steps: MigrationStep[] = [
    { name: 'index', table: 't', dropIndexes: ['by_age'] },
    { name: 'aside', table: after, rename: { age: 'old' } },
    { name: 'parse', table: 't', backfill: { age: (row: { old: string }) => Number(row.old) } },
    { name: 'drop', table: 't', drop: ['old'] },
    { name: 'double', table: 't', backfill: { n: (row: { n: number }) => row.n * 2 }, overwrite: true },
  ];
  const start = (count: number) =>
    tenantWith(
      before,
      range(count).map((id) => ({ id, age: String(id), n: id })),
    );
  const plan = [
    'step "index": drop index by_age',
    'step "aside": rename column t.age to old',
    'step "parse": add column t.age int?',
    'step "parse": backfill t.age',
    'step "parse": make column t.age required',
    'step "drop": drop column t.old',
    'step "double": overwrite t.n',
    'create index by_age on t (age)',
  ];

  async function expectMigrated(tenant: Tenant, count: number): Promise<void> {
    expect(await rowsOf(tenant, 't')).toEqual(range(count).map((id) => ({ id, age: id, n: 2 * id })));
    expect(await columnsOf(tenant, 't')).toEqual(['id int', 'n int', 'age int']);
    expect(await tenant.migrate(after, { steps })).toEqual(nothing);
  }

  /**
   * Runs `attempt` with a client that stops at its first command, then at its second, and so on, until none is left.
   */
  async function atEachCommand(attempt: (isThere: () => boolean) => Promise<void>): Promise<void> {
    let at = 0;
    for (; ; at++) {
      let count = 0;
      await attempt(() => count++ === at);
      if (count <= at) break;
    }
    expect(at).toBeGreaterThan(10);
  }

  const dying = (tenant: Tenant, isThere: () => boolean): Tenant =>
    node.intercepted(tenant, async (_, send) => {
      const done = await send();
      if (isThere()) throw new Error('died');
      return done;
    });
  const unlessDied = (error: Error): void => expect(error.message).toBe('died');

  test('run in order, as the dry run lists them', async () => {
    const tenant = await start(3);
    expect(await tenant.migrate(after, { steps, dryRun: true })).toEqual({ changes: plan, refused: [] });
    expect(await tenant.tables()).toHaveLength(1);
    expect(await tenant.migrate(after, { steps })).toEqual({ changes: plan, refused: [] });
    await expectMigrated(tenant, 3);
  });

  test('run once when several instances start together', async () => {
    const tenant = await start(600);
    const instances = await Promise.all(
      [{}, { ints: 'bigint' } as const, { nulls: 'sql' } as const].map((options) => node.another(tenant, options)),
    );
    const anyInts = [
      ...steps.slice(0, -1),
      {
        ...(steps.at(-1) as MigrationStep),
        backfill: { n: (row: Readonly<Record<string, unknown>>) => Number(row['n']) * 2 },
      },
    ];
    const results = await Promise.all(instances.map((each) => each.migrate(after, { steps: anyInts })));
    const changes = results.flatMap((result) => result.changes);
    expect(new Set(changes).size).toBe(changes.length);
    await expectMigrated(tenant, 600);
  });

  test('run once if an instance dies after any command', () =>
    atEachCommand(async (isThere) => {
      const tenant = await start(260);
      await dying(tenant, isThere).migrate(after, { steps }).catch(unlessDied);
      await tenant.migrate(after, { steps });
      await expectMigrated(tenant, 260);
    }));

  test('run once if any command arrives after another instance has finished', () =>
    atEachCommand(async (isThere) => {
      const tenant = await start(2);
      const paused = node.intercepted(tenant, async (_, send) => {
        if (isThere()) await tenant.migrate(after, { steps });
        return send();
      });
      await paused.migrate(after, { steps });
      await expectMigrated(tenant, 2);
    }));

  test('never run on a new table, even if its creator dies', () =>
    atEachCommand(async (isThere) => {
      const tenant = await node.newTenant();
      await dying(tenant, isThere).migrate(after, { steps }).catch(unlessDied);
      const { changes } = await tenant.migrate(after, { steps });
      expect(changes.filter((text) => text.startsWith('step'))).toEqual([]);
      await tenant.table('t').insert({ id: 0, age: 0, n: 0 });
      await expectMigrated(tenant, 1);
    }));

  test('run if an older version wins the race to create the table', async () => {
    const tenant = await node.newTenant();
    const newer = node.intercepted(tenant, async (command, send) => {
      if (command.type === 'CreateTable' && 'table' in command && command.table === 't') {
        await tenant.migrate(before);
        await tenant.table('t').insertMany(range(2).map((id) => ({ id, age: String(id), n: id })));
      }
      return send();
    });
    await newer.migrate(after, { steps });
    await expectMigrated(tenant, 2);
  });

  test('continue after a rejection whose cause has been removed', async () => {
    const tenant = await start(2);
    await tenant.createProjection('ages', { table: 't', groupBy: ['age'], aggregates: { n: 'count' } });
    await expect(tenant.migrate(after, { steps })).rejects.toThrow('ages');
    await tenant.dropProjection('ages');
    await tenant.migrate(after, { steps });
    await expectMigrated(tenant, 2);
  });

  test('take a database through several releases in one call', async () => {
    const tenant = await tenantWith(table('t', { state: { type: 'text', values: ['new', 'done'] } }), [
      { id: 1, state: 'new' },
      { id: 2, state: 'done' },
    ]);
    const final = table('t', {
      state: { type: 'text', values: ['new', 'closed'] },
      rank: { type: 'int', default: 7 },
      label: 'text',
      bonus: { type: 'int', default: 1 },
    });
    await tenant.migrate(final, {
      steps: [
        { name: 'a', table: 't', backfill: { state: 'closed' }, where: { state: 'done' }, overwrite: true },
        { name: 'b', table: 't', add: { scratch: { type: 'text', default: '#' } } },
        { name: 'c', table: 't', backfill: { title: async (row) => `${row['scratch']}${row['id']}+${row['bonus']}` } },
        { name: 'd', table: 't', backfill: { rank: 0 }, where: { state: 'closed' } },
        { name: 'e', table: 't', rename: { title: 'label' } },
        { name: 'f', table: 't', drop: ['scratch', 'neverAdded'] },
      ],
    });
    expect(await rowsOf(tenant, 't')).toEqual([
      { id: 1, state: 'new', rank: 7, label: '#1+1', bonus: 1 },
      { id: 2, state: 'closed', rank: 0, label: '#2+1', bonus: 1 },
    ]);
    expect(await tenant.migrate(final, { dryRun: true })).toEqual(nothing);
  });

  test.each<[string, object]>([
    ['steps[1] must have a name', { name: '', drop: ['n'] }],
    ['step "ok" is listed twice', { name: 'ok', drop: ['n'] }],
    ['the schema has no table "u"', { table: 'u', drop: ['n'] }],
    ['must have exactly one of', { drop: ['n'], require: ['n'] }],
    ['renames is not one of', { renames: { n: 'm' } }],
    ['purge must be true', { purge: ['n'] }],
    ['drop must be a list', { drop: 'n' }],
    ['use no name twice', { rename: { n: 'age', age: 'n' } }],
    ['where must be an object', { backfill: { n: 1 }, where: undefined }],
    ['the definition has no such column', { rename: { n: 'm' } }],
    ['both columns exist', { rename: { n: 'age' } }],
    ['index by_age uses it', { drop: ['age'] }],
    ['there is no column t.x', { backfill: { x: 1 } }],
    ['it has no nulls to fill', { backfill: { n: 1 } }],
    ['a primary key cannot change', { backfill: { id: 1 }, overwrite: true }],
  ])('report "%s" before anything changes', async (message, step) => {
    const tenant = await start(1);
    const given = [
      { name: 'ok', table: 't', dropChecks: ['none'] },
      { name: 's', table: 't', ...step },
    ];
    await expect(tenant.migrate(before, { steps: given })).rejects.toThrow(message);
    expect(await tenant.tables()).toHaveLength(1);
  });
});

test('a purge step frees the space of a column that an earlier step has dropped', async () => {
  const tenant = await tenantWith(
    table('t', { note: 'text' }),
    range(10).map((id) => ({ id, note: 'x'.repeat(1000) })),
  );
  const usedBytes = async () => Number((await tenant.tables()).find((each) => each.table === 't')?.rowBytes);
  const drop = { name: 'drop', table: 't', drop: ['note'] };
  await tenant.migrate(table('t', {}), { steps: [drop] });
  const before = await usedBytes();
  await tenant.migrate(table('t', {}), { steps: [drop, { name: 'purge', table: 't', purge: true }] });
  expect(before - (await usedBytes())).toBeGreaterThanOrEqual(10_000);
});

describe('a backfill', () => {
  const plain = table('t', { n: 'int' });
  const withCopy = (type = 'int?') => table('t', { n: 'int', copy: type as 'int' });
  const copying = [{ name: 'copy', table: 't', backfill: { copy: (row: { n: number }) => row.n } }];
  const numbered = (count: number, step = 1) => range(count).map((i) => ({ id: i * step, n: i }));

  test('visits each row once under a composite key with large and small groups', async () => {
    const definition = table('t', { group: 'bytes', at: 'timestamp', n: 'int' }, { primaryKey: ['group', 'at', 'id'] });
    const keyOf = (id: number) => ({
      group: Uint8Array.of(id < 5 ? 0 : id < 9_000 ? 1 : id % 7),
      at: id < 4_500 ? 1 : id % 3,
      id,
    });
    const tenant = await tenantWith(
      definition,
      range(9_500).map((id) => ({ ...keyOf(id), n: id % 10 })),
    );
    const step = { name: 's', table: 't', backfill: { n: (row: { n: number }) => row.n + 100 }, overwrite: true };
    await tenant.migrate(definition, { steps: [{ ...step, where: { n: { in: [0, 5, 100, 105] } } }] });
    const wrong = (await rowsOf(tenant, 't')).filter(
      ({ id, n }) => n !== (Number(id) % 10) + (Number(id) % 5 ? 0 : 100),
    );
    expect(wrong).toEqual([]);
  });

  test('uses Dates, and keeps values that are set and the expiry', async () => {
    const definition = table('t', { at: 'timestamp', next: 'timestamp?' });
    const tenant = await tenantWith(definition, [{ id: 1, at: 0, next: 5 }]);
    const written = await tenant.table('t').insert({ id: 2, at: 1_000 }, { ttlMs: 60_000, returning: ['$expiresAt'] });
    const next = (row: { at: Date }) => new Date(row.at.getTime() + 1);
    await tenant.migrate(definition, {
      steps: [{ name: 's', table: 't', backfill: { next }, where: { at: { gte: new Date(0) } } }],
    });
    const { rows } = await tenant.table('t').query({ select: ['next', '$expiresAt'] });
    expect(rows).toEqual([
      { next: 5, $expiresAt: null },
      { next: 2_000, ...written.row },
    ]);
  });

  test('respects writes between its read and its commit', async () => {
    const tenant = await tenantWith(withCopy(), numbered(4));
    const rows = tenant.table('t');
    const writes = [
      () => rows.update({ id: 0 }, { n: 50 }),
      () => rows.update({ id: 1 }, { copy: 60 }),
      () => rows.delete({ id: 2 }),
    ];
    const racing = node.intercepted(tenant, async (command, send) => {
      if (command.type === 'Transaction') await writes.shift()?.();
      return send();
    });
    await racing.migrate(withCopy(), { steps: copying });
    expect(await rowsOf(tenant, 't')).toEqual([
      { id: 0, n: 50, copy: 50 },
      { id: 1, n: 1, copy: 60 },
      { id: 3, n: 3, copy: 3 },
    ]);
  });

  test.each([{}, { where: { n: { gte: 0 } } }])(
    'passes a row whose other columns change before every commit, with %j',
    async (more) => {
      const definition = table('t', { n: 'int', copy: 'int?', hits: 'int?' });
      const tenant = await tenantWith(definition, numbered(300));
      const racing = node.intercepted(tenant, async (_, send) => {
        await tenant.table('t').increment({ id: 200 }, { hits: 1 });
        return send();
      });
      await racing.migrate(definition, { steps: copying.map((step) => ({ ...step, ...more })) });
      expect((await rowsOf(tenant, 't')).map(({ copy }) => copy)).toEqual(range(300));
    },
  );

  test('splits a batch whose values exceed a request', async () => {
    const tenant = await tenantWith(plain, numbered(12));
    const steps = [{ name: 's', table: 't', backfill: { copy: 'x'.repeat(100_000) } }];
    await tenant.migrate(withCopy('text'), { steps });
    expect(await columnsOf(tenant, 't')).toContain('copy text');
  });

  test('fills the rows that an older instance inserts behind it, until the column is required', async () => {
    const tenant = await tenantWith(plain, numbered(1_200));
    const older = tenant.table('t');
    let [lowest, alterations] = [0, 0];
    const insertBehind = () => older.insertMany(range(3).map((n) => ({ id: --lowest, n })));
    const racing = node.intercepted(tenant, async (command, send) => {
      if (JSON.stringify(command).includes('"progress":"[')) await insertBehind();
      else if ('change' in command && ++alterations <= 2) {
        await insertBehind();
        // The first alteration meets the new rows. The second is sent once the watch has filled them.
        if (alterations === 2)
          await expect.poll(async () => (await older.query({ where: { copy: null } })).rows).toEqual([]);
      }
      return send();
    });
    await racing.migrate(withCopy('int'), { steps: copying });
    const rows = await rowsOf(tenant, 't');
    expect(rows).toHaveLength(1_200 - lowest);
    expect(rows.filter(({ n, copy }) => n !== copy)).toEqual([]);
    await expect(insertBehind()).rejects.toMatchObject({ code: 'NotNullViolation' });
  });

  test('gives up requiring a column if new nulls precede every attempt', async () => {
    const tenant = await tenantWith(plain, numbered(1));
    let id = 0;
    const racing = node.intercepted(tenant, async (command, send) => {
      const inserted = 'change' in command && tenant.table('t').insert({ id: ++id, n: 0 });
      return (await Promise.all([inserted, send()]))[1];
    });
    const migrated = racing.migrate(withCopy('int'), { steps: copying, timeoutMs: 1_000 });
    await expect(migrated).rejects.toThrow('other clients keep writing rows of table "t" without column "copy"');
  });

  test.each([[[]], [[{ name: 'require', table: 't', require: ['copy'] }]]])(
    'runs again when a later release requires the column, with the steps %j',
    async (more) => {
      const tenant = await tenantWith(plain, numbered(1));
      await tenant.migrate(withCopy(), { steps: copying });
      await tenant.table('t').insert({ id: -1, n: 9 });
      await tenant.migrate(withCopy('int'), { steps: [...copying, ...more] });
      expect((await rowsOf(tenant, 't')).map(({ copy }) => copy)).toEqual([9, 0]);
    },
  );

  test.each<[string, unknown]>([
    ['NotNullViolation', null],
    ['TypeMismatch', 'text'],
    ['InvalidCommand', undefined],
  ])('names the row of a %s, and continues with a corrected function', async (code, value) => {
    const tenant = await tenantWith(plain, numbered(3));
    const steps = [
      { name: 'copy', table: 't', backfill: { copy: (row: { n: number }) => (row.n === 1 ? value : row.n) } },
    ];
    await expect(tenant.migrate(withCopy('int'), { steps })).rejects.toMatchObject({
      code,
      details: { key: { id: 1 } },
    });
    await tenant.migrate(withCopy('int'), { steps: copying });
    expect((await rowsOf(tenant, 't')).map(({ copy }) => copy)).toEqual([0, 1, 2]);
  });
});

test('a backfill sees the types of its place in the list, also if a release was skipped', async () => {
  const start = () => tenantWith(table('t', { net: 'int', tax: 'int' }), [{ id: 1, net: 100, tax: 25 }]);
  const newest = table('t', { net: 'decimal', tax: 'decimal', gross: 'decimal' });
  const sum = {
    name: 'sum',
    table: 't',
    backfill: { gross: (row: { net: number; tax: number }) => row.net + row.tax },
  };
  const convert = { name: 'exact', table: 't', convert: { net: 'decimal', tax: 'decimal' } } as const;
  const [skipping, stepping] = [await start(), await start()];
  await expect(skipping.migrate(newest, { steps: [sum] })).rejects.toThrow('add a convert step');
  await stepping.migrate(table('t', { net: 'int', tax: 'int', gross: 'int' }), { steps: [sum] });
  for (const tenant of [skipping, stepping]) {
    await tenant.migrate(newest, { steps: [sum, convert] });
    expect(await rowsOf(tenant, 't')).toEqual([{ id: 1, net: '100', tax: '25', gross: '125' }]);
    expect(await tenant.migrate(newest, { steps: [sum, convert] })).toEqual(nothing);
  }
});

test('a backfill takes smaller batches if the checks of its rows are costly', async () => {
  const checks = { clean: { and: range(30).map((i) => ({ not: { text: { contains: `bad${i}` } } })) } };
  const tenant = await tenantWith(table('t', { text: 'text' }, { checks }), [{ id: 0, text: '' }]);
  for (const id of range(12)) await tenant.table('t').upsert({ id, text: 'x'.repeat(20_000) });
  const steps = [{ name: 'n', table: 't', backfill: { n: 1 } }];
  await tenant.migrate(table('t', { text: 'text', n: 'int' }, { checks }), { steps });
  expect((await rowsOf(tenant, 't')).map(({ n }) => n)).toEqual(Array(12).fill(1));
});
