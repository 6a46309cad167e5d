// The loads of cost.mjs. They are seeded, so every process makes the same calls.

/**
 * @typedef {[name: string, input: object]} Call
 *
 * @typedef {object} Load
 * @property {Record<string, object>} tables The fields of `CreateTable`, with `indexes`, and `count` first rows from `rowAt(i)`.
 * @property {Record<string, object>} functions Each has a `kind`, a `handler`, and either the fields of its `input`, or the `command`
 *   that Kimberlite gets instead of a call.
 * @property {Record<string, unknown>} [schema] What handlers pass to `tx.table`: names, which Kimberlite replaces with definitions.
 * @property {(serial: number) => Call} nextCall
 * @property {number} perTurn Calls in a turn.
 * @property {number} [perOp]
 *
 * @typedef {{ us: number, answerAt: (call: number) => unknown }} Turn It may have further times.
 * @typedef {(load: Load, options: object) => Promise<(calls: Call[]) => Turn>} System
 */

/** @type {Record<string, (rows: number) => Load>} */
export const loads = {
  orders,
  list,
  typed,
  include,
  narrow: (rows) => counters(rows, 0),
  wide: (rows) => counters(rows, 10),
  transfers,
};

let seed = 1;
function below(count) {
  seed = (Math.imul(seed, 1_664_525) + 1_013_904_223) >>> 0;
  return (seed >>> 8) % count;
}

/** TPC-C's non-uniform choice. */
const skewed = (span, count) => (below(span) | below(count)) % count;
const mutation = (input, handler) => ({ kind: 'mutation', input, handler });
const query = (input, handler) => ({ kind: 'query', input, handler });

/** `info` is text, and all other columns are integers. */
function simpleTable(primaryKey, others, count, cellsAt) {
  const names = [...primaryKey, ...others];
  const named = (cells) => Object.fromEntries(names.map((name, i) => [name, cells[i]]));
  const columns = named(names.map((name) => (name === 'info' ? 'text' : 'int')));
  return { columns, primaryKey, count, rowAt: (i) => named(cellsAt(i)) };
}

function newOrder({ tx }, { w, d, c, lines }) {
  tx.table('warehouse').get({ w });
  tx.table('customer').get({ w, d, c });
  const o = tx.table('district').get({ w, d }).next;
  tx.table('district').update({ w, d }, { next: o + 1 });
  tx.table('orders').insert({ w, d, o, c, lines: lines.length });
  tx.table('fresh').insert({ w, d, o });
  lines.forEach(([i, qty], n) => {
    const { price } = tx.table('item').get({ i });
    const stock = tx.table('stock').get({ w, i });
    const left = stock.qty - qty;
    tx.table('stock').update({ w, i }, { qty: left < 10 ? left + 91 : left, sold: stock.sold + qty });
    tx.table('line').insert({ w, d, o, n, i, qty, amount: price * qty });
  });
  return o;
}

function payment({ tx }, { w, d, c, amount }) {
  tx.table('warehouse').increment({ w }, { ytd: amount });
  tx.table('district').increment({ w, d }, { ytd: amount });
  const { balance, payments } = tx.table('customer').get({ w, d, c });
  tx.table('customer').update({ w, d, c }, { balance: balance - amount, payments: payments + 1 });
  tx.table('history').insert({ w, d, c, n: payments, amount });
  return payments;
}

