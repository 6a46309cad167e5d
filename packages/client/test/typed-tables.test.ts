import { describe, expect, it } from 'vitest';
import { defineTable, type WhereOf } from '../src/index.ts';
import { collect, startTenant } from './tenant-fixture.ts';

const eventsTable = defineTable('events', {
  columns: { id: 'int', at: 'timestamp?', note: { type: 'text', default: 'none' }, rating: 'int?' },
  primaryKey: ['id'],
});
const noon = new Date('2026-01-02T12:00:00.000Z');
const noonUs = noon.getTime() * 1000;

async function start(options?: Parameters<typeof startTenant>[0]) {
  const fixture = await startTenant(options);
  await fixture.tenant.migrate([eventsTable]);
  return { ...fixture, events: fixture.tenant.table(eventsTable), raw: fixture.tenant.table('events') };
}

describe('timestamps of a typed table', () => {
  it.each([
    '2026-01-02T12:00:00.123Z',
    '1815-12-10T00:00:00.001Z',
    '9999-12-31T23:59:59.999Z',
    '+275760-09-13T00:00:00.000Z',
  ])('round-trip %s, which an untyped table stores identically', async (text) => {
    const { events, raw } = await start();
    const at = new Date(text);
    await events.insert({ id: 1, at });
    await raw.insert({ id: 2, at });
    expect((await events.query({ select: ['at'] })).rows).toEqual([{ at }, { at }]);
    expect(BigInt((await raw.get({ id: 1 }))?.['at'] as number)).toBe(BigInt(at.getTime()) * 1000n);
  });

  it('are Dates in aggregates, the expiry and returned rows', async () => {
    const { events } = await start();
    const { row } = await events.insert({ id: 1, at: noon }, { expiresAt: noon, returning: ['at', '$expiresAt'] });
    expect(row).toEqual({ at: noon, $expiresAt: noon });
    const { rows } = await events.query({ aggregates: { first: { min: 'at' }, at: { count: 'at' } } });
    expect(rows).toEqual([{ first: noon, at: 1 }]);
  });

  it('compare by millisecond, as the Dates of the rows do', async () => {
    const { events, raw } = await start();
    await raw.insertMany([-1, 0, 999, 1000, null].map((us, id) => ({ id, at: us === null ? null : noonUs + us })));
    const ids = async (where: WhereOf<typeof eventsTable>) => (await events.query({ where })).rows.map(({ id }) => id);
    expect(await ids({ at: noon })).toEqual([1, 2]);
    expect(await ids({ at: { ne: noon } })).toEqual([0, 3]);
    expect(await ids({ at: { lt: noon } })).toEqual([0]);
    expect(await ids({ at: { lte: noon } })).toEqual([0, 1, 2]);
    expect(await ids({ at: { gt: noon } })).toEqual([3]);
    expect(await ids({ at: { gte: noon } })).toEqual([1, 2, 3]);
    expect(await ids({ at: { in: [noon, null] } })).toEqual([1, 2, 4]);
    expect(await ids({ at: { in: [] } })).toEqual([]);
    expect(await ids({ not: { at: noon } })).toEqual([0, 3]);
    expect(await ids({ at: noon, and: [{ id: { gt: 1 } }] })).toEqual([2]);
  });

  it('keep their microseconds when a Date that was read is used as a key or written back', async () => {
    const { tenant } = await startTenant();
    const definition = defineTable('ticks', { columns: { at: 'timestamp', copy: 'timestamp?' }, primaryKey: ['at'] });
    await tenant.migrate([definition]);
    const [ticks, raw] = [tenant.table(definition), tenant.table('ticks')];
    const stored = [-1, noonUs + 7, noonUs + 8];
    await raw.insertMany(stored.map((at) => ({ at })));
    const read = await collect(ticks.scan());
    expect(read.map(({ at }) => at)).toEqual([new Date(-1), noon, noon]);
    for (const { at } of read) await ticks.update({ at }, { copy: at });
    expect((await raw.query()).rows).toEqual(stored.map((at) => ({ at, copy: at })));
    const at = read[1]?.at ?? noon;
    expect(await raw.get({ at })).toMatchObject({ at: noonUs + 7 });
    at.setTime(0);
    await ticks.insert({ at });
    expect(await raw.get({ at: 0 })).not.toBeNull();
  });

  it('refuse numbers and invalid Dates from plain JavaScript, and write nothing', async () => {
    const { events, raw, db } = await start();
    const at = Date.now() as unknown as Date;
    const refusal = { code: 'InvalidCommand', message: expect.stringContaining('pass a Date') };
    await expect(events.insert({ id: 1, at })).rejects.toMatchObject(refusal);
    await expect(events.query({ where: { at: { in: [at] } } })).rejects.toMatchObject(refusal);
    await expect(collect(events.watch({ where: { at: { lt: at } } }))).rejects.toMatchObject(refusal);
    await expect(events.insert({ id: 1, at: new Date('x') })).rejects.toThrow('at: is an invalid Date');
    await expect(raw.insert({ id: 1, at: new Date('x') })).rejects.toThrow('at: is an invalid Date');
    const row = { id: 1, at: new Date('x') as unknown as number };
    expect(await db.exec([{ type: 'Insert', tenantId: 1, table: 'events', row }])).toMatchObject([{ ok: false }]);
    expect((await raw.query()).rows).toEqual([]);
  });
});

