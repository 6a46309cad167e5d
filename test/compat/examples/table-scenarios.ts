import { expect } from 'vitest';
import type { Scenario } from './scenario.ts';

const position = expect.any(Number);
const ada = { id: 1, name: 'Ada', ward: 2 };
const clinic = `const [db, clinic] = await open();
  const patients = await filled(clinic, 'patients', { id: 'int', name: 'text', ward: 'int?' }, ${JSON.stringify(ada)});`;
const lots = `const [db, tenant] = await open();
  const lots = await filled(tenant, 'lots', { id: 'int', price: 'int', leader: 'text?', open: 'bool?' }, { id: 7, price: 100 });`;
const bank = `const [db, bank] = await open();
  await filled(bank, 'accounts', { id: 'int', balance: 'int' }, { id: 1, balance: 100 }, { id: 2, balance: 0 });
  await filled(bank, 'transfers', { id: 'text', from: 'int', to: 'int', amount: 'int' });
  const balances = async () => show(...(await bank.table('accounts').query()).rows.map((row) => row.balance));
  await transfer(bank, 'a', 1, 2, 30);
  await transfer(bank, 'a', 1, 2, 30);
  await assert.rejects(transfer(bank, 'b', 1, 2, 500), /insufficient funds|not enough/);
  await balances();`;
const columns = `show(...(await clinic.tables()).find(({ table }) => table === 'patients').columns.map(({ name }) => name));`;

const firstProgram = (example: string, protocols: readonly number[]): Scenario => ({
  name: example,
  protocols,
  main: `<<${example}>>`,
  prints: [[{ id: 1, name: 'Ada', visits: 1 }]],
});

const lock = (example: string, protocols: readonly number[]): Scenario => ({
  name: 'locks',
  protocols,
  main: `${clinic} const [report, storage, stopWorking] = ['report', { write: show }, () => {}];
    { <<${example}>> } { <<${example}>> }`,
  prints: Array(2).fill(['report', { fencingToken: position }]),
});

const transactions = (protocol: number, [first, second, returning, guarded]: readonly number[]): Scenario => ({
  name: 'transactions',
  protocols: [protocol],
  main: `<<guides/transactions.md#code${first}>> <<guides/transactions.md#code${second}>> ${bank}
    await payInterest(bank, 2, 0.1);
    <<guides/transactions.md#code${returning}>>
    await transfer(bank, 'c', 1, 2, 65);
    <<guides/transactions.md#code${guarded}>>
    await balances();`,
  prints: [[70, 30], [65, 0], [98]],
});

const migrations = (protocol: number, first: number): Scenario => ({
  name: 'migrations',
  protocols: [protocol],
  main: `const [db, clinic] = await open();
      const patients = await filled(clinic, 'patients', { id: 'int', ward: 'int', first: 'text', last: 'text', age: 'text' },
        { id: 1, ward: 2, first: 'Ada', last: 'King', age: '36' });
      const orders = await filled(clinic, 'orders', { id: 'int', total: 'int' }, { id: 1, total: 3 });
      const withAge = (age) => [
        defineTable('patients', { columns: { id: 'int', unit: 'int', name: 'text', age }, primaryKey: ['id'] }),
        defineTable('orders', { columns: { id: 'int', total: 'int' }, primaryKey: ['id'] }),
      ];
      let schema = withAge('text');
      <<guides/migrations.md#code${first}>> <<guides/migrations.md#code0>> <<guides/migrations.md#code${first + 1}>>
      steps.push(<<guides/migrations.md#code${first + 2}>>);
      schema = withAge('int');
      <<guides/migrations.md#code${first + 3}>> <<guides/migrations.md#code${first + 3}>>
      show(changes, await patients.get({ id: 1 }), await orders.get({ id: 1 }));`,
  prints: [[[], { id: 1, unit: 2, name: 'Ada King', age: 36 }, { id: 1, total: 300 }]],
});

const tlsAndTokens = (example: string, protocols: readonly number[]): Scenario => ({
  name: 'TLS and tokens',
  protocols,
  cluster: 'secure',
  files: { 'first.ts': '<<operations/security.md#code0>>', 'backend.ts': '<<guides/tokens.md#code0>>' },
  main: `import './first.js'; import { tokenFor } from './backend.js'; import { writeFileSync } from 'node:fs';
      const token = await tokenFor({ id: 'ada', tenantId: 1 });
      const fetch = async () => new Response(token);
      writeFileSync('app.token', token);
      <<guides/tokens.md#code1>> <<${example}>>
      show(...(await secure.tenant(1).table('notes').query()).rows.map(({ text }) => text));`,
  prints: [['from Node', 'from a browser']],
});

