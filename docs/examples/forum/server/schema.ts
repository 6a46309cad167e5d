import { username } from 'better-auth/plugins/username';
import { defineAuth } from 'kimberlite/better-auth';
import { defineSchema, defineTable } from 'kimberlite/functions';

async function welcome({ email, name }: { email: string; name: string }): Promise<void> {
  await auth.context().call('queueMail', { to: email, subject: `Welcome, ${name}` });
}

export const auth = defineAuth({
  emailAndPassword: { enabled: true },
  plugins: [username({ usernameValidator: (name) => /^\w+$/.test(name) })],
  databaseHooks: { user: { create: { after: welcome } } },
  user: {
    // With `input: false`, a user cannot set the field.
    additionalFields: {
      postCount: { type: 'number', required: true, defaultValue: 0, input: false, index: true },
      isSupporter: { type: 'boolean', required: true, defaultValue: false, input: false },
    },
  },
});

export const tables = defineSchema({
  ...auth.tables,
  posts: defineTable('posts', {
    columns: {
      id: { type: 'int', generated: 'id' },
      author: 'text',
      title: 'text',
      body: 'text',
      createdAt: { type: 'timestamp', generated: 'now' },
    },
    primaryKey: ['id'],
    references: { user: { columns: ['author'], table: 'user' } },
    indexes: { words: { search: ['title', 'body'] } },
  }),
});

export const { user: users, posts } = tables;
