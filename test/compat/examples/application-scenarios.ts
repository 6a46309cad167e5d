import type { Scenario } from './scenario.ts';

// Actions, routes, callers and hooks.

const tables = `import { defineTable } from 'kimberlite/functions';
  const id = { type: 'int', generated: 'id' };
  const orders = defineTable('orders', { columns: { id, sku: 'text', paid: 'bool?' }, primaryKey: ['id'] });
  const users = defineTable('users', { columns: { id: 'text', isStaff: 'bool?', bannedBy: 'text?' }, primaryKey: ['id'] });
  const posts = defineTable('posts', { columns: { id, tag: 'text', likes: 'int' }, primaryKey: ['id'] });
  export const all = [orders, users, posts];`;

/** Imports what an example uses and does not import itself. */
const importing = (names: string): string => `${tables} import { ${names} } from 'kimberlite/functions';`;

const markPaid = `const markPaid = mutation(z.object({ id: z.int() }), ({ tx }, key) => void tx.table(orders).update(key, { paid: true }));`;

/** Starts a test database on `app.ts`, and points the examples' names at it. */
const started = `import { startDatabase } from 'kimberlite/testing';
  import { connectFunctions } from 'kimberlite/functions-client';
  import app, { all } from './app.js';
  const setUp = async (db) => {
    await db.createTenant({ tenantId: 1, name: 'shop' });
    await db.tenant(1).migrate(all);
    return [db.tenant(1), db.tenant(1).functions(), [db.endpoint]];
  };`;
const opened = `${started} const db = await startDatabase({ functions: app }); const [tenant, api, endpoints] = await setUp(db);`;

/** A payment provider that fails the first request. */
const provider = `import { createServer } from 'node:http';
  let requests = 0;
  const server = createServer((_, response) => response.writeHead(++requests === 1 ? 500 : 200).end());
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  globalThis.provider = process.env.PAYMENTS_URL = 'http://127.0.0.1:' + server.address().port;`;

const charged = (example: string, prefix: string): Scenario => ({
  name: example,
  protocols: [4],
  cluster: 'none',
  files: { 'app.ts': `${prefix} <<${example}>>` },
  // The example has a comment where it would create the tenant.
  main: `${started} ${provider} let tenant;
    const body = '';
    const api = { async order(input) { [tenant] = await setUp(db); await tenant.functions().order(input); } };
    <<guides/actions.md#code5>>
    show(requests, await tenant.table('orders').get({ id: 1 }));`,
  prints: [[2, { id: 1, sku: 'tea', paid: true }]],
});

