import { expectTypeOf } from 'vitest';
import { defineSchema, defineTable, type Tenant } from '../src/index.ts';

// Never executed. `npm test` compiles it with tsconfig.sdk-types.json, where an unused expect-error directive fails.

declare const tenant: Tenant;
const shape = { columns: { id: 'int', title: 'text', body: 'text?' }, primaryKey: ['id'] } as const;
const posts = defineTable('posts', {
  ...shape,
  indexes: { words: { search: ['title', 'body'] }, byTitle: { columns: ['title'] } },
});
const linked = tenant.table(defineSchema({ posts }).posts);

const { rows } = await linked.query({ search: { index: 'words', text: 'te', prefix: true }, select: ['title'] });
expectTypeOf(rows[0]?.title).toEqualTypeOf<string | undefined>();
tenant.table(posts).live({ search: rows.length > 0 ? { index: 'words', text: 'tea' } : undefined });
await tenant.createIndex('posts', 'other', { search: ['title'] });
await tenant.table('posts').query({ search: { index: 'other', text: 'tea' } });

// @ts-expect-error It is not a text index.
await tenant.table(posts).query({ search: { index: 'byTitle', text: 'tea' } });
// @ts-expect-error The name is misspelled.
await linked.query({ search: { index: 'word', text: 'tea' } });
// @ts-expect-error Only text can be searched.
defineTable('posts', { ...shape, indexes: { words: { search: ['id'] } } });