/** Key columns: w warehouse, d district, c customer, o order, i item, n serial number. */
function orders(items) {
  const customers = Math.ceil(items * 0.03);
  const districtAt = (i) => [Math.floor(i / 10), i % 10];
  const customerAt = (i) => [...districtAt(Math.floor(i / customers)), i % customers, 0, 0, 'x'.repeat(300)];
  const stockAt = (i) => [Math.floor(i / items), i % items, 10 + (i % 91), 0, 'x'.repeat(100)];
  const customerKey = (z) => ({ w: z.int(), d: z.int(), c: z.int() });
  return {
    perTurn: 64,
    tables: {
      warehouse: simpleTable(['w'], ['ytd'], 2, (w) => [w, 0]),
      district: simpleTable(['w', 'd'], ['ytd', 'next'], 20, (i) => [...districtAt(i), 0, 1]),
      customer: simpleTable(['w', 'd', 'c'], ['balance', 'payments', 'info'], 20 * customers, customerAt),
      item: simpleTable(['i'], ['price', 'info'], items, (i) => [i, 100 + (i % 9900), 'x'.repeat(50)]),
      stock: simpleTable(['w', 'i'], ['qty', 'sold', 'info'], 2 * items, stockAt),
      orders: simpleTable(['w', 'd', 'o'], ['c', 'lines']),
      fresh: simpleTable(['w', 'd', 'o'], []),
      line: simpleTable(['w', 'd', 'o', 'n'], ['i', 'qty', 'amount']),
      history: simpleTable(['w', 'd', 'c', 'n'], ['amount']),
    },
    functions: {
      newOrder: mutation((z) => ({ ...customerKey(z), lines: z.array(z.tuple([z.int(), z.int()])) }), newOrder),
      payment: mutation((z) => ({ ...customerKey(z), amount: z.int() }), payment),
    },
    nextCall(serial) {
      const [w, d, c] = [below(2), below(10), skewed(1024, customers)];
      if (serial % 2 === 1) return ['payment', { w, d, c, amount: below(5000) }];
      const lines = Array.from({ length: 5 + below(11) }, () => [skewed(8192, items), 1 + below(10)]);
      return ['newOrder', { w, d, c, lines }];
    },
  };
}

function list(rows) {
  const authors = Math.ceil(rows / 50);
  const posts = simpleTable(['id'], ['author', 'info'], rows, (i) => [i, i % authors, 'x'.repeat(200)]);
  const newest = ({ tx }, { author }) =>
    tx.table('posts').query({ where: { author }, orderBy: [{ column: 'id', direction: 'desc' }], limit: 20 }).rows;
  return {
    perTurn: 64,
    tables: { posts: { ...posts, indexes: { by_author: ['author', 'id'] } } },
    functions: { list: query((z) => ({ author: z.int() }), newest) },
    nextCall: () => ['list', { author: below(authors) }],
  };
}

const hex = (number, digits) => number.toString(16).padStart(digits, '0');
/** Consecutive numbers give scattered uuids. */
const uuidOf = (i) => `${hex(Math.imul(i, 2_654_435_761) >>> 0, 8)}-7c1e-4b5a-9d3f-${hex(i, 12)}`;
const emailOf = (i) => `user.${i}@example.com`;
const timeOf = (i) => new Date(1.7e12 + i * 1001);
const detailsOf = (i) => ({ labels: ['bug', `area-${i % 17}`], priority: i % 5, source: { kind: 'mail', seen: true } });

const schema = { users: 'users', tickets: 'tickets', notes: 'notes' };

/** A tracker of tickets, each with two notes. */
function tracker(rows) {
  const [tickets, users, projects] = [rows / 4, rows / 50, rows / 200].map(Math.ceil);
  const ticketAt = (i) => ({
    id: uuidOf(i),
    project: `project-${i % projects}`,
    email: emailOf((i * 7919) % users),
    title: `Ticket ${i}: the café's page does not load`,
    changedAt: timeOf(i),
    details: detailsOf(i),
    noteCount: 2,
  });
  const tables = {
    users: {
      columns: { email: 'text', name: 'text', seenAt: 'timestamp' },
      primaryKey: ['email'],
      count: users,
      rowAt: (i) => ({ email: emailOf(i), name: `User ${i}`, seenAt: timeOf(i) }),
    },
    tickets: {
      columns: {
        id: 'uuid',
        project: 'text',
        email: 'text',
        title: 'text',
        changedAt: 'timestamp',
        details: 'json',
        noteCount: 'int',
      },
      primaryKey: ['id'],
      references: { owner: { columns: ['email'], table: 'users' } },
      indexes: { by_project: ['project', 'changedAt'] },
      count: tickets,
      rowAt: ticketAt,
    },
    notes: {
      columns: { ticketId: 'uuid', n: 'int', at: 'timestamp', body: 'text' },
      primaryKey: ['ticketId', 'n'],
      references: { ticket: { columns: ['ticketId'], table: 'tickets' } },
      count: 2 * tickets,
      rowAt: (i) => ({ ticketId: uuidOf(i >> 1), n: i % 2, at: timeOf(i), body: 'x'.repeat(80) }),
    },
  };
  return { tables, tickets, users, projects };
}

