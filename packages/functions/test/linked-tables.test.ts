import { expect, onTestFinished, test, vi } from 'vitest';
import { PageTree } from '../../kernel/src/storage/pages/page-tree.ts';
import { defineFunctions, defineSchema, defineTable, mutation, query, z } from '../src/index.ts';
import { call, Primary } from './primary.ts';

const schema = defineSchema({
  posts: defineTable('posts', {
    columns: { id: 'int', at: 'timestamp', parentId: 'int?', title: { type: 'text', default: '' } },
    primaryKey: ['id'],
    references: { parent: { columns: ['parentId'], table: 'posts', inverse: 'replies' } },
  }),
});
const at = new Date('2026-01-02T12:00:00Z');

const app = defineFunctions({
  post: mutation(
    z.int(),
    ({ tx }, id) => tx.table(schema.posts).insert({ id, at, parentId: 1 }, { returning: true }).row,
  ),
  get: query(z.int(), ({ tx }, id) => tx.table(schema.posts).get({ id })),
  parentAt: query(z.int(), ({ tx }, id) => tx.table(schema.posts).get({ id }, { select: ['parent.at'] })),
  thread: query(z.date(), ({ tx }, since) => {
    const replies = { where: { at: { gte: since } }, select: ['at', 'parent.at'] } as const;
    return tx.table(schema.posts).query({ where: { replies: { some: { at } } }, with: { replies } }).rows;
  }),
});

function start(): Primary {
  const primary = new Primary(app, []);
  const { name: table, columns, primaryKey, references } = schema.posts;
  primary.send([{ type: 'CreateTable', tenantId: 1, table, columns, primaryKey, references }]);
  primary.send([call('post', 1)]);
  return primary;
}

test('a handler reads related rows with Dates', () => {
  const primary = start();
  expect(primary.ask('parentAt', 1)).toEqual({ 'parent.at': at });
  expect(primary.ask('thread', at)).toEqual([
    { id: 1, at, parentId: 1, title: '', replies: [{ at, 'parent.at': at }] },
  ]);
});

test('a call that reads a dropped required column fails and writes nothing', () => {
  const primary = start();
  primary.send([{ type: 'AlterTable', tenantId: 1, table: 'posts', drop: ['title'] }]);
  const failure = { code: 'FunctionFailed', message: expect.stringContaining('has no column "title"') };
  const results = [primary.ask('get', 1), primary.ask('thread', at), ...primary.send([call('post', 2)])];
  expect(results).toMatchObject([failure, failure, failure]);
  expect(primary.rows('posts')).toHaveLength(1);
});

test.each([
  ['cascade', ['parentId', 'id']],
  ['cascade', ['id']],
  ['setNull', ['id']],
])("a mutation's %s takes a few steps per row, with the key %s", (onDelete, primaryKey) => {
  const remove = mutation(z.int(), ({ tx }, id) => void tx.table('parents').delete({ id }));
  const primary = new Primary(defineFunctions({ remove }), []);
  const columns = { id: 'int', parentId: onDelete === 'cascade' ? 'int' : 'int?' };
  const references = { parent: { columns: ['parentId'], table: 'parents', onDelete } };
  const rows = Array.from({ length: 500 }, (_, id) => ({ id, parentId: 1 }));
  primary.send([
    { type: 'CreateTable', tenantId: 1, table: 'parents', columns: { id: 'int' }, primaryKey: ['id'] },
    { type: 'CreateTable', tenantId: 1, table: 'children', columns, primaryKey, references },
    { type: 'Insert', tenantId: 1, table: 'parents', row: { id: 1 } },
    { type: 'InsertMany', tenantId: 1, table: 'children', rows },
  ]);
  const steps = vi.spyOn(Object.getPrototypeOf(new PageTree().seek('', true)), 'next');
  onTestFinished(() => steps.mockRestore());
  expect(primary.send([call('remove', 1)])).toEqual([undefined]);
  expect(steps.mock.calls.length).toBeLessThan(20 * rows.length);
  expect(primary.rows('children').filter(({ parentId }) => parentId === 1)).toEqual([]);
});
