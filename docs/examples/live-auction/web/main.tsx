import { StrictMode, useState } from 'react';
import { createRoot } from 'react-dom/client';
import { auth, client, Provider, useChannel, useConnection, useMutation, useQuery } from './client.js';
import { Form } from './form.js';
import { Room } from './room.js';
import { SignIn } from './sign-in.js';

const lot = Number(new URLSearchParams(location.search).get('lot'));
const visit = (id: number) => location.assign(`/?lot=${id}`);

function Lobby() {
  const { value: lots = [] } = useQuery('lots', {});
  const [sell, join] = [useMutation('sell'), useMutation('join')];
  return (
    <section className="card narrow">
      <Form
        send={async (field) => {
          const sold = await sell({ title: field('title'), seconds: Number(field('seconds')) });
          if (sold.ok) visit(sold.result);
          return sold;
        }}
      >
        <input name="title" aria-label="Title" placeholder="What do you sell?" maxLength={60} required />
        <label>
          for <input name="seconds" type="number" defaultValue={300} min={1} max={3600} required /> seconds
        </label>
        <button type="submit">Sell</button>
      </Form>
      {lots.map(({ id, title, isOpen }) => (
        <Form key={id} send={() => join({ lot: id }).finally(() => visit(id))}>
          <b>{title}</b>
          <button type="submit">{isOpen ? 'Join' : 'See the result'}</button>
        </Form>
      ))}
    </section>
  );
}

/** The inbox reaches every tab of its user, whichever lot the tab shows. */
function OutbidNotice() {
  const [notice, setNotice] = useState('');
  useChannel('outbid', {}, ({ title, price }) => setNotice(`You were outbid: ${title} is at $${price}.`));
  if (notice === '') return null;
  return (
    <button id="notice" type="button" title="Dismiss" onClick={() => setNotice('')}>
      {notice}
    </button>
  );
}

function App() {
  const { status } = useConnection();
  const { value: me } = useQuery('me', {});
  return (
    <>
      <header>
        <a href="/">Live auction</a>
        <small role="status">{status}</small>
        {me && (
          <button type="button" onClick={() => auth.signOut()}>
            Sign out {me.name}
          </button>
        )}
      </header>
      {me === null && <SignIn />}
      {me && (lot ? <Room lot={lot} me={me.id} /> : <Lobby />)}
      {me && <OutbidNotice key={me.id} />}
    </>
  );
}

createRoot(document.body.appendChild(document.createElement('div'))).render(
  <StrictMode>
    <Provider client={client}>
      <App />
    </Provider>
  </StrictMode>,
);
