import { channel, defineFunctions, defineTable, mutation, pageInput, paginate, query, reject, z } from 'kimberlite/functions';
import { auth } from './auth.js';

const ideas = defineTable('ideas', {
  columns: { id: { type: 'int', generated: 'id' }, text: 'text', votes: { type: 'int', default: 0 } },
  primaryKey: ['id'],
});

export const tables = { ...auth.tables, ideas };

// A public function needs no token. Without that option, `caller.id` is the user who is signed in.
// The edition at the end turns on the safer defaults of that release.
export default defineFunctions({
  ...auth.functions,

  me: query(z.object({}), ({ tx, caller }) => tx.table(auth.tables.user).get({ id: caller.id }, { select: ['name'] }), {
    public: true,
  }),

  // The node adds the user's id to each entry. The name comes from the table, so a page cannot claim another's.
  online: channel(z.object({}), { presence: z.literal(true) }),
  user: query(z.object({ id: z.string() }), ({ tx }, key) => tx.table(auth.tables.user).get(key, { select: ['name'] })),

  ideas: query(
    z.object({ page: pageInput }),
    ({ tx }, { page }) =>
      paginate(page, (range) => tx.table(ideas).query({ orderBy: [{ column: 'id', direction: 'desc' }], ...range })),
    { public: true },
  ),

  suggest: mutation(z.object({ text: z.string().trim().min(1).max(200) }), ({ tx }, { text }) => {
    console.log('new idea:', JSON.stringify(text));
    return tx.table(ideas).insert({ text }).row;
  }),

  vote: mutation(
    z.object({ id: z.int() }),
    ({ tx }, { id }) => {
      if (tx.table(ideas).get({ id }) === null) return reject('NoSuchIdea');
      tx.table(ideas).increment({ id }, { votes: 1 });
    },
    { public: true },
  ),
}, { edition: '0.6' });
