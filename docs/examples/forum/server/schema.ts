import { defineSchema, defineTable } from 'kimberlite/functions';

export const tables = defineSchema({
  users: defineTable('users', {
    columns: {
      name: 'text',
      email: 'text',
      passwordHash: 'text',
      postCount: { type: 'int', default: 0 },
      isSupporter: { type: 'bool', default: false },
    },
    primaryKey: ['name'],
    indexes: { users_by_posts: { columns: ['postCount'] } },
  }),
  posts: defineTable('posts', {
    columns: {
      id: { type: 'int', generated: 'id' },
      author: 'text',
      title: 'text',
      body: 'text',
      createdAt: { type: 'timestamp', generated: 'now' },
    },
    primaryKey: ['id'],
    references: { user: { columns: ['author'], table: 'users' } },
    indexes: { words: { search: ['title', 'body'] } },
  }),
});

export const { users, posts } = tables;
