import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { MigrationStep, TableDefinition, Tenant } from '@kimberlite/client';
import { defineFunctions, mutation, query, z } from '@kimberlite/functions';
import { expect, onTestFinished, test } from 'vitest';
import { conversions } from '../../kernel/src/index.ts';
import { startDatabase } from '../src/index.ts';
import { table } from './migration-fixture.ts';

// Two versions of one application, with a table for each kind of schema change. Each table holds a counter, which each
// version spells in its own way and advances with plain JavaScript.

interface Counter {
  readonly type: string;
  readonly of: (count: number) => unknown;
  readonly next: (value) => unknown;
}

const uuidOf = (count: number): string => `abcdef00-0000-7000-8000-000000000${count}`;
const int: Counter = { type: 'int', of: (count) => count, next: (value) => value + 1 };
const float: Counter = { ...int, type: 'float' };
const text: Counter = { type: 'text', of: String, next: (value) => String(Number(value.trim()) + 1) };
const decimal: Counter = { ...text, type: 'decimal' };
const uuid: Counter = { type: 'uuid', of: uuidOf, next: (value) => uuidOf(Number(value.slice(-3)) + 1) };
const uuidText: Counter = { ...uuid, type: 'text' };
const time: Counter = { type: 'timestamp', of: (count) => new Date(count), next: (value) => new Date(+value + 1) };
const microseconds: Counter = { type: 'int', of: (count) => count * 1000, next: (value) => value + 1000 };

interface Side {
  readonly counter: Counter;
  /** What this version can do with the other version's table. */
  readonly can: 'write' | 'read' | 'nothing';
  readonly column?: string;
  readonly columns?: object;
  readonly more?: object;
}

type Change = readonly [v1: Side, v2: Side, steps?: readonly object[]];

const side = (counter: Counter, can: Side['can'] = 'write', rest: Partial<Side> = {}): Side => ({
  counter,
  can,
  ...rest,
});
const having = (columns: object, more: object = {}): Side => side(int, 'write', { columns, more });
const replace = (convert: (value) => unknown): object[] => [
  { rename: { n: 'old' } },
  { backfill: { n: (row) => convert(row.old) } },
  { drop: ['old'] },
];

const changes: Readonly<Record<string, Change>> = {
  int_float: [side(int), side(float)],
  int_decimal: [side(int), side(decimal)],
  int_text: [side(int, 'read'), side(text)],
  float_decimal: [side(float), side(decimal, 'read')],
  text_decimal: [side(text), side(decimal), [{ convert: { n: 'decimal' } }]],
  text_uuid: [side(uuidText), side(uuid), [{ convert: { n: 'uuid' } }]],
  decimal_text: [side(decimal), side(text)],
  uuid_text: [side(uuid), side(uuidText)],
  // Until a table has changed, its numbers and timestamps stand for each other as microseconds.
  replaced_by_time: [side(microseconds, 'nothing'), side(time), replace((us) => new Date(us / 1000))],
  replaced_by_int: [side(time, 'nothing'), side(microseconds), replace((date) => +date * 1000)],
  renamed: [side(int, 'nothing'), side(int, 'nothing', { column: 'm' }), [{ rename: { n: 'm' } }]],
  added: [side(int), having({ x: 'text?' })],
  added_default: [side(int), side(int, 'nothing', { columns: { x: { type: 'int', default: 1 } } })],
  backfilled: [side(int), side(int, 'nothing', { columns: { x: 'int' } }), [{ backfill: { x: 1 } }]],
  dropped: [having({ x: 'text?' }), side(int), [{ drop: ['x'] }]],
  dropped_required: [
    side(int, 'nothing', { columns: { x: { type: 'int', default: 1 } } }),
    side(int),
    [{ drop: ['x'] }],
  ],
  made_nullable: [side(int), having({ n: 'int?' })],
  made_required: [having({ n: 'int?' }), side(int)],
  new_default: [having({ n: { type: 'int', default: 1 } }), having({ n: { type: 'int', default: 2 } })],
  new_values: [having({ x: { type: 'text?', values: ['a'] } }), having({ x: { type: 'text?', values: ['a', 'b'] } })],
  new_index: [side(int), having({}, { indexes: { by_n: { columns: ['n'] } } })],
  new_check: [side(int), having({}, { checks: { positive: { n: { gt: 0 } } } })],
  new_reference: [side(int), having({}, { references: { parent: { columns: ['id'], table: 'added' } } })],
};
const names = Object.keys(changes);
const key = { id: 1 };

