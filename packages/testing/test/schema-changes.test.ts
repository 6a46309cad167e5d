import type { TableDefinition, Tenant } from '@kimberlite/client';
import { describe, expect, test } from 'vitest';
import { columnsOf, range, rowsOf, table, useNode } from './migration-fixture.ts';

const node = useNode();
const nothing = { changes: [], refused: [] };
const to = (parent: string, column: string, more: object = {}) => ({ columns: [column], table: parent, ...more });

async function tenantWith(...schema: TableDefinition[]): Promise<Tenant> {
  const tenant = await node.newTenant();
  await tenant.migrate(schema);
  return tenant;
}

describe('alterTable', () => {
  test.each([10, 1_500])(
    'names the code and the key of a violation among %i rows, and waits for a success',
    async (count) => {
      const tenant = await tenantWith(table('parents', {}), table('t', { n: 'int?' }));
      const id = 2n ** 60n;
      await tenant.table('parents').insert({ id: 1 });
      await tenant.table('t').insertMany([...range(count).map((each) => ({ id: each, n: 1 })), { id, n: null }]);
      const violation = (code: string) => ({ code, outcome: 'not-applied', details: { table: 't', key: { id } } });
      const change = { n: { nullable: false } };
      await expect(tenant.alterTable('t', { change })).rejects.toMatchObject(violation('NotNullViolation'));
      await tenant.table('t').update({ id }, { n: 2 });
      const [addChecks, addReferences] = [{ small: { n: { lt: 2 } } }, { parent: to('parents', 'n') }];
      await expect(tenant.alterTable('t', { addChecks })).rejects.toMatchObject(violation('CheckViolation'));
      await expect(tenant.alterTable('t', { addReferences })).rejects.toMatchObject(violation('ReferenceViolation'));
      await tenant.table('t').delete({ id });
      expect((await tenant.alterTable('t', { change, addChecks, addReferences })).result).toEqual({ state: 'ready' });
      expect((await tenant.tables())[1]).toMatchObject({
        checks: addChecks,
        references: addReferences,
        alteringSince: null,
      });
      expect(await columnsOf(tenant, 't')).toEqual(['id int', 'n int']);
    },
  );

  test('does not report success when a later failure has replaced its own', async () => {
    const tenant = await tenantWith(table('t', { n: 'int?' }));
    await tenant.table('t').insertMany(range(2_000).map((id) => ({ id, n: id < 1_999 ? 1 : null })));
    const slow = node.intercepted(tenant, async (_, send) => {
      const done = await send();
      const other = () =>
        tenant.alterTable('t', { addChecks: { few: { id: { lt: 1_999 } } } }).catch(({ code }) => code);
      await expect.poll(other).toBe('CheckViolation');
      return done;
    });
    await expect(slow.alterTable('t', { change: { n: { nullable: false } } })).rejects.toThrow(
      'does not have the change',
    );
  });
});

