import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { auth, client, Provider, useConnection, useQuery } from './client.js';
import { Feed, NewPost, Search, User } from './posts.js';
import { SignIn } from './sign-in.js';

function Connection() {
  const { status, pending } = useConnection();
  return <p role="status">{status === 'offline' ? `offline, ${pending} to send` : status}</p>;
}

function Account() {
  const { value: me } = useQuery('me', {});
  if (me === undefined) return null;
  if (me === null) return <SignIn />;
  return (
    <section id="me">
      <p>
        <User {...me} /> · posts: <b>{me.postCount}</b>
      </p>
      <NewPost me={me} />
      <button type="button" onClick={() => auth.signOut()}>
        Sign out
      </button>
    </section>
  );
}

function MostActive() {
  const { value: users } = useQuery('mostActive', {});
  if (users === undefined) return null;
  return (
    <section id="members">
      <h2>Most active</h2>
      <ul>
        {users.map((user) => (
          <li key={user.username}>
            <User {...user} /> <b>{user.postCount}</b>
          </li>
        ))}
      </ul>
    </section>
  );
}

createRoot(document.body.appendChild(document.createElement('div'))).render(
  <StrictMode>
    <Provider client={client}>
      <header>
        <h1>Forum</h1>
        <Connection />
      </header>
      <main>
        <Feed />
        <aside>
          <Account />
          <MostActive />
          <Search />
        </aside>
      </main>
    </Provider>
  </StrictMode>,
);
