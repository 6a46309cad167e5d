// The forum's queries and mutations.
import { mutation, pageInput, paginate, query, reject, z } from 'kimberlite/functions';
import { posts, users } from './schema.js';

/** Limits the mail that one post can cause. */
const mentionsMax = 5;
/** A name becomes a token's subject, and these are the subjects of visitors and of the operator. */
const reservedNames = ['anonymous', 'admin'];

const none = z.object({});
const byName = z.object({ name: z.string() });
// Emails and password hashes stay out of public results.
const userColumns = ['name', 'postCount', 'isSupporter'] as const;
const postColumns = ['id', 'author', 'title', 'body', 'createdAt', 'user.isSupporter'] as const;

const userMutation = mutation.use(({ tx, caller }) => {
  const user = tx.table(users).get({ name: caller.id });
  return user === null ? reject('NotSignedIn') : { user };
});

export const data = {
  feed: query(
    z.object({ page: pageInput }),
    ({ tx }, { page }) =>
      paginate(page, (range) =>
        tx.table(posts).query({ select: postColumns, orderBy: [{ column: 'id', direction: 'desc' }], ...range }),
      ),
    { public: true },
  ),

  search: query(
    z.object({ text: z.string().max(60) }),
    ({ tx }, { text }) =>
      tx.table(posts).query({ search: { index: 'words', text, prefix: true }, select: postColumns, limit: 20 }).rows,
    { public: true },
  ),

  mostActive: query(
    none,
    ({ tx }) =>
      tx.table(users).query({ select: userColumns, orderBy: [{ column: 'postCount', direction: 'desc' }], limit: 10 })
        .rows,
    { public: true },
  ),

  me: query(
    none,
    ({ tx, caller }) => tx.table(users).query({ select: userColumns, where: { name: caller.id } }).rows[0] ?? null,
    { public: true },
  ),

  post: userMutation(
    z.object({ title: z.string().trim().min(1).max(120), body: z.string().max(5000) }),
    ({ tx, user }, { title, body }) => {
      tx.table(users).increment({ name: user.name }, { postCount: 1 });
      for (const name of [...new Set(body.match(/(?<=\B@)\w{2,20}\b/g))].slice(0, mentionsMax)) {
        const to = tx.table(users).get({ name })?.email;
        if (to !== undefined) tx.start('sendMail', { to, subject: `${user.name} mentioned you: ${title}` });
      }
      return tx.table(posts).insert({ author: user.name, title, body }).row;
    },
  ),

  createUser: mutation(
    byName.extend({ email: z.string(), passwordHash: z.string() }),
    ({ tx }, user) => {
      if (reservedNames.includes(user.name) || tx.table(users).get({ name: user.name }) !== null)
        return reject('NameTaken');
      tx.table(users).insert(user);
      tx.start('sendMail', { to: user.email, subject: `Welcome, ${user.name}` });
    },
    { role: 'internal' },
  ),

  passwordHash: query(byName, ({ tx }, key) => tx.table(users).get(key)?.passwordHash ?? null, { role: 'internal' }),

  markSupporter: mutation(
    byName,
    ({ tx }, key) => {
      const user = tx.table(users).get(key);
      if (user === null) return reject('NoSuchUser');
      // A provider may deliver a webhook more than once.
      if (user.isSupporter) return;
      tx.table(users).update(key, { isSupporter: true });
      tx.start('sendMail', { to: user.email, subject: 'Thank you for your support' });
    },
    { role: 'internal' },
  ),
};