describe('migrate', () => {
  test('creates tables with references in any order, to themselves and in a cycle', async () => {
    const schema = [
      table('lines', { orderId: 'int' }, { references: { order: to('orders', 'orderId', { onDelete: 'cascade' }) } }),
      table('orders', { userId: 'int' }, { references: { user: to('users', 'userId') } }),
      table(
        'users',
        { bossId: 'int?', lastId: 'int?' },
        { references: { boss: to('users', 'bossId'), last: to('orders', 'lastId') } },
      ),
    ];
    for (const order of [schema, [...schema].reverse()]) {
      const tenant = await tenantWith(...order);
      const references = (await tenant.tables()).map((row) => Object.keys(row['references'] as object));
      expect(references).toEqual([['order'], ['user'], ['boss', 'last']]);
      expect(await tenant.migrate(schema)).toEqual(nothing);
    }
    const orphan = (await node.newTenant()).migrate(schema.slice(0, 1));
    await expect(orphan).rejects.toThrow('there is no table orders');
  });

  const first = table('t', {
    n: 'int',
    note: 'text',
    state: { type: 'text', values: ['a', 'b'], default: 'a' },
    p: 'int?',
  });
  const second = table(
    't',
    { n: 'float', note: 'text?', state: { type: 'text', values: ['c', 'a'], default: 'c' }, p: 'int' },
    { references: { parent: to('t', 'p') }, checks: { positive: { n: { gt: 0 } } } },
  );

  test('changes columns and adds constraints, and continues once a violating row is corrected', async () => {
    const tenant = await tenantWith(first);
    await tenant
      .table('t')
      .insertMany(range(2_000).map((id) => ({ id, n: 1, note: '', p: 0, state: id < 1_999 ? 'a' : 'b' })));
    expect((await tenant.migrate(second, { dryRun: true })).changes).toEqual([
      'change column t.n from int to float',
      'change column t.note from text to text?',
      'change column t.state from text in ("a", "b") default "a" to text in ("a", "c") default "c"',
      'change column t.p from int? to int',
      'add reference t.parent (p) to t on delete restrict',
      'add check t.positive {"n":{"gt":0}}',
    ]);
    await expect(tenant.migrate(second)).rejects.toMatchObject({
      code: 'CheckViolation',
      details: { key: { id: 1_999 } },
    });
    await tenant.table('t').delete({ id: 1_999 });
    const instances = await Promise.all(range(3).map(() => node.another(tenant)));
    const results = await Promise.all(instances.map((each) => each.migrate(second)));
    expect(results.flatMap(({ changes }) => changes)).toHaveLength(4);
    expect(await tenant.migrate(second)).toEqual(nothing);
    const { row } = await tenant.table('t').insert({ id: -1, n: 0.5, p: 0 }, { returning: true });
    expect(row).toEqual({ id: -1, n: 0.5, note: null, state: 'c', p: 0 });
  });

  test('replaces a changed check or reference, and leaves those that the definition lacks', async () => {
    const version = (gt: number, onDelete: string) =>
      table('t', { p: 'int?' }, { checks: { c: { id: { gt } } }, references: { r: to('t', 'p', { onDelete }) } });
    const tenant = await tenantWith(version(0, 'restrict'));
    expect((await tenant.migrate(version(5, 'setNull'))).changes).toHaveLength(2);
    expect(await tenant.migrate(table('t', { p: 'int?' }))).toEqual(nothing);
    const [, found] = await tenant.tables();
    expect(found).toMatchObject({ checks: { c: { id: { gt: 5 } } }, references: { r: { onDelete: 'setNull' } } });
  });

  test('compares checks and defaults by their meaning, also after a rename', async () => {
    const at = new Date('2020-01-02T03:04:05.678Z');
    const define = (time: string, meta: string, checks: object) =>
      table(
        't',
        {
          [time]: { type: 'timestamp', default: at },
          [meta]: 'json?',
          price: { type: 'decimal', default: '1.50' },
          raw: 'bytes?',
        },
        { checks },
      );
    const tenant = await tenantWith(
      define('at', 'meta', {
        a: { at: { gte: at }, or: [{ price: { in: ['1.50', 2] } }, { id: { lt: 2n ** 60n } }] },
        b: { 'meta.city': 'Oslo', not: { raw: Uint8Array.of(1) } },
      }),
    );
    const renamed = define('time', 'info', {
      a: {
        or: [{ price: { in: [1.5, '2.0'] } }, { id: { lt: String(2n ** 60n) } }],
        time: { gte: at.getTime() * 1000 },
      },
      b: { not: { raw: { eq: 'AQ==' } }, 'info["city"]': { eq: 'Oslo' } },
    });
    const steps = [{ name: 'r', table: 't', rename: { at: 'time', meta: 'info' } }];
    const changes = ['step "r": rename column t.at to time', 'step "r": rename column t.meta to info'];
    expect(await tenant.migrate(renamed, { steps, dryRun: true })).toEqual({ changes, refused: [] });
    expect(await tenant.migrate(renamed, { steps })).toEqual({ changes, refused: [] });
    expect(await tenant.migrate(renamed, { steps })).toEqual(nothing);
  });

  test('tells an index that ignores case from one that does not', async () => {
    const indexed = (more: object) =>
      table('t', { a: 'text' }, { indexes: { i: { columns: ['a'], unique: true, ...more } } });
    const tenant = await tenantWith(indexed({ ignoreCase: true }));
    expect(await tenant.migrate(indexed({ ignoreCase: true }))).toEqual(nothing);
    await expect(tenant.migrate(indexed({}))).rejects.toThrow('change index i from unique on t (a) ignoring case');
  });

  test('does not parse text, whose spelling would be lost', async () => {
    const tenant = await tenantWith(table('t', { zip: 'text' }));
    await expect(tenant.migrate(table('t', { zip: 'decimal' }))).rejects.toThrow('no type is wider than text');
  });

  describe('in a rolling deployment', () => {
    test('does not let the older definition undo a change', async () => {
      const tenant = await tenantWith(first);
      await tenant.migrate(second);
      await expect(tenant.migrate(first)).rejects.toThrow('would undo an earlier migration');
      const older = await tenant.migrate(first, { extraColumns: 'keep' });
      expect(older).toMatchObject({ ...nothing, kept: { length: 4 } });
      expect(await tenant.migrate(second)).toEqual(nothing);
    });

    const replace = (n: unknown) => [{ drop: ['n'] }, { add: { n } }];
    const fallback = (n: number) => ({ type: 'int?', default: n });
    const check = (gt: number) => ({ c: { id: { gt } } });
    const reference = (onDelete: string) => ({ r: to('t', 'n', { onDelete }) });
    test.each<[string, TableDefinition, object[]]>([
      ['a replaced column', table('t', { n: 'text?' }), replace('int?')],
      ['a column that has taken its name', table('t', { n: 'text?', m: 'int?' }), [{ rename: { n: 'm', m: 'n' } }]],
      ['a widened column', table('t', { n: 'int?' }), [{ change: { n: { type: 'decimal' } } }]],
      ['a parsed column', table('t', { n: 'text?' }), [{ change: { n: { type: 'uuid' } } }]],
      ['a default', table('t', { n: fallback(1) }), [{ change: { n: { default: 2 } } }]],
      ['the default of a replaced column', table('t', { n: fallback(1) }), replace(fallback(2))],
      ['a nullable column', table('t', { n: 'int' }), [{ change: { n: { nullable: true } } }]],
      ['a required column', table('t', { n: 'int?' }), [{ change: { n: { nullable: false } } }]],
      [
        'allowed values',
        table('t', { n: { type: 'text', values: ['b', 'a'] } }),
        [{ change: { n: { values: null } } }],
      ],
      ['a check', table('t', {}, { checks: check(0) }), [{ dropChecks: ['c'], addChecks: check(5) }]],
      [
        'a reference',
        table('t', { n: 'int?' }, { references: reference('cascade') }),
        [{ dropReferences: ['r'], addReferences: reference('setNull') }],
      ],
    ])('does not undo what alterTable has done: %s', async (name, older, alterations) => {
      const isIrreversible = ['a widened column', 'a column that has taken its name'].includes(name);
      for (const options of [{}, { version: 1 }]) {
        const tenant = await node.newTenant();
        await tenant.migrate(older, options);
        for (const changes of alterations) await tenant.alterTable('t', changes);
        const altered = await tenant.tables();
        const left = { ...nothing, kept: expect.arrayContaining([expect.stringContaining('change ')]) };
        expect(await tenant.migrate(older, { ...options, extraColumns: 'keep' })).toEqual(left);
        // No release has accepted a type that it cannot convert back from a caller without `version` or 'keep'.
        if ('version' in options || !isIrreversible) expect(await tenant.migrate(older, options)).toEqual(left);
        else await expect(tenant.migrate(older)).rejects.toMatchObject({ code: 'InvalidCommand' });
        expect(await tenant.tables()).toEqual(altered);
      }
    });

    test('applies a newer definition with keep, and an older one with a new version or step', async () => {
      const withDefault = (n: number) => table('t', { n: fallback(n) });
      const steps = [{ name: 'again', table: 't', dropChecks: ['none'] }];
      for (const options of [{ version: 1 }, { steps }]) {
        const tenant = await tenantWith(withDefault(1));
        await tenant.alterTable('t', { change: { n: { default: 2 } } });
        expect((await tenant.migrate(withDefault(3), { extraColumns: 'keep' })).changes).toHaveLength(1);
        const { changes } = await tenant.migrate(withDefault(1), options);
        expect(changes).toContain('change column t.n from int? default 3 to int? default 1');
      }
    });

    test('brings back a dropped check only for a caller that does not say it may be older', async () => {
      const checked = table('t', {}, { checks: check(0) });
      const tenant = await tenantWith(checked);
      await tenant.alterTable('t', { dropChecks: ['c'] });
      expect(await tenant.migrate(checked, { extraColumns: 'keep' })).toMatchObject({
        ...nothing,
        kept: { length: 1 },
      });
      expect((await tenant.migrate(checked)).changes).toHaveLength(1);
    });

    describe('after a reference and a check were dropped by hand', () => {
      const strict = table('t', { n: 'int?' }, { references: reference('cascade'), checks: check(0) });
      const loose = table('t', { n: 'int?' });
      const drop = { dropReferences: ['r'], dropChecks: ['c'] };

      test("a version enforces them again, unless 'keep' allows for a rollback", async () => {
        const options = { version: 1 };
        const tenant = await node.newTenant();
        await tenant.migrate(strict, options);
        await tenant.alterTable('t', drop);
        const keeping = { ...options, extraColumns: 'keep' };
        expect(await tenant.migrate(strict, keeping)).toMatchObject({ ...nothing, kept: { length: 2 } });
        expect(await tenant.migrate(strict, options)).toEqual({
          ...nothing,
          changes: [expect.any(String), expect.any(String)],
        });
        await expect(tenant.table('t').insert({ id: 1, n: 9 })).rejects.toMatchObject({ code: 'ReferenceViolation' });
        await expect(tenant.table('t').insert({ id: 0 })).rejects.toMatchObject({ code: 'CheckViolation' });
      });

      test('the application starts although rows violate one, and is told why', async () => {
        const tenant = await node.newTenant();
        await tenant.migrate(strict, { version: 1 });
        await tenant.alterTable('t', drop);
        await tenant.table('t').insert({ id: 1, n: 9 });
        expect(await tenant.migrate(strict, { version: 1 })).toEqual({
          changes: [expect.stringContaining('add check t.c')],
          refused: [],
          kept: [expect.stringMatching(/^add reference t\.r .*ReferenceViolation/)],
        });
      });

      test.each([
        ['a higher version', loose, { version: 2 }],
        ['a higher version without the table', table('other', {}), { version: 2 }],
        ['a new step', loose, { version: 1, steps: [{ name: 'drop', table: 't', dropChecks: ['c'] }] }],
      ])('a rollback from %s leaves them', async (_, newer, options) => {
        const tenant = await node.newTenant();
        const older = [strict, table('other', {})];
        await tenant.migrate(older, { version: 1 });
        await tenant.alterTable('t', drop);
        await tenant.migrate(newer, options);
        expect(await tenant.migrate(older, { version: 1 })).toMatchObject({ ...nothing, kept: { length: 2 } });
      });
    });

    test('does not let it bring back a renamed column', async () => {
      const [older, newer] = [table('t', { a: 'int?' }), table('t', { b: 'int?' })];
      for (const tenant of [await tenantWith(older), await node.newTenant()]) {
        await tenant.migrate(newer, { steps: [{ name: 'r', table: 't', rename: { a: 'b' } }] });
        await expect(tenant.migrate(older)).rejects.toThrow('t has had step "r", which is not in steps');
        expect(await tenant.migrate(older, { extraColumns: 'keep' })).toEqual({
          ...nothing,
          kept: ['add column t.a int?'],
        });
      }
    });

    test('lets the highest version decide, also to change a setting back', async () => {
      const withDefault = (n: number) => table('t', { n: { type: 'int', default: n } });
      const tenant = await node.newTenant();
      await tenant.migrate(withDefault(2), { version: 2 });
      const kept = ['change column t.n from int default 2 to int default 1'];
      expect(await tenant.migrate(withDefault(1), { version: 1 })).toEqual({ ...nothing, kept });
      await expect(tenant.migrate(withDefault(1))).rejects.toThrow('version 2 has migrated t');
      await tenant.migrate(withDefault(3), { version: 3 });
      await tenant.migrate(withDefault(2), { version: 10 });
      await tenant.migrate(withDefault(3), { version: 3 });
      await tenant.table('t').insert({ id: 1 });
      expect(await rowsOf(tenant, 't')).toEqual([{ id: 1, n: 2 }]);
    });
  });
});