function application(version: 1 | 2) {
  const partOf = (name: string) => {
    const { counter, can, column = 'n', columns, more } = (changes[name] as Change)[version - 1] as Side;
    const definition: TableDefinition = table(name, { [column]: counter.type, ...columns }, more);
    return { definition, counter, can, column, advanced: (row) => ({ [column]: counter.next(row[column]) }) };
  };
  const steps = names.flatMap((name) =>
    (changes[name]?.[2] ?? []).map((step, i) => ({ name: `${name}-${i}`, table: name, ...step }) as MigrationStep),
  );
  const functions = defineFunctions({
    read: query(z.string(), ({ tx }, name) => tx.table(partOf(name).definition).query().rows[0]),
    advance: mutation(z.string(), ({ tx }, name) => {
      const { definition, advanced } = partOf(name);
      return tx.table(definition).update(key, advanced(tx.table(definition).get(key)), { returning: true }).row;
    }),
  });
  const schema = names.map((name) => partOf(name).definition);
  const migrate = (tenant: Tenant) => tenant.migrate(schema, { version, steps: version === 1 ? [] : steps });
  return { version, partOf, functions, migrate };
}

type Application = ReturnType<typeof application>;
/** Each returns the row as it then is. */
type Route = readonly [name: string, kind: 'read' | 'write', run: () => Promise<unknown>];

async function first<T>(items: AsyncIterable<T>): Promise<T | undefined> {
  for await (const item of items) return item;
  return undefined;
}

function serverRoutes(tenant: Tenant, app: Application, name: string): Route[] {
  const { definition, advanced } = app.partOf(name);
  const handle = tenant.table(definition);
  const returning = { returning: true } as const;
  const watched = async (): Promise<unknown> => {
    const plain = tenant.table(name);
    const { position } = await plain.upsert((await plain.get(key)) ?? {});
    return (await first(handle.watch({ from: position - 1 })))?.after;
  };
  const inTransaction = async (): Promise<unknown> => {
    const set = advanced(await handle.get(key));
    return (await tenant.transaction((tx) => tx.table(definition).update(key, set, returning))).returned.row;
  };
  const inTransact = () =>
    tenant.transact(async (tx) =>
      tx.table(definition).update(key, advanced(await tx.table(definition).get(key)), returning),
    );
  return [
    ['update', 'write', async () => (await handle.update(key, advanced(await handle.get(key)), returning)).row],
    ['transaction', 'write', inTransaction],
    ['transact', 'write', async () => (await inTransact()).row],
    ['get', 'read', () => handle.get(key)],
    ['scan', 'read', () => first(handle.scan())],
    ['live', 'read', async () => (await first(handle.live()))?.rows[0]],
    ['watch', 'read', watched],
  ];
}

function functionRoutes(tenant: Tenant, name: string): Route[] {
  const api = tenant.functions<Application['functions']>();
  return [
    ['mutation', 'write', async () => (await api.advance(name)).result],
    ['query function', 'read', () => api.read(name)],
  ];
}

test('the application has every change of type', () => {
  for (const [from, types] of Object.entries(conversions))
    for (const to of types) expect(names).toContain(`${from}_${to}`);
});

test('two versions see no wrong value through an upgrade and a rollback', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'kimberlite-mixed-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const [v1, v2] = [application(1), application(2)];
  const counts = Object.fromEntries(names.map((name) => [name, 100]));

  async function serve(tenant: Tenant, deployed: Application, migrated: Application, name: string): Promise<void> {
    // The version that fits comes last, and so sees what the other has stored.
    for (const app of migrated === v1 ? [v2, v1] : [v1, v2]) {
      const { counter, can, column } = app.partOf(name);
      const routes = [...(app === deployed ? functionRoutes(tenant, name) : []), ...serverRoutes(tenant, app, name)];
      for (const [route, kind, run] of routes) {
        const label = `${name}: ${route} of version ${app.version} on tables of version ${migrated.version}`;
        const works = app === migrated || can === 'write' || can === kind;
        if (works && kind === 'write') counts[name]++;
        const outcome = await run().then(
          (row) => ({ value: row[column] }),
          (error) => ({ error: error.message }),
        );
        expect(outcome, label).toEqual(
          works ? { value: counter.of(counts[name]) } : { error: expect.stringMatching(/column "[nmx]"/) },
        );
      }
    }
  }

  async function deploy(
    app: Application,
    run: (tenant: Tenant, serveAll: (migrated: Application) => Promise<unknown>) => Promise<void>,
  ): Promise<void> {
    const db = await startDatabase({ directory, functions: app.functions, onLog: () => {} });
    try {
      await db.createTenant({ tenantId: 1, name: 'one' }, { ifNotExists: true });
      const tenant = db.tenant(1);
      await run(tenant, (migrated) => Promise.all(names.map((name) => serve(tenant, app, migrated, name))));
    } finally {
      await db.close();
    }
  }

  await deploy(v1, async (tenant, serveAll) => {
    await v1.migrate(tenant);
    const parts = names.map(v1.partOf);
    await Promise.all(
      parts.map(({ definition, counter }) => tenant.table(definition).insert({ ...key, n: counter.of(100) })),
    );
    await serveAll(v1);
  });
  await deploy(v2, async (tenant, serveAll) => {
    await serveAll(v1);
    await v2.migrate(tenant);
    await serveAll(v2);
  });
  await deploy(v1, async (tenant, serveAll) => {
    expect((await v1.migrate(tenant)).changes).toEqual([]);
    await serveAll(v2);
    expect(await v2.migrate(tenant)).toEqual({ changes: [], refused: [] });
  });
}, 120_000);
