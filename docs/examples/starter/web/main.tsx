import { createHooks } from 'kimberlite/react';
import { StrictMode, useState } from 'react';
import { createRoot } from 'react-dom/client';
import type app from '../server/app.js';
import { Account } from './account.js';
import { client } from './client.js';

const { Provider, useConnection, useList, useMutation, usePresence, useQuery } = createHooks<typeof app>();

const Name = ({ id }: { id: string }) => <b>{useQuery('user', { id }).value?.name}</b>;

function Online() {
  const { present } = usePresence('online', {}, true);
  // Each tab has an entry.
  const users = [...new Set(present.map(({ user }) => user))];
  return (
    <p className="online">
      Online:{' '}
      {users.slice(0, 20).map((id) => (
        <Name key={id} id={id} />
      ))}{' '}
      {users.length > 20 && 'and more'}
    </p>
  );
}

function App() {
  const [problem, setProblem] = useState('');
  const { status } = useConnection();
  const { value: me } = useQuery('me', {});
  const ideas = useList('ideas', {}, { pageSize: 20 });
  const suggest = useMutation('suggest');
  const vote = useMutation('vote', {
    // Shows the vote at once, also while offline.
    optimistic: (local, { id }) =>
      local.updateList('ideas', (rows) => rows.map((row) => (row.id === id ? { ...row, votes: row.votes + 1 } : row))),
  });
  const report = (call: Promise<{ ok: true } | { ok: false; error: string }>) =>
    void call.then(
      (outcome) => setProblem(outcome.ok ? '' : outcome.error),
      (error: Error) => setProblem(error.message),
    );

  return (
    <>
      <Account me={me} />
      {me && <Online />}
      {me && (
        <form action={(form) => report(suggest({ text: String(form.get('text')) }))}>
          <input name="text" aria-label="Idea" placeholder="What should we build?" maxLength={200} required />
          <button type="submit">Suggest</button>
        </form>
      )}
      <p role="status">{status === 'connected' ? (ideas.error?.message ?? problem) : `The page is ${status}.`}</p>
      {me === null && <p>Anyone can vote. Sign in to suggest an idea.</p>}
      <ul>
        {ideas.rows.map(({ id, text, votes }) => (
          <li key={id}>
            <span>{text}</span>
            <button type="button" title="Vote" onClick={() => report(vote({ id }))}>
              ▲ {votes}
            </button>
          </li>
        ))}
      </ul>
      {ideas.hasMore && (
        <button type="button" onClick={() => ideas.loadMore()}>
          Show more
        </button>
      )}
    </>
  );
}

createRoot(document.body.appendChild(document.createElement('main'))).render(
  <StrictMode>
    <Provider client={client} confirmLeave>
      <App />
    </Provider>
  </StrictMode>,
);
