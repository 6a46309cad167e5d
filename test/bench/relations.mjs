// Times queries of related tables on three nodes beside in-memory SQLite, and inserts with and without constraints. Needs
// `sqlite3` on PATH.
//
//   npm run bench -- relations [--lines 1000000] [--repeats 9] [--inserts 20000] [--json]
//
// An order has 5 lines and a customer 10 orders. Both databases hold the same rows and indexes, and must give the same answers.
// Money is a decimal in Kimberlite and whole cents in SQLite. Times are medians of alternating runs. Kimberlite's is a
// linearizable query through the SDK. SQLite's is the time for its shell to answer, less that for `select 1`.
//
// `ratio` is Kimberlite's time divided by the sum of SQLite's and a round trip (a `get`). `netRatio` is Kimberlite's time, less
// the round trip, divided by SQLite's; it is left out below 0.1 ms of SQLite time.
import { deepStrictEqual, ok } from 'node:assert';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@kimberlite/client';
import { ProcessCluster } from '@kimberlite/drill';
import { readArguments, shipped } from '../e2e/fuzz/processes.mjs';
import { median, round, startSqlite, timeBoth, timed } from './beside-sqlite.mjs';
import { formatWithCommands } from './filled-node.mjs';

const options = readArguments({ lines: 1_000_000, repeats: 9, inserts: 20_000, json: false });
const patientMs = 600_000;
const settleMs = 10_000;
const insertRounds = 5;
const insertsInFlight = 500;

const lines = options.lines;
const orders = Math.ceil(lines / 5);
const customers = Math.ceil(orders / 10);
const products = 997;
ok(lines >= 5000, '--lines must be at least 5000');

const to = (table, column) => ({ columns: [column], table });
const money = (cents) => String(cents / 100);

// The same arithmetic in JavaScript and in SQL.
const tables = {
  customers: {
    rows: customers,
    columns: { id: 'int', name: 'text', country: 'text' },
    index: 'name',
    rowOf: (id) => ({ id, name: `customer ${id}`, country: `country ${(id * 7919) % 41}` }),
    sql: "'customer ' || value, 'country ' || (value * 7919 % 41)",
  },
  products: {
    rows: products,
    columns: { id: 'int', category: 'text' },
    rowOf: (id) => ({ id, category: `category ${id % 23}` }),
    sql: "'category ' || (value % 23)",
  },
  orders: {
    rows: orders,
    columns: { id: 'int', customerId: 'int', number: 'int' },
    references: { customer: to('customers', 'customerId') },
    index: 'number',
    rowOf: (id) => ({ id, customerId: (id * 104729) % customers, number: (id * 1299709) % 15485863 }),
    sql: `value * 104729 % ${customers}, value * 1299709 % 15485863`,
  },
  lines: {
    rows: lines,
    columns: { id: 'int', orderId: 'int', productId: 'int', quantity: 'int', amount: 'decimal' },
    references: { order: to('orders', 'orderId'), product: to('products', 'productId') },
    rowOf: (id) => ({
      id,
      orderId: Math.floor(id / 5),
      productId: (id * 7919) % products,
      quantity: 1 + (id % 7),
      amount: money((id * 32452843) % 100003),
    }),
    sql: `value / 5, value * 7919 % ${products}, 1 + value % 7, value * 32452843 % 100003`,
  },
};

function* fillCommands() {
  yield { type: 'CreateTenant', tenantId: 1, name: 'shop' };
  yield { type: 'SetBudget', budgetBytes: 600 * lines + 268_435_456 };
  for (const [table, { rows, columns, references, index, rowOf }] of Object.entries(tables)) {
    yield { type: 'CreateTable', tenantId: 1, table, columns, primaryKey: ['id'], references };
    if (index) yield { type: 'CreateIndex', tenantId: 1, table, index: `by_${index}`, columns: [index] };
    for (let id = 0; id < rows; id++) yield { type: 'Insert', tenantId: 1, table, row: rowOf(id) };
  }
}

/** The kernel keeps an index for each reference, so SQLite gets one too. */
function fillSql([table, { rows, columns, references = {}, index, sql }]) {
  const [, ...others] = Object.entries(columns).map(([name, type]) => `${name} ${type === 'text' ? type : 'integer'}`);
  const indexed = [...Object.values(references).flatMap((each) => each.columns), ...(index ? [index] : [])];
  return [
    `create table ${table} (id integer primary key, ${others})`,
    `insert into ${table} select value, ${sql} from generate_series(0, ${rows - 1})`,
    ...indexed.map((column) => `create index by_${column} on ${table} (${column})`),
  ].join('; ');
}

const withMoney = (row) => ({ ...row, amount: money(row.amount) });

/** Turns a join's row per line into a row per order. It is not part of SQLite's time. */
function nest(rows) {
  const found = new Map();
  for (const { id, customerId, number, name, country, lineId, productId, quantity, amount } of rows) {
    if (!found.has(id))
      found.set(id, { id, customerId, number, customer: { id: customerId, name, country }, lines: [] });
    found.get(id).lines.push({ id: lineId, orderId: id, productId, quantity, amount: money(amount) });
  }
  return [...found.values()];
}

const firstNumber = 1_000_000;
const listed = Array.from({ length: 10_000 }, (_, i) => (i * 7919) % orders);
const throughTwo = 'from lines l join orders o on o.id = l.orderId join customers c on c.id = o.customerId';
const count = { n: 'count' };

