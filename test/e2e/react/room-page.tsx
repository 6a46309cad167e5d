import { connectFunctions } from '@kimberlite/client/functions';
import { createHooks, skip } from '@kimberlite/client/react';
import { Profiler, StrictMode, useInsertionEffect, useState } from 'react';
import { hydrateRoot } from 'react-dom/client';
import { renderToString } from 'react-dom/server';

const { Provider, useChannel, useClock, useMutation, usePresence, useQuery } = createHooks();
/** The count and the messages that each commit has shown, without repeats. */
const commits = [];
/** The calls of `onMessage`, each with the label of the render that passed it. */
const calls = [];
/** The rooms to which the client has subscribed, and each subscription that it has closed. */
const subscriptions = [];

function Messages({ input, label }) {
  const { status, messages } = useChannel('room', input, (id) => calls.push(`${label} ${id}`));
  return <p id="messages">{`${status} ${messages.map(({ message }) => message)}`}</p>;
}

function Count() {
  return <p id="count">{useQuery('count').value}</p>;
}

function Present({ id, input, value }) {
  const { status, present, setPresence } = usePresence('room', input, value);
  useInsertionEffect(() => void (window[`set_${id}`] = setPresence));
  const entries = present.map(({ user, value, isSelf }) => `${isSelf ? 'self' : user}:${value}`);
  return <p id={id}>{`${status} ${entries.sort()}`}</p>;
}

function Clock() {
  return <time>{useClock(50)?.getTime() ?? 'unknown'}</time>;
}

function Room() {
  const [{ id, label, first, second }, setState] = useState({ id: 1, label: 'a', first: 'here', second: null });
  const announce = useMutation('announce', { optimistic: (local) => local.update('count', (count) => count) });
  useInsertionEffect(() => {
    Object.assign(window, { announce, change: (more) => setState((state) => ({ ...state, ...more })) });
  });
  const input = id === null ? skip : { id };
  return (
    <>
      <Count />
      <Messages input={input} label={label} />
      <Present id="first" input={input} value={first} />
      {second !== null && <Present id="second" input={input} value={second} />}
      <Clock />
    </>
  );
}

const textOf = (id) => document.getElementById(id).textContent;
function noteCommit() {
  const text = `${textOf('count')} ${textOf('messages')}`;
  if (commits.at(-1) !== text) commits.push(text);
}

const page = (client) => (
  <StrictMode>
    <Provider client={client}>
      <Profiler id="room" onRender={noteCommit}>
        <Room />
      </Profiler>
    </Provider>
  </StrictMode>
);

/** The client, with a `room` that notes its subscriptions. */
function observed(client) {
  const subscribe = (input) => {
    const subscription = client.api.room.subscribe(input);
    subscriptions.push(`open ${input.id}`);
    const close = () => {
      subscriptions.push(`close ${input.id}`);
      subscription.close();
    };
    return { ...subscription, close };
  };
  return { ...client, api: { room: { subscribe } } };
}

Object.assign(window, {
  commits,
  calls,
  subscriptions,
  render: () => renderToString(page()),
  hydrate: async (options) => {
    const client = await connectFunctions({ ...options, waitForConnection: false });
    window.root = hydrateRoot(document.querySelector('main'), page(observed(client)));
  },
});
