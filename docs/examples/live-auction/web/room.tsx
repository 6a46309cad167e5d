import type { PointerEvent, ReactNode } from 'react';
import { useChannel, useClock, useMutation, usePresence, useQuery } from './client.js';
import { explain, Form } from './form.js';

/** Shows a user's name. Presence and messages carry only ids, which the cluster has checked. */
type NameOf = (user: string) => ReactNode;

const hueOf = (user: string) => [...user].reduce((hue, letter) => (hue * 31 + letter.charCodeAt(0)) % 360, 0);

function Countdown({ to }: { to: Date }) {
  const now = useClock();
  if (now === undefined) return null;
  const seconds = Math.max(0, Math.ceil((to.getTime() - now.getTime()) / 1000));
  return <time>{`${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`}</time>;
}

/** Shares the cursor as fractions of the stage, so that windows of any size agree. */
function Stage({ lot, nameOf, children }: { lot: number; nameOf: NameOf; children: ReactNode }) {
  const { present, setPresence } = usePresence('room', { lot }, { cursor: null });
  function move({ currentTarget, clientX, clientY }: PointerEvent) {
    const { left, top, width, height } = currentTarget.getBoundingClientRect();
    const fraction = (part: number) => Math.min(1, Math.max(0, part));
    setPresence({ cursor: { x: fraction((clientX - left) / width), y: fraction((clientY - top) / height) } });
  }
  return (
    <section id="stage" className="card" onPointerMove={move} onPointerLeave={() => setPresence({ cursor: null })}>
      {children}
      {present.map(
        ({ id, user, isSelf, value: { cursor } }) =>
          cursor &&
          !isSelf && (
            <span key={id} className="cursor" style={{ left: `${cursor.x * 100}%`, top: `${cursor.y * 100}%` }}>
              {nameOf(user)}
            </span>
          ),
      )}
    </section>
  );
}

function Chat({ lot, nameOf }: { lot: number; nameOf: NameOf }) {
  const { messages } = useChannel('room', { lot });
  const say = useMutation('say');
  return (
    <section className="card">
      <div id="chat">
        <div role="log">
          {messages.map(({ id, message }) => (
            <p key={id} className={message.kind}>
              {nameOf(message.user)} {message.text}
            </p>
          ))}
        </div>
      </div>
      <Form send={(field) => say({ lot, text: field('text') })}>
        <input name="text" aria-label="Message" placeholder="Write to the room" maxLength={500} required />
        <button type="submit">Send</button>
      </Form>
    </section>
  );
}

export function Room({ lot, me }: { lot: number; me: string }) {
  const { value, error } = useQuery('lot', { lot });
  // All hooks for this room share one subscription.
  const { present } = usePresence('room', { lot });
  const [bid, remove] = [useMutation('bid'), useMutation('remove')];
  if (error)
    return (
      <p role="alert" className="card narrow">
        {error.code === 'FunctionRejected' ? explain(String(error.details['code'])) : error.message}
      </p>
    );
  if (value === undefined) return null;

  const { title, seller, price, leader, closesAt, isOpen, members } = value;
  const nameOf: NameOf = (user) => (
    <b style={{ color: `oklch(0.58 0.16 ${hueOf(user)})` }}>
      {members.find((member) => member.user === user)?.['account.name']}
    </b>
  );
  return (
    <main>
      <Stage lot={lot} nameOf={nameOf}>
        {isOpen ? <Countdown to={closesAt} /> : <time>{leader ? 'Sold' : 'Not sold'}</time>}
        <h1>{title}</h1>
        <output>${price}</output>
        <p id="leader">{leader ? <>Highest bid: {nameOf(leader)}</> : 'No bids'}</p>
        {isOpen && me !== seller && (
          <Form send={(field) => bid({ lot, price: Number(field('price')) })}>
            <input name="price" type="number" aria-label="Price" placeholder={`${price + 1} or more`} required />
            <button type="submit">Bid</button>
          </Form>
        )}
      </Stage>
      <aside>
        <section id="members" className="card">
          {members
            .filter(({ isRemoved }) => !isRemoved)
            .map(({ user }) => (
              <Form key={user} send={() => remove({ lot, user })}>
                <span className={present.some((entry) => entry.user === user) ? 'online' : 'away'}>{nameOf(user)}</span>
                {user === seller ? <small>seller</small> : me === seller && <button type="submit">Remove</button>}
              </Form>
            ))}
        </section>
        <Chat lot={lot} nameOf={nameOf} />
      </aside>
    </main>
  );
}
