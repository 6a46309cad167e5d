import { connectFunctions } from '@kimberlite/client/functions';
import { createHooks, skip } from '@kimberlite/client/react';
import { StrictMode, useInsertionEffect, version } from 'react';
import { hydrateRoot } from 'react-dom/client';
import { renderToString } from 'react-dom/server';

const { Provider, useQuery, useList, useMutation, useConnection, useClient } = createHooks();
/** What each commit has shown, without repeats. */
const commits = [];

function Board() {
  const me = useQuery('me', {});
  const count = useQuery('count');
  const skipped = useQuery('count', skip);
  const { rows, loadMore } = useList('feed', {}, { pageSize: 2 });
  const { setToken } = useClient();
  const add = useMutation('add', {
    optimistic: (local, id) => {
      local.update('count', (count) => count + 1);
      local.updateList('feed', (rows) => [{ id }, ...rows]);
    },
  });
  const text = `${me.value?.id} ${skipped.value ?? count.value} ${rows.map(({ id }) => id)}`;
  useInsertionEffect(() => {
    if (commits.at(-1) !== text) commits.push(text);
    Object.assign(window, { add, loadMore, setToken });
  });
  return <p className={useConnection().status}>{text}</p>;
}

const page = (props) => (
  <StrictMode>
    <Provider confirmLeave {...props}>
      <Board />
    </Provider>
  </StrictMode>
);

Object.assign(window, {
  commits,
  version,
  mayLeave: () => dispatchEvent(new Event('beforeunload', { cancelable: true })),
  render: (preloaded) => renderToString(page({ preloaded })),
  hydrate: async ({ options, preloaded }) => {
    const client = await connectFunctions({ ...options, waitForConnection: false });
    hydrateRoot(document.querySelector('main'), page({ client, preloaded }));
  },
});
