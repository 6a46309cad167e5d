// The systems of wholesale.mjs. Each starts and loads its tables. It returns `call(name, input)`, `sum(table, column)`, `processes()` and,
// for Kimberlite, `countCheckpoints()`, `killPrimary()`, `pause()` and `resume()`.
// Key columns: w warehouse, d district, c customer, o order, i item, n serial number.
import { readFileSync } from 'node:fs';
import { clusterProcesses } from './cpu-time.mjs';
import { range, servedProcesses, startKimberlite, startPostgres } from './servers.mjs';

export const warehouses = 2;
export const districts = 10;
export const systems = { kimberlite, postgres };

const rowsPerInsert = 2000;

/** All keys whose parts count from 1 up to these numbers, in order. */
const keysUpTo = (...counts) =>
  counts.reduce((keys, count) => keys.flatMap((key) => range(count).map((i) => [...key, i + 1])), [[]]);

function table(name, key, others, keys = [], valuesOf) {
  const rows = keys.map((parts, i) => [...parts, ...valuesOf(i)]);
  const batches = range(Math.ceil(rows.length / rowsPerInsert)).map((i) =>
    rows.slice(i * rowsPerInsert, (i + 1) * rowsPerInsert),
  );
  return { name, key, columns: [...key, ...others], batches };
}

/** `info` is text, and all other columns are integers. `fresh` lists the orders that await delivery. */
function tables({ items, customers }) {
  const customerKeys = keysUpTo(warehouses, districts, customers);
  const stockKeys = keysUpTo(warehouses, items);
  return [
    table('warehouse', ['w'], ['ytd'], keysUpTo(warehouses), () => [0]),
    table('district', ['w', 'd'], ['ytd', 'next'], keysUpTo(warehouses, districts), () => [0, 1]),
    table('customer', ['w', 'd', 'c'], ['balance', 'payments', 'info'], customerKeys, () => [0, 0, 'x'.repeat(300)]),
    table('item', ['i'], ['price', 'info'], keysUpTo(items), (i) => [100 + (i % 9900), 'x'.repeat(50)]),
    table('stock', ['w', 'i'], ['qty', 'sold', 'info'], stockKeys, (i) => [10 + (i % 91), 0, 'x'.repeat(100)]),
    table('orders', ['w', 'd', 'o'], ['c', 'lines', 'carrier']),
    table('fresh', ['w', 'd', 'o'], []),
    table('line', ['w', 'd', 'o', 'n'], ['i', 'qty', 'amount', 'delivered']),
    table('history', ['w', 'd', 'c', 'n'], ['amount']),
  ];
}

async function kimberlite(options) {
  const { cluster, connect, countCheckpoints, pause, resume } = await startKimberlite({
    functions: 'wholesale-functions.mjs',
    ...options,
  });
  const db = await connect();
  await db.createTenant({ tenantId: 1, name: 'wholesale' });
  const tenant = db.tenant(1);
  for (const { name, key, columns, batches } of tables(options)) {
    const named = (values) => Object.fromEntries(columns.map((column, i) => [column, values[i]]));
    const types = columns.map((column) => (column === 'info' ? 'text' : 'int'));
    await tenant.createTable(name, { columns: named(types), primaryKey: key });
    for (const rows of batches) await tenant.table(name).insertMany(rows.map(named));
  }
  await db.exec({
    type: 'CreateIndex',
    tenantId: 1,
    table: 'orders',
    index: 'by_customer',
    columns: ['w', 'd', 'c', 'o'],
  });
  const api = tenant.functions();
  return {
    call: (name, input) => api[name](input),
    sum: async (name, column) =>
      Number((await tenant.table(name).query({ aggregates: { total: { sum: column } } })).rows[0].total),
    processes: () => clusterProcesses(cluster),
    countCheckpoints,
    async killPrimary() {
      await cluster.signal(await cluster.primary(), 'SIGKILL');
      return cluster.primary();
    },
    pause,
    resume,
  };
}

async function postgres(options) {
  const pool = await startPostgres(options.directory, 32);
  for (const { name, key, columns, batches } of tables(options)) {
    const typed = columns.map((column) => `${column} ${column === 'info' ? 'text' : 'bigint'}`);
    await pool.query(`create table ${name} (${typed}, primary key (${key}))`);
    const literal = (row) => `(${row.map((value) => `'${value}'`)})`;
    for (const rows of batches) await pool.query(`insert into ${name} values ${rows.map(literal)}`);
  }
  await pool.query('create index on orders (w, d, c, o); analyze');
  await pool.query(readFileSync(new URL('wholesale-functions.sql', import.meta.url), 'utf8'));
  return {
    call(name, input) {
      const values = Object.values(input);
      return pool.query({ name, text: `select ${name}(${values.map((_, i) => `$${i + 1}`)})`, values });
    },
    sum: async (name, column) => Number((await pool.query(`select sum(${column}) from ${name}`)).rows[0].sum),
    processes: servedProcesses,
  };
}
