// Checked by the compiler only: a handler's tables have the types of the SDK's.
import { expectTypeOf } from 'vitest';
import { defineSchema, defineTable, json, type MutationTransaction } from '../src/index.ts';

interface Meta {
  pinned: boolean;
}

const schema = defineSchema({
  posts: defineTable('posts', {
    columns: { id: 'int', at: 'timestamp', parentId: 'int?', meta: json<Meta>(), extra: 'json?' },
    primaryKey: ['id'],
    references: { parent: { columns: ['parentId'], table: 'posts', inverse: 'replies' } },
  }),
});

declare const tx: MutationTransaction;
declare const meta: Meta;
const posts = tx.table(schema.posts);

expectTypeOf(posts.query({ select: ['parent.at'], with: { replies: { select: ['meta'] } } }).rows).toEqualTypeOf<
  readonly { 'parent.at': Date | null; replies: readonly { meta: Meta }[] }[]
>();
expectTypeOf(posts.query({ groupBy: [{ column: 'at', unit: 'day' }], having: { at: new Date() } }).rows).toEqualTypeOf<
  readonly { at: Date }[]
>();
posts.upsert({ id: 1, extra: meta }, { merge: true });
posts.update({ id: 1 }, { id: 1, meta });
tx.table('posts').upsert({ id: 1 }, { merge: true });
tx.table('posts').query({ with: { replies: { where: { at: new Date() } } } });
// @ts-expect-error: unknown relation
posts.query({ with: { parent: true, repiles: true } });

// A test double that is built by spreading another keeps its writes.
const untypedPosts = tx.table('posts');
export const doubles: [typeof posts, typeof untypedPosts] = [{ ...posts }, { ...untypedPosts }];