describe('a Date in an untyped table', () => {
  it('works in conditions, preconditions and the expiry, and leaves the arguments unchanged', async () => {
    const { tenant, raw } = await start();
    const row = Object.freeze({ id: 1, at: noon });
    await raw.insert(row, { expiresAt: noon });
    const where = { or: [{ at: { in: [noon] } }], not: { at: { gt: noon } } };
    expect((await raw.query({ where, select: ['$expiresAt'] })).rows).toEqual([{ $expiresAt: noonUs }]);
    expect(where.or[0]?.at.in[0]).toBe(noon);
    await tenant.transaction((tx) => tx.table('events').require({ id: 1 }, { where }).delete({ id: 1 }));
    expect(await raw.get({ id: 1 })).toBeNull();
  });

  it('is not stored in an int column', async () => {
    const { raw } = await start();
    await expect(raw.insert({ id: 1, rating: noon })).rejects.toMatchObject({ code: 'TypeMismatch' });
  });
});

describe('undefined in a typed table', () => {
  it('is an absent field of a row', async () => {
    const { events } = await start();
    await events.insert({ id: 1, note: undefined, rating: 3 });
    await events.update({ id: 1 }, { rating: undefined, at: noon });
    expect(await events.get({ id: 1 })).toEqual({ id: 1, at: noon, note: 'none', rating: 3 });
  });

  it('is an error in conditions, guards and keys', async () => {
    const { events, tenant } = await start();
    await events.insert({ id: 1 });
    const missing = undefined as never;
    for (const where of [{ rating: missing }, { at: missing }, { not: { rating: { lt: missing } } }]) {
      await expect(events.deleteWhere(where)).rejects.toThrow('undefined');
    }
    await expect(events.deleteWhere(missing)).rejects.toThrow('where');
    await expect(events.increment({ id: 1 }, { rating: 1 }, { where: missing })).rejects.toThrow('where: is undefined');
    const required = tenant.transaction((tx) => tx.table(eventsTable).require({ id: 1 }, { where: missing }));
    await expect(required).rejects.toThrow('where: is undefined');
    await expect(events.get({ id: missing })).rejects.toThrow('key: has no value for id');
    expect(await events.get({ id: 1 })).toMatchObject({ rating: null });
  });
});

describe.each([
  { client: 'lowest', isTyped: false, matchesNull: true },
  { client: 'lowest', isTyped: true, matchesNull: false },
  { client: 'sql', isTyped: false, matchesNull: false },
  { client: 'sql', isTyped: true, matchesNull: false },
] as const)('null rules with nulls: $client, typed: $isTyped', ({ client, isTyped, matchesNull }) => {
  it('apply to queries, guards, preconditions and bulk writes', async () => {
    const { tenant, events, raw } = await start({ nulls: client });
    const table = isTyped ? events : (raw as unknown as typeof events);
    const definition = isTyped ? eventsTable : ('events' as unknown as typeof eventsTable);
    await table.insertMany([{ id: 1 }, { id: 2, rating: 1 }, { id: 3, rating: 5 }]);
    const where = { rating: { lt: 3 } };
    const count = matchesNull ? 2 : 1;
    expect((await table.query({ where })).rows).toHaveLength(count);
    expect((await table.query({ where: { not: { rating: 5 } } })).rows).toHaveLength(count);
    expect((await table.query({ where, nulls: 'lowest' })).rows).toHaveLength(2);
    expect((await table.query({ where, nulls: 'sql' })).rows).toHaveLength(1);
    const guarded = await Promise.allSettled([
      table.max({ id: 1 }, { note: 'z' }, { where }),
      tenant.transaction((tx) => tx.table(definition).require({ id: 1 }, { where }).update({ id: 1 }, { note: 'a' })),
      tenant.transaction((tx) => tx.table(definition).min({ id: 1 }, { note: 'a' }, { where })),
    ]);
    expect(guarded.map(({ status }) => status)).toEqual(Array(3).fill(matchesNull ? 'fulfilled' : 'rejected'));
    expect(await table.updateWhere(where, { note: 'low' })).toMatchObject({ count });
    expect(await table.deleteWhere(where)).toMatchObject({ count });
  });
});

it("a client's SQL null rules apply to projections and raw queries", async () => {
  const { db, tenant, events, another } = await start({ nulls: 'sql' });
  await events.insertMany([{ id: 1 }, { id: 2, rating: 1 }]);
  const where = { rating: { lt: 3 } };
  await tenant.createProjection('low', { table: 'events', where, aggregates: { n: 'count' } });
  expect((await tenant.table('low').query()).rows).toEqual([{ n: 1 }]);
  expect((await db.query({ tenantId: 1, table: 'events', where })).rows).toHaveLength(1);
  await expect(another({ nulls: 'SQL' as 'sql' })).rejects.toThrow("nulls must be 'sql' or 'lowest'");
});

it('reports a condition that contains itself', async () => {
  const { events } = await start();
  const where: { or: object[] } = { or: [] };
  where.or.push(where, where, where, where, where, where);
  await expect(events.query({ where })).rejects.toMatchObject({ code: 'InvalidCommand' });
});

it('returns the generated key of an upsert, alone and in a transaction', async () => {
  const { tenant } = await startTenant();
  const notesTable = defineTable('notes', {
    columns: { id: { type: 'int', generated: 'id' }, text: 'text' },
    primaryKey: ['id'],
  });
  await tenant.migrate([notesTable]);
  expect((await tenant.table(notesTable).upsert({ text: 'a' })).row).toEqual({ id: 1 });
  const { returned } = await tenant.transaction((tx) => tx.table(notesTable).upsert({ text: 'b' }));
  expect(returned.row).toEqual({ id: 2 });
});
