// The forum's queries and mutations.
import { mutation, pageInput, paginate, query, reject, z } from 'kimberlite/functions';
import { posts, users } from './schema.js';

/** Limits the mail that one post can cause. */
const mentionsMax = 5;

const none = z.object({});
export const mail = z.object({ to: z.string(), subject: z.string() });
// Emails stay out of public results.
const userColumns = ['username', 'postCount', 'isSupporter'] as const;
const postColumns = ['id', 'title', 'body', 'createdAt', 'user.username', 'user.isSupporter'] as const;

const userMutation = mutation.use(({ tx, caller }) => {
  const user = tx.table(users).get({ id: caller.id });
  return user?.username ? { user } : reject('NotSignedIn');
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

  me: query(none, ({ tx, caller }) => tx.table(users).get({ id: caller.id }, { select: userColumns }), {
    public: true,
  }),

  post: userMutation(
    z.object({ title: z.string().trim().min(1).max(120), body: z.string().max(5000) }),
    ({ tx, user }, { title, body }) => {
      tx.table(users).increment({ id: user.id }, { postCount: 1 });
      for (const username of [...new Set(body.match(/(?<=\B@)\w{3,30}\b/g))].slice(0, mentionsMax)) {
        const to = tx.table(users).query({ where: { username } }).rows[0]?.email;
        if (to !== undefined) tx.start('sendMail', { to, subject: `${user.username} mentioned you: ${title}` });
      }
      return tx.table(posts).insert({ author: user.id, title, body }).row;
    },
  ),

  queueMail: mutation(mail, ({ tx }, input) => void tx.start('sendMail', input), { role: 'internal' }),

  markSupporter: mutation(
    z.object({ username: z.string() }),
    ({ tx }, where) => {
      const [user] = tx.table(users).query({ where }).rows;
      if (user === undefined) return reject('NoSuchUser');
      // A provider may deliver a webhook more than once.
      if (user.isSupporter) return;
      tx.table(users).update({ id: user.id }, { isSupporter: true });
      tx.start('sendMail', { to: user.email, subject: 'Thank you for your support' });
    },
    { role: 'internal' },
  ),
};
