// `npm run drill` deploys the application to a scratch cluster, and kills nodes while these users act.
import { defineWorkload } from 'kimberlite/drill';
import type app from './server/app.js';
import { tables } from './server/app.js';

const members = 2;
// The votes for each idea. A call that throws may still have counted.
const sent: Record<number, number> = {};
const confirmed: Record<number, number> = {};

export default defineWorkload<typeof app>({
  users: 8,

  async start({ index, signUp, api }) {
    if (index >= members) return;
    await signUp();
    await api.suggest({ text: 'More tea' });
  },

  // Each user repeats this.
  async step({ index, api, live, random }) {
    const { rows } = await live.ideas({ page: { size: 5 } });
    const { id } = random.pick(rows);
    sent[id] = (sent[id] ?? 0) + 1;
    if ((await api.vote({ id })).ok) confirmed[id] = (confirmed[id] ?? 0) + 1;

    if (index >= members) return;
    if (random.chance(0.2)) await api.suggest({ text: random.pick(['Cake', 'A garden']) });
    // Invalid input counts as a mistake in this file, unless the error is caught.
    if (random.chance(0.1)) await api.suggest({ text: ' ' }).catch(() => {});
  },

  // An invariant returns what breaks it. These hold at all times, and for real users' data too.
  invariants: {
    'no idea is blank': async (state) => (await state.rows(tables.ideas)).filter(({ text }) => text.trim() === ''),
  },

  // These hold once the users have stopped.
  finalInvariants: {
    'every vote counts once': async (state) =>
      (await state.rows(tables.ideas))
        .map(({ id, votes }) => ({ id, votes, sent: sent[id] ?? 0, confirmed: confirmed[id] ?? 0 }))
        .filter((idea) => idea.votes < idea.confirmed || idea.votes > idea.sent),
  },
});