const queries = {
  'page of 50 orders': {
    table: 'orders',
    query: {
      where: { number: { gte: firstNumber } },
      orderBy: ['number'],
      limit: 50,
      with: { customer: true, lines: true },
    },
    sql: `select o.*, c.name, c.country, l.id lineId, l.productId, l.quantity, l.amount
      from (select * from orders where number >= ${firstNumber} order by number limit 50) o
      join customers c on c.id = o.customerId join lines l on l.orderId = o.id order by o.number, l.id`,
    shape: nest,
  },
  'sum through two references': {
    table: 'lines',
    query: { groupBy: ['order.customer.country'], aggregates: { amount: { sum: 'amount' } } },
    sql: `select c.country "order.customer.country", sum(l.amount) amount ${throughTwo} group by 1 order by 1`,
    shape: (rows) => rows.map(withMoney),
  },
  'sum through one reference': {
    table: 'lines',
    query: { groupBy: ['product.category'], aggregates: { n: { sum: 'quantity' } } },
    sql: 'select p.category "product.category", sum(l.quantity) n from lines l join products p on p.id = l.productId group by 1 order by 1',
  },
  'selective path': {
    table: 'lines',
    query: { where: { 'order.customer.name': 'customer 77' } },
    sql: `select l.* ${throughTwo} where c.name = 'customer 77' order by l.id`,
    shape: (rows) => rows.map(withMoney),
  },
  'some, selective': {
    table: 'orders',
    query: { where: { lines: { some: { productId: 77 } } }, aggregates: count },
    sql: 'select count(*) n from orders where id in (select orderId from lines where productId = 77)',
  },
  'none, no index': {
    table: 'orders',
    query: { where: { lines: { none: { quantity: 7 } } }, aggregates: count },
    sql: 'select count(*) n from orders o where not exists (select 1 from lines l where l.orderId = o.id and quantity = 7)',
  },
  'in of 10,000': {
    table: 'lines',
    query: { where: { orderId: { in: listed } }, aggregates: { n: { sum: 'quantity' } } },
    sql: `select sum(quantity) n from lines where orderId in (${listed})`,
  },
};

async function compare(shop, sqlite, { table, query, sql, shape = (rows) => rows }) {
  const { rows } = await shop.table(table).query(query);
  ok(rows.length > 0, `no rows for ${sql}`);
  deepStrictEqual(rows, shape(JSON.parse(await sqlite.ask(sql))));
  const { ownMs, roundTripMs, sqliteMs } = await timeBoth(shop.table(table), query, sqlite, sql, options.repeats);
  return {
    ms: round(ownMs),
    roundTripMs: round(roundTripMs),
    sqliteMs: round(sqliteMs),
    ratio: round(ownMs / (sqliteMs + roundTripMs)),
    netRatio: sqliteMs < 0.1 ? null : round(Math.max(0, ownMs - roundTripMs) / sqliteMs),
  };
}

const references = { order: to('orders', 'orderId') };
const checks = { positive: { quantity: { gt: 0 } } };
// `indexed` shows how much of a reference's cost is its index.
const insertTables = {
  plain: {},
  indexed: {},
  check: { checks },
  reference: { references },
  both: { references, checks },
};

/** Single inserts per second, as medians of alternating rounds after one to warm up. */
async function insertRates(shop) {
  const { columns, rowOf } = tables.lines;
  const names = Object.keys(insertTables);
  for (const name of names) await shop.createTable(name, { columns, primaryKey: ['id'], ...insertTables[name] });
  await shop.createIndex('indexed', 'by_order', { columns: ['orderId'] });
  const rates = names.map(() => []);
  for (let i = 0; i <= insertRounds; i++) {
    for (const [j, name] of names.entries()) {
      const table = shop.table(name);
      let next = i * options.inserts;
      const end = next + options.inserts;
      const writer = async () => {
        for (let id = next++; id < end; id = next++)
          await table.insert({ ...rowOf(id), orderId: (id * 7919) % orders });
      };
      const ms = await timed(() => Promise.all(Array.from({ length: insertsInFlight }, writer)));
      if (i > 0) rates[j].push((1000 * options.inserts) / ms);
    }
  }
  return Object.fromEntries(names.map((name, j) => [name, round(median(rates[j]))]));
}

const root = mkdtempSync(join(tmpdir(), 'kimberlite-relations-'));
const cluster = await ProcessCluster.create({ bin: shipped, nodes: 3, directory: root });
const sqlite = startSqlite();
let db;
try {
  const configs = cluster.members.map(({ config }) => config);
  const filling = sqlite.ask(`${Object.entries(tables).map(fillSql).join('; ')}; analyze`);
  await Promise.all([filling, formatWithCommands(configs, fillCommands())]);
  cluster.startAll();
  db = await connect({ endpoints: cluster.endpoints, connectTimeoutMs: patientMs, timeoutMs: patientMs });
  const shop = db.tenant(1);
  await shop.table('products').upsert(tables.products.rowOf(0));
  await cluster.converged(patientMs);
  // Nodes that have just started compile code and check their files.
  await sleep(settleMs);
  const times = {};
  for (const [name, each] of Object.entries(queries)) times[name] = await compare(shop, sqlite, each);
  const insertsPerSecond = await insertRates(shop);
  if (options.json) process.stdout.write(`${JSON.stringify({ lines, times, insertsPerSecond })}\n`);
  else {
    process.stdout.write(`${lines} lines; inserts per second: ${JSON.stringify(insertsPerSecond)}\n`);
    console.table(times);
  }
} finally {
  await db?.close();
  sqlite.close();
  await cluster.close();
  rmSync(root, { recursive: true, force: true });
}
