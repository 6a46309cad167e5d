import { defineFunctions, defineTable, mutation, query, reject, z } from '@kimberlite/functions';
import { startDatabase } from '@kimberlite/testing';
import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../../packages/cli/test/harness.ts';
import { columnTypes } from '../../../packages/language/src/values/column-types.ts';

// Each route reads a row and writes what it got to a second table, which must then hold exactly the same values.

/** The range of a Date. */
const timeUsMax = 8_640_000_000_000_000_000n;
const awkwardJson = [
  { $: 'date', v: 1, us: 2 },
  JSON.parse(`${'{"$":'.repeat(32)}1${'}'.repeat(32)}`),
  '2030-01-01',
  [null, 1e21],
  '{"a":1}',
];
const values = {
  int: fc.oneof(fc.maxSafeInteger(), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)),
  float: fc.oneof(
    fc.double({ noNaN: true, noDefaultInfinity: true }),
    fc.double({ noNaN: true, min: 1e15, max: 1e22 }),
  ),
  decimal: fc.tuple(fc.bigInt(-(10n ** 19n), 10n ** 19n), fc.nat()).map((parts) => parts.join('.')),
  text: fc.oneof(fc.string({ unit: 'binary' }), fc.constantFrom('\uFEFFa', '\0\u001b\u009b\u202e', '1234', '"$":')),
  bool: fc.boolean(),
  bytes: fc.uint8Array(),
  timestamp: fc.oneof(fc.maxSafeInteger(), fc.bigInt(-timeUsMax, timeUsMax)),
  uuid: fc.uuid(),
  json: fc.oneof(
    fc.jsonValue({ maxDepth: 3 }).filter((json) => !JSON.stringify(json).includes('__proto__')),
    fc.constantFrom(...awkwardJson),
  ),
};

const columns = Object.fromEntries(columnTypes.map((type) => [type, type === 'timestamp' ? type : `${type}?`]));
const source = defineTable('source', { columns, primaryKey: ['timestamp'] });
const copies = defineTable('copies', { columns, primaryKey: ['timestamp'] });
const rowsWith = (timestamp) =>
  z
    .object({
      int: z.union([z.int(), z.bigint()]).nullable(),
      float: z.number().nullable(),
      decimal: z.string().nullable(),
      text: z.string().nullable(),
      bool: z.boolean().nullable(),
      bytes: z.instanceof(Uint8Array).nullable(),
      timestamp,
      uuid: z.guid().nullable(),
      json: z.unknown(),
    })
    .array();

const none = z.object({});
const list = ({ tx }) => tx.table(source).query().rows;
function put({ tx }, rows): void {
  for (const row of rows) if (tx.table(source).get({ timestamp: row.timestamp })) tx.table(copies).insert(row);
}
const functions = defineFunctions({
  list: query(none, list),
  take: mutation(none, list),
  refuse: mutation(none, (context) => reject('No', list(context))),
  put: mutation(rowsWith(z.date()), put),
  putCoerced: mutation(rowsWith(z.coerce.date()), put),
  putUntyped: mutation(rowsWith(z.date()), ({ tx }, rows) => void tx.table('copies').insertMany(rows)),
  putLater: mutation(none, (context) => void context.tx.schedule('t', { afterMs: 1 }, 'put', list(context))),
});

async function first(results) {
  for await (const result of results) return result;
}

function routesOf(db): Record<string, () => Promise<unknown>> {
  const tenant = db.tenant(1);
  const api = tenant.functions();
  const read = async () => (await tenant.table(source).query()).rows;
  const write = (rows) => tenant.table(copies).insertMany(rows);
  const post = async (path, input) => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(input) };
    return (await fetch(`${db.endpoint.replace(/^ws/, 'http')}/v1/${path}`, request)).json();
  };
  const cli = async (words, input) =>
    JSON.parse((await run([...words.split(' '), JSON.stringify(input), '--endpoints', db.endpoint])).out);
  const all = { tenantId: 1, table: 'source' };
  const insert = ({ rows }) => ({ type: 'InsertMany', tenantId: 1, table: 'copies', rows });
  let keys = 0;
  return {
    'untyped table': async () => tenant.table('copies').insertMany((await db.query(all)).rows),
    'typed table': async () => write(await read()),
    'typed to untyped table': async () => tenant.table('copies').insertMany(await read()),
    transact: () =>
      tenant.transact(async (tx) => void tx.table(copies).insertMany((await tx.table(source).query()).rows)),
    'replayed transact': async () => {
      const options = { idempotencyKey: `key ${keys++}` };
      await tenant.transact(async (tx) => (await tx.table(source).query()).rows, options);
      return write(await tenant.transact(() => [], options));
    },
    'query result': async () => write(await api.list({})),
    'mutation result': async () => write((await api.take({})).result),
    rejection: async () => write((await api.refuse({})).details),
    input: async () => api.put(await read()),
    'coerced input': async () => api.putCoerced(await read()),
    'input to untyped table': async () => api.putUntyped(await read()),
    "mutation's timer": () => api.putLater({}).then(() => db.advanceTime(2)),
    "client's timer": async () =>
      tenant.schedule('t', { afterMs: 1 }, 'put', await read()).then(() => db.advanceTime(2)),
    'live table': async () => write((await first(tenant.table(source).live({}))).rows),
    'live function': async () => write(await first(api.list.live({}))),
    'HTTP table': async () => post('exec', insert(await post('query', all))),
    'HTTP function': async () => post('call/put?tenantId=1', (await post('call/list?tenantId=1', {})).result),
    'HTTP coerced input': async () =>
      post('call/putCoerced?tenantId=1', (await post('call/take?tenantId=1', {})).result),
    'CLI table': async () => cli('exec --json', insert(await cli('query --json', all))),
    'CLI function': async () => cli('call --json --tenant 1 put', await cli('call --tenant 1 list', {})),
  };
}

test('every column type makes the round trip through every route', async () => {
  const db = await startDatabase({ functions });
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'one' });
  const tenant = db.tenant(1);
  await tenant.migrate([source, copies]);
  const routes = Object.entries(routesOf(db));
  const stored = async (table) => (await tenant.table(table).query()).rows;
  const clear = (table) => tenant.table(table).deleteWhere({ timestamp: { gte: -timeUsMax } });
  const cells = columnTypes.map((type) => [type, type === 'timestamp' ? values[type] : fc.option(values[type])]);
  const batches = fc.uniqueArray(fc.record(Object.fromEntries(cells)), {
    minLength: 30,
    selector: ({ timestamp }) => String(timestamp),
  });
  const property = fc.asyncProperty(batches, async (rows) => {
    await clear('source');
    await tenant.table('source').insertMany(rows);
    const expected = await stored('source');
    expect(expected).toHaveLength(rows.length);
    for (const [name, copy] of routes) {
      await clear('copies');
      await copy();
      expect(await stored('copies'), name).toEqual(expected);
    }
  });
  await fc.assert(property, { numRuns: 3, endOnFailure: true });
});