export const applicationScenarios: readonly Scenario[] = [
  charged('guides/actions.md#code0', tables),
  charged('guides/started-actions.md#code0', `${importing('action, defineFunctions, mutation, z')} ${markPaid}`),
  {
    name: 'signing in, and a keyed call',
    protocols: [4],
    cluster: 'none',
    files: {
      'app.ts': `${importing('action, defineFunctions, mutation, query, reject, z')}
        const matches = async (password, hash) => password === hash;
        export default defineFunctions({
          <<guides/actions.md#code4>>
          credentials: query(z.object({}), () => ({ hash: 'secret' }), { role: 'internal' }),
          me: query(z.object({}), ({ caller }) => caller.id),
          recordPayment: mutation(z.object({ at: z.date() }), ({ tx }) => void tx.table(orders).insert({ sku: 'tea' })),
          pay: action(z.object({ id: z.int() }), async ({ call, runId }, { id }) => { <<guides/actions.md#code2>> <<guides/actions.md#code2>> }),
        });`,
    },
    main: `${opened} const client = await connectFunctions({ endpoints, tenantId: 1 });
      const [name, password] = ['ada', 'secret'];
      <<guides/actions.md#code3>>
      await api.pay({ id: 1 });
      show(await client.api.me({}), (await tenant.table('orders').query()).rows.length);`,
    prints: [['ada', 1]],
  },
  {
    name: 'middleware',
    protocols: [4],
    cluster: 'none',
    files: { 'app.ts': `${tables} <<guides/callers.md#code0>>` },
    main: `${opened} await tenant.table('users').insertMany([{ id: 'ada', isStaff: true }, { id: 'bob' }]);
      const as = async (subject) => (await db.connectAs({ subject, role: 'call' })).tenant(1).functions();
      const [ada, bob] = [await as('ada'), await as('bob')];
      show((await bob.ban({ id: 'ada' })).error, (await ada.ban({ id: 'bob' })).ok, (await bob.me({})).bannedBy);`,
    prints: [['NotStaff', true, 'ada']],
  },
  {
    name: 'visitors, and a token per call',
    protocols: [4],
    cluster: 'none',
    files: {
      'app.ts': `${importing('action, defineFunctions, query, z')}
        export default defineFunctions({
          <<guides/callers.md#code1>>
          myOrders: query(z.object({}), ({ caller }) => caller.id),
          sign: action(z.object({}), ({ signToken }) => signToken({ subject: 'ada' })),
        });`,
    },
    main: `${opened} const [serverToken, render] = [undefined, show];
      const cookies = { token: (await api.sign({})).result };
      { <<guides/callers.md#code3>> show(orders); }
      { <<guides/callers.md#code2>> }`,
    prints: [['ada'], [[]]],
  },
  {
    name: 'a route with a parameter',
    protocols: [4],
    cluster: 'none',
    files: {
      'app.ts': `${importing('query, z')} const post = query(z.object({ id: z.int() }), ({ tx }, key) => tx.table(posts).get(key));
        <<guides/routes.md#code0>>`,
    },
    main: `${opened} await tenant.table('posts').insert({ tag: 'tea', likes: 0 });
      show(await (await fetch(db.url + '/posts/1')).json(), (await fetch(db.url + '/posts/2')).status);`,
    prints: [[{ id: 1, tag: 'tea', likes: 0 }, 404]],
  },
  {
    name: 'a webhook, a file and a cookie',
    protocols: [4],
    cluster: 'none',
    files: {
      'dist/app.js': 'served',
      'app.ts': `${importing('action, defineFunctions, mutation, query, route, z')} ${markPaid}
        import { createHmac, timingSafeEqual } from 'node:crypto';
        const secret = 'secret';
        export default defineFunctions({
          <<guides/routes.md#code1>> <<guides/routes.md#code2>> markPaid,
          me: query(z.object({}), ({ caller }) => caller.id),
          sign: action(z.object({}), ({ signToken }) => signToken({ subject: 'ada' })),
        });`,
    },
    main: `${opened} import { createHmac } from 'node:crypto';
      await tenant.table('orders').insert({ sku: 'tea' });
      const body = JSON.stringify({ id: 'event', order: 1 });
      const text = async (path, request) => (await fetch(db.url + path, request)).text();
      const headers = { 'x-signature': createHmac('sha256', 'secret').update(body).digest('hex') };
      const cookie = 'session=' + (await api.sign({})).result;
      show(await text('/hooks/paid', { method: 'POST', body, headers }), (await tenant.table('orders').get({ id: 1 })).paid);
      show(await text('/app.js'), await text('/account', { headers: { cookie } }));`,
    prints: [
      ['ok', true],
      ['served', '"ada"'],
    ],
  },
  {
    name: 'hooks on a server',
    protocols: [4],
    cluster: 'none',
    files: {
      'app.ts': `${importing('action, defineFunctions, mutation, pageInput, paginate, query, z')}
        export default defineFunctions({
          <<guides/react.md#code2>>
          me: query(z.object({}).optional(), ({ caller }) => caller.id),
          sign: action(z.object({}), ({ signToken }) => signToken({ subject: 'ada' })),
          like: mutation(z.object({ id: z.int() }), ({ tx }, key) => void tx.table(posts).increment(key, { likes: 1 })),
        });`,
    },
    main: `${opened} import { preload } from 'kimberlite/functions-client';
      import { createHooks } from 'kimberlite/react';
      import { createElement as element } from 'react';
      import { renderToString } from 'react-dom/server';
      const { Provider, useList, useMutation, useConnection, useClient: useProvided } = createHooks();
      await tenant.table('posts').insert({ tag: 'tea', likes: 0 });
      const [call, tag, token] = [await connectFunctions({ endpoints, tenantId: 1 }), 'tea', (await api.sign({})).result];
      let used;
      function App() {
        <<guides/react.md#code1>>
        used = { like, client: useProvided() };
        <<guides/react.md#code3>>
        { <<guides/react.md#code5>> used.connection = status; }
        return rows.map((row) => row.tag).join();
      }
      <<guides/react.md#code6>> show(html, used.connection);
      renderToString(<Provider client={call}><App /></Provider>);
      await used.like({ id: 1 });
      const useClient = () => used.client;
      <<guides/react.md#code4>> show((await tenant.table('posts').get({ id: 1 })).likes);`,
    prints: [['tea', 'connecting'], [1]],
  },
  {
    name: 'the tables and options of `kimberlite migrate`',
    protocols: [4],
    main: `const [db, tenant] = await open();
      const [patients, visits] = ['patients', 'visits'].map((name) => defineTable(name, { columns: { id: 'int' }, primaryKey: ['id'] }));
      const steps = [];
      <<guides/migrations.md#code1>>
      await tenant.migrate(tables, migration);
      show((await tenant.tables()).map(({ table }) => table).filter((name) => name[0] !== '_'));`,
    prints: [[['patients', 'visits']]],
  },
  {
    name: 'the starter',
    protocols: [4],
    files: { 'app.ts': '<<examples/starter/server/app.ts>>' },
    module: ['functions', 'app.ts'],
    main: `import { tables } from './app.js';
      const [db, tenant] = await open();
      await tenant.migrate(tables);
      const api = tenant.functions();
      await api.suggest({ text: 'More tea' });
      await Promise.all([api.vote({ id: 1 }), api.vote({ id: 1 })]);
      show((await api.ideas({ page: { size: 10 } })).rows);`,
    prints: [[[{ id: 1, text: 'More tea', votes: 2 }]]],
  },
];