function openTicket({ tx }, { id, project, email, title, at }) {
  const { name } = tx.table(schema.users).get({ email });
  const details = { labels: ['new'], priority: 0, source: { kind: 'form', name } };
  tx.table(schema.tickets).insert({ id, project, email, title, changedAt: at, details, noteCount: 0 });
  tx.table(schema.users).update({ email }, { seenAt: at });
  return { id, name };
}

function moveTicket({ tx }, { id, email, at }) {
  const { details, noteCount, changedAt } = tx.table(schema.tickets).get({ id });
  const raised = { ...details, priority: details.priority + 1 };
  tx.table(schema.tickets).update({ id }, { email, changedAt: at, details: raised, noteCount: noteCount + 1 });
  tx.table(schema.notes).insert({ ticketId: id, n: noteCount, at, body: `Moved to ${email}` });
  return { changedAt, priority: raised.priority };
}

function typed(rows) {
  const { tables, tickets, users, projects } = tracker(rows);
  const change = (z) => ({ id: z.string(), email: z.string(), at: z.date() });
  return {
    perTurn: 64,
    tables,
    schema,
    functions: {
      openTicket: mutation((z) => ({ ...change(z), project: z.string(), title: z.string() }), openTicket),
      moveTicket: mutation(change, moveTicket),
    },
    nextCall(serial) {
      const [email, at] = [emailOf(below(users)), timeOf(tickets + serial)];
      if (serial % 2 === 1) return ['moveTicket', { id: uuidOf(below(tickets)), email, at }];
      const project = `project-${below(projects)}`;
      return ['openTicket', { id: uuidOf(tickets + serial), email, at, project, title: `Request ${serial}` }];
    },
  };
}

function include(rows) {
  const { tables, projects } = tracker(rows);
  const board = ({ tx }, { project }) =>
    tx.table(schema.tickets).query({
      where: { project },
      orderBy: [{ column: 'changedAt', direction: 'desc' }],
      limit: 10,
      with: { owner: true, notes: true },
    }).rows;
  return {
    perTurn: 16,
    tables,
    schema,
    functions: { board: query((z) => ({ project: z.string() }), board) },
    nextCall: () => ['board', { project: `project-${below(projects)}` }],
  };
}

/** Each row has a counter, and `pairs` further integers and texts. */
function counters(rows, pairs) {
  const count = Math.ceil(rows / 5);
  const [columns, filler] = [{ id: 'int', views: 'int' }, {}];
  for (let i = 0; i < pairs; i++) {
    Object.assign(columns, { [`number${i}`]: 'int', [`text${i}`]: 'text' });
    Object.assign(filler, { [`number${i}`]: 1000 * i, [`text${i}`]: 'x'.repeat(95) });
  }
  function setViews({ tx }, { id, views }) {
    tx.table('pages').update({ id }, { views });
    return null;
  }
  return {
    perTurn: 256,
    tables: { pages: { columns, primaryKey: ['id'], count, rowAt: (id) => ({ id, views: 0, ...filler }) } },
    functions: { setViews: mutation((z) => ({ id: z.int(), views: z.int() }), setViews) },
    nextCall: (serial) => ['setViews', { id: below(count), views: serial }],
  };
}

function transfers(accounts) {
  const command = ({ from, to }) => ({
    type: 'Transaction',
    commands: [
      { type: 'Increment', table: 'accounts', key: { id: from }, add: { balance: -1 }, where: { balance: { gte: 1 } } },
      { type: 'Increment', table: 'accounts', key: { id: to }, add: { balance: 1 } },
    ],
  });
  function handler({ tx }, { from, to }) {
    if (tx.table('accounts').get({ id: from }).balance < 1) throw new Error(`account ${from} is empty`);
    tx.table('accounts').increment({ id: from }, { balance: -1 });
    tx.table('accounts').increment({ id: to }, { balance: 1 });
    return null;
  }
  return {
    perTurn: 512,
    perOp: 128,
    tables: { accounts: simpleTable(['id'], ['balance'], accounts, (id) => [id, 1e9]) },
    functions: { transfer: { kind: 'mutation', command, handler } },
    nextCall: () => ['transfer', { from: below(accounts), to: below(accounts) }],
  };
}