export const tableScenarios: readonly Scenario[] = [
  {
    name: 'README',
    protocols: [1],
    files: { 'readme.ts': '<<README.md#code0>>' },
    main: `${clinic} await import('./readme.js');`,
    prints: [
      [{ id: 2, name: 'Grace H.', ward: null }],
      ['update', { id: 2, name: 'Grace H.', ward: null }],
      ['delete', null],
      ['insert', { id: 3, name: 'Ada L.', ward: null }],
    ],
  },
  firstProgram('README.md#code0', [2]),
  firstProgram('README.md#code2', [3, 4]),
  firstProgram('getting-started.md#code0', [2, 3, 4]),
  lock('client/README.md#code2', [1]),
  lock('guides/locks.md#code0', [2, 3, 4]),
  { name: 'transactions', protocols: [1], main: `<<client/README.md#code1>> ${bank}`, prints: [[70, 30]] },
  transactions(2, [0, 3, 2, 1]),
  transactions(3, [0, 2, 4, 3]),
  transactions(4, [0, 2, 4, 3]),
  {
    name: 'transact',
    protocols: [3, 4],
    main: `const [db, shop] = await open();
      const orders = defineTable('orders', { columns: { id: 'int', customer: 'text', amount: 'int' }, primaryKey: ['id'] });
      await shop.migrate(orders);
      const order = async (id, customer, amount, creditLimit) => { <<guides/transactions.md#code1>> };
      show(...(await Promise.allSettled([1, 2].map((id) => order(id, 'ada', 60, 100)))).flatMap(({ reason }) => reason?.message ?? []));`,
    prints: [['over the credit limit']],
  },
  {
    name: 'the SDK',
    protocols: [2, 3, 4],
    main: `${[0, 1, 2, 3, 4, 5, 6, 7, 8, 8].map((index) => `<<guides/sdk.md#code${index}>>`).join('')}
      show(row, deleted.row, rows.length, ada.admitted instanceof Date, page.rows, wards.rows.map(({ ward, n }) => [ward, n]));
      show((await patients.query({ where: { name: 'Barbara' } })).rows.length);`,
    prints: [
      [expect.stringMatching(/^(Ada|Alan)$/)],
      [
        { id: 1 },
        { name: 'Grace' },
        1,
        true,
        [],
        [
          [null, 2],
          [3, 1],
        ],
      ],
      [1],
    ],
  },
  {
    name: 'live queries',
    protocols: [2, 3, 4],
    main: `${clinic} <<guides/live-queries.md#code0>>`,
    prints: [[[ada]]],
  },
  {
    name: 'live queries in a component',
    protocols: [2, 3],
    main: `${clinic} <<guides/live-queries.md#code1>> mount(() => Ward({ ward: 2 }));`,
    prints: [['Loading…'], [['Ada']]],
  },
  {
    name: 'watches',
    protocols: [2, 3, 4],
    main: `${clinic} let id = 1;
      setInterval(() => patients.insert({ id: ++id, name: 'Grace' }), 20);
      <<guides/watches.md#code0>>`,
    prints: [['insert', null, { id: expect.any(Number), name: 'Grace', ward: null }]],
  },
  {
    name: 'a live query as a store, and a notice listener',
    protocols: [4],
    main: `${clinic} { <<guides/sdk.md#code9>> }
      const render = () => {};
      <<guides/live-queries.md#code2>>
      await live[Symbol.asyncIterator]().next();
      <<guides/live-queries.md#code1>> show(live.getSnapshot().rows.map(({ id }) => id));`,
    prints: [[[1, 7]]],
  },
  { name: 'topics', protocols: [2, 3, 4], main: `${lots} <<guides/messages.md#code0>>`, prints: [[position, 120]] },
  {
    name: 'timers and direct messages',
    protocols: [2, 3, 4],
    main: `${lots} <<guides/timers.md#code0>> <<guides/timers.md#code1>> <<guides/messages.md#code1>>
      show(cancelled, rows, await lots.get({ id: 7 }));
      <<guides/messages.md#code2>>`,
    prints: [[true, [], { id: 7, price: 120, leader: 'bob', open: null }], ['you were outbid']],
  },
  {
    name: 'queries',
    protocols: [2, 3, 4],
    main: `const [db, tenant] = await open();
      const movie = (title, year, rating) => ({ title, year, rating, genre: 'drama', director: 'Lee' });
      const movies = await filled(tenant, 'movies', { title: 'text', year: 'int', rating: 'float?', genre: 'text', director: 'text' },
        movie('Midnight', 1995, 6), movie('Night', 1991, 8), movie('Old Night', 1950, null));
      <<guides/queries.md#code0>> const grouped = <<guides/queries.md#code1>>
      show(rows.map(({ title }) => title), grouped.rows);`,
    prints: [[['Night', 'Midnight'], [{ genre: 'drama', n: 3, rated: 2, directors: 1, mean: 7 }]]],
  },
  {
    name: 'queries by month and with related rows',
    protocols: [3, 4],
    main: `const [db, shop] = await open();
      await filled(shop, 'customers', { id: 'int' }, { id: 3 });
      await filled(shop, 'products', { id: 'int', name: 'text' }, { id: 1, name: 'Tea' });
      const orders = await filled(shop, 'orders', { id: 'int', by: 'int', status: 'text', total: 'int', placedAt: 'timestamp' },
        { id: 7, by: 3, status: 'open', total: 1500, placedAt: '2024-01-31T23:30:00Z' });
      await filled(shop, 'lines', { position: 'int', of: 'int', item: 'int', quantity: 'int' }, { position: 1, of: 7, item: 1, quantity: 2 });
      const to = (table, column) => ({ table, columns: [column] });
      await shop.alterTable('orders', { addReferences: { customer: to('customers', 'by') } });
      await shop.alterTable('lines', { addReferences: { order: to('orders', 'of'), product: to('products', 'item') } });
      const months = <<guides/queries.md#code2>> <<guides/queries.md#code3>>
      show(months.rows, rows[0].customer, rows[0].lines[0].product);`,
    prints: [[[{ month: Date.parse('2024-01-31T23:00:00Z') * 1000, revenue: 1500 }], { id: 3 }, { name: 'Tea' }]],
  },
  {
    name: 'computed columns and counts',
    protocols: [4],
    main: `const [db, shop] = await open();
      const to = (table, column) => ({ table, columns: [column] });
      await filled(shop, 'facilities', { id: 'int', guestCost: 'int' }, { id: 1, guestCost: 20 });
      await filled(shop, 'members', { id: 'int', firstName: 'text', surname: 'text' }, { id: 1, firstName: 'Ada', surname: 'King' });
      const bookings = await filled(shop, 'bookings', { slots: 'int', at: 'int', by: 'int' }, { slots: 1, at: 1, by: 1 }, { slots: 2, at: 1, by: 1 });
      await shop.alterTable('bookings', { addReferences: { facility: to('facilities', 'at'), member: to('members', 'by') } });
      const products = await filled(shop, 'products', { category: 'text', price: 'decimal', meta: 'json' }, { category: 'tea', price: '2.99', meta: { color: 'green' } });
      const lines = await filled(shop, 'lines', { quantity: 'int', productId: 'int', price: 'int' }, { quantity: 1, productId: 1, price: 2 }, { quantity: 3, productId: 1, price: 4 });
      const posts = await filled(shop, 'posts', { id: 'int' }, { id: 1 }, { id: 7 });
      await filled(shop, 'comments', { id: 'int', of: 'int', hidden: 'bool' }, { id: 1, of: 7, hidden: false }, { id: 2, of: 1, hidden: true });
      await shop.alterTable('comments', { addReferences: { post: to('posts', 'of') } });
      { <<guides/computed-columns.md#code0>> show(rows.map(({ cost, who }) => [cost, who])); }
      const colors = <<guides/computed-columns.md#code1>> const means = <<guides/computed-columns.md#code2>> <<guides/computed-columns.md#code3>>
      show(colors.rows, means.rows[0].meanPrice, (await products.get({ category: 'tea' })).price);
      <<guides/queries.md#code4>> show(rows);`,
    prints: [
      [[[40, 'Ada King']]],
      [[{ color: 'green', n: 1 }], 3.5, '3.29'],
      [
        [
          { id: 7, comments: 1 },
          { id: 1, comments: 0 },
        ],
      ],
    ],
  },
  {
    name: 'search',
    protocols: [4],
    main: `const [db, tenant] = await open();
      await filled(tenant, 'articles', { id: 'int', title: 'text', body: 'text?', draft: 'bool' },
        { id: 1, title: 'Green', body: 'tea', draft: false }, { id: 2, title: 'Green tea', draft: true }, { id: 3, title: 'Coffee', draft: false });
      <<guides/search.md#code0>> show(rows.map(({ id }) => id));`,
    prints: [[[1]]],
  },
  ...[
    [2, 'guides/schema.md#code2'] as const,
    [3, 'guides/migrations.md#code5'] as const,
    [4, 'guides/migrations.md#code6'] as const,
  ].map(([protocol, example]) => ({
    name: 'a definition and alterTable',
    protocols: [protocol],
    main: `const [db, clinic] = await open(); <<guides/schema.md#code0>>
      await clinic.alterTable('patients', { add: { fax: 'text?' } });
      <<${example}>> ${columns}`,
    prints: [['id', 'name', 'unit', 'visits', 'admitted']],
  })),
  {
    name: 'a schema',
    protocols: [3, 4],
    main: `const [db, shop] = await open();
      const id = '0b9f1c1e-7a52-4c0e-9d53-3f6f1a2b4c5d';
      await filled(shop, 'customers', { id: { type: 'uuid', generated: 'uuid' }, name: 'text' }, { id, name: 'Ada' });
      await filled(shop, 'orders', { id: 'int', customerId: 'uuid', total: 'decimal', placed: 'timestamp' },
        { id: 1, customerId: id, total: '100.5', placed: 0 });
      <<guides/schema.md#code1>> show(rows[0].orders);`,
    prints: [[[{ total: '100.5', placed: '1970-01-01T00:00:00.000Z' }]]],
  },
  {
    name: 'relations',
    protocols: [3, 4],
    main: `const [db, shop] = await open(); <<guides/relations.md#code0>>
      await customers.insertMany(['ada', 'bob'].map((email) => ({ email, country: 'NO' })));
      await orders.insert({ customerId: 1, total: '150' });
      const nested = <<guides/relations.md#code2>> const paths = <<guides/relations.md#code3>> const some = <<guides/relations.md#code4>>
      show(nested.rows.map((row) => row.orders.length), paths.rows, some.rows.length, (await customers.query()).rows.length);
      const users = await filled(shop, 'users', { id: 'int' }, { id: 1 });
      await shop.createTable('deals', { columns: { buyerId: 'int', sellerId: 'int' }, primaryKey: ['buyerId'], <<guides/relations.md#code1>> });
      show((await users.query({ with: { purchases: true, sales: true } })).rows);`,
    prints: [[[1, 0], [{ id: 1, 'customer.email': 'ada' }], 1, 1], [[{ id: 1, purchases: [], sales: [] }]]],
  },
  migrations(3, 1),
  migrations(4, 2),
  tlsAndTokens('guides/sdk.md#code9', [2, 3]),
  tlsAndTokens('guides/sdk.md#code10', [4]),
  {
    name: 'the tutorial',
    protocols: [3, 4],
    files: { 'bank.mjs': '<<tutorial.md#code0>>' },
    main: '<<tutorial.md#code1>>',
    prints: [
      ['PreconditionFailed'],
      [
        [
          { id: 1, balance: 900 },
          { id: 2, balance: 100 },
        ],
      ],
    ],
  },
  {
    name: "the tutorial's failover",
    protocols: [3, 4],
    cluster: 'processes',
    files: { 'bank.mjs': '<<tutorial.md#code0>>' },
    main: `await bank.table(accounts).insertMany([{ id: 1, balance: 900 }, { id: 2, balance: 100 }]); <<tutorial.md#code2>>`,
    prints: [
      ['the watch saw 500 transfers'],
      [
        [
          { id: 1, balance: 400 },
          { id: 2, balance: 600 },
        ],
      ],
    ],
  },
  {
    name: 'the job queue',
    protocols: [2, 3, 4],
    main: '<<examples/job-queue.ts>>',
    prints: [...Array(300).fill([expect.stringMatching(/^sent to .* on attempt 1$/)]), ['the queue is empty']],
  },
  {
    name: 'the ledger',
    protocols: [2, 3, 4],
    main: '<<examples/ledger.ts>>',
    prints: [
      ...Array(500).fill([expect.stringMatching(/^(transfer|insufficient) /)]),
      ['the accounts hold 5000 cents'],
    ],
  },
];
