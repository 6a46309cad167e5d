import { expect, test } from 'vitest';
import { defineFunctions, defineTable, mutation, reject, z } from '../src/index.ts';
import { call, Primary } from './primary.ts';

const id = { type: 'uuid', generated: 'uuid' } as const;
const orders = defineTable('orders', { columns: { id }, primaryKey: ['id'] });
const lines = defineTable('lines', { columns: { id, orderId: 'uuid' }, primaryKey: ['id'] });

const app = defineFunctions({
  order: mutation(z.boolean(), ({ tx }, isKept) => {
    const { row } = tx.table(orders).insert({});
    tx.table(lines).insertMany([{ orderId: row.id }, { orderId: row.id }]);
    return isKept ? row.id : reject('Refused');
  }),
  later: mutation(z.string(), ({ tx }, timer) => void tx.schedule(timer, { afterMs: 1 }, 'order', true)),
});

const insert = (tenantId: number) => ({ type: 'Insert', tenantId, table: 'orders', row: {} });

function shop() {
  const primary = new Primary(app, [orders, lines]);
  primary.send([
    { type: 'CreateTenant', tenantId: 2, name: 'two' },
    { type: 'CreateTable', tenantId: 2, table: 'orders', columns: { id }, primaryKey: ['id'] },
  ]);
  return primary;
}

const parents = (primary: Primary) => [...new Set(primary.rows('lines').map(({ orderId }) => orderId))];

test('the calls of one op commit with the uuids that they saw, among other writes and rejected calls', () => {
  const primary = shop();
  const round = [call('order', true), insert(2), call('order', false), insert(1)];
  // The fork only counts the commands of this other tenant.
  const unseen = primary.request([insert(2), insert(2)]);
  const results = primary.commit(primary.expand([unseen, primary.request(Array(10).fill(round).flat())]));
  expect(results.flatMap((result) => result?.code ?? [])).toEqual(Array(10).fill('FunctionRejected'));
  expect(parents(primary)).toEqual(results.filter((result) => typeof result === 'string'));
  expect(primary.rows('orders').map((row) => row.id)).toEqual(expect.arrayContaining(parents(primary)));
});

test('the mutations of timers that fire together commit on their first run', () => {
  const primary = shop();
  primary.send([...'abc'].map((timer) => call('later', timer)));
  primary.commit(primary.dueAfter(5));
  expect(primary.rows('orders')).toEqual(parents(primary).map((orderId) => ({ id: orderId })));
  expect(parents(primary)).toHaveLength(3);
});

test('a call that saw another uuid than the log gives is rejected with Conflict', () => {
  const primary = shop();
  const expanded = primary.expand([primary.request([call('order', true)])]);
  expect(primary.commit([primary.request([insert(1)]), ...expanded])[1]).toMatchObject({ code: 'Conflict' });
  expect(parents(primary)).toEqual([]);
});
