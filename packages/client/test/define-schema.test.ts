import { expect, it } from 'vitest';
import { defineSchema, defineTable, json } from '../src/index.ts';
import { agents, customers, orders, shop } from './shop-schema.ts';

const table = (name: string, references: object = {}, columns: object = {}) =>
  defineTable(name, { columns: { id: 'int', ...columns }, primaryKey: ['id'], references } as never);
const to = (name: string, more = {}) => ({ columns: ['id'], table: name, ...more });

it('links self-references and cycles, and leaves the definitions as they were', () => {
  const kinds = Object.entries(shop.agents.relations()).map(([name, { kind }]) => `${name} ${kind}`);
  expect(kinds.sort()).toEqual(['boss optional', 'customers many', 'favourite optional', 'reports many']);
  expect(shop.agents.relations().boss.table).toBe(shop.agents);
  expect(shop.orders.relations()).toMatchObject({
    customer: { kind: 'one' },
    lines: { table: { name: 'order_lines' } },
  });
  expect(JSON.stringify(shop.agents)).toBe(JSON.stringify(agents));
  expect(agents).not.toHaveProperty('relations');
});

it('keeps columns and checks as plain data', () => {
  expect(customers.columns.address).toStrictEqual({ type: 'json', nullable: true });
  expect(customers.columns.tags).toStrictEqual({ type: 'json', default: [] });
  expect(orders.checks).toEqual({ recent: { placed: { gte: Date.UTC(2020, 0, 1) * 1000 } } });
  expect(() => json({ nulable: true } as never)).toThrow('json: nulable is not a setting');
});

it.each([
  ['names the table "user", which the schema lacks', [table('users'), table('posts', { author: to('user') })]],
  ['"posts" is ambiguous in table "users"', [table('users'), table('posts', { a: to('users'), b: to('users') })]],
  ['it names another relation', [table('user', { team: to('team') }), table('team', { lead: to('user') })]],
  ['it names a column', [table('users', {}, { posts: 'int' }), table('posts', { author: to('users') })]],
  ['has the name of a column', [table('users', { id: to('users') })]],
  ['table "users" is defined twice', [table('users'), table('users')]],
  ['must be an object such as', [table('posts', { author: 'users' })]],
  ['defineSchema: 0: expected a table definition', [{ name: 'users' }]],
])('reports: %s', (message, tables) => {
  expect(() => defineSchema({ ...tables } as never)).toThrow(message);
});
