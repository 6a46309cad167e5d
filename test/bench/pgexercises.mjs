// Answers the PostgreSQL Exercises, and compares the rows with PostgreSQL's. Needs `sqlite3` on PATH, to read the CSV files.
//
//   npm run bench -- pgexercises DIRECTORY
//
// The directory has `facilities.csv`, `members.csv` and `bookings.csv` with headers, and `expected.json`. That maps names such as
// `basic/where` to `{ sorted, rows }`: the result of the published answer, or the table after a write, as lists of text and nulls.
// The exercises are by Alisdair Owens: https://github.com/AlisdairO/pgexercises. Their data and questions are not part of this repository.
//
// Exits with 1 if an answer differs.
import { deepStrictEqual } from 'node:assert';
import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { defineSchema, defineTable } from '@kimberlite/client';
import { startDatabase } from '@kimberlite/testing';
import { startSqlite } from './beside-sqlite.mjs';
import { answers } from './pgexercises-answers.mjs';

// Parents come before their children.
const schema = defineSchema({
  facilities: defineTable('facilities', {
    columns: {
      facid: { type: 'int', generated: 'id' },
      name: 'text',
      membercost: 'decimal',
      guestcost: 'decimal',
      initialoutlay: 'decimal',
      monthlymaintenance: 'decimal',
    },
    primaryKey: ['facid'],
  }),
  members: defineTable('members', {
    columns: {
      memid: 'int',
      surname: 'text',
      firstname: 'text',
      address: 'text',
      zipcode: 'int',
      telephone: 'text',
      recommendedby: 'int?',
      joindate: 'timestamp',
    },
    primaryKey: ['memid'],
    references: {
      recommender: { columns: ['recommendedby'], table: 'members', inverse: 'recruits', onDelete: 'setNull' },
    },
  }),
  bookings: defineTable('bookings', {
    columns: { bookid: 'int', facid: 'int', memid: 'int', starttime: 'timestamp', slots: 'int' },
    primaryKey: ['bookid'],
    references: {
      facility: { columns: ['facid'], table: 'facilities' },
      member: { columns: ['memid'], table: 'members' },
    },
  }),
});

const fileOf = (name) => resolve(process.argv[2] ?? '', name);

async function readRows(sqlite, { name, columns }) {
  const records = await sqlite.ask(
    `.import --csv ${JSON.stringify(fileOf(`${name}.csv`))} ${name}\nselect * from ${name}`,
  );
  return JSON.parse(records, (column, field) =>
    field === '' ? null : columns[column] === 'timestamp' ? `${field.replace(' ', 'T')}Z` : field,
  );
}

/** The databases pad fractions differently, and round quotients at different digits, so fractions are compared to 14 digits. */
function textOf(value) {
  if (value instanceof Date) return value.toISOString().slice(0, 19).replace('T', ' ');
  if (value === null) return null;
  return String(/^-?\d+\.\d+$/.test(value) ? Number(Number(value).toPrecision(14)) : value);
}

function compare(rows, { sorted, rows: wanted }, sortedBy) {
  const both = [rows.map(Object.values), wanted].map((list) => list.map((row) => row.map(textOf)));
  deepStrictEqual(...both.map((list) => list.map((row) => JSON.stringify(row)).sort()));
  if (sorted || sortedBy)
    deepStrictEqual(...both.map((list) => list.map((row) => sortedBy?.map((i) => row[i]) ?? row)));
}

const missing = ['expected.json', ...Object.keys(schema).map((name) => `${name}.csv`)]
  .map(fileOf)
  .find((file) => !existsSync(file));
if (missing !== undefined) {
  process.stderr.write(`${missing} does not exist; pass the directory of the exercises' data\n`);
  process.exit(2);
}

const expected = JSON.parse(readFileSync(fileOf('expected.json'), 'utf8'));
const db = await startDatabase();
const sqlite = startSqlite();
try {
  const data = new Map();
  for (const table of Object.values(schema)) data.set(table, await readRows(sqlite, table));
  let tenants = 0;
  const loadTenant = async () => {
    const tenantId = ++tenants;
    await db.createTenant({ tenantId, name: `club${tenantId}` });
    await db.tenant(tenantId).migrate(schema);
    for (const [{ name }, rows] of data) await db.tenant(tenantId).table(name).load(rows);
    return tenantId;
  };
  const unchanged = await loadTenant();
  const rowsOf = async ({ command, query: { table, ...query } = { table: command.table } }) => {
    const tenantId = command === undefined ? unchanged : await loadTenant();
    if (command !== undefined) await db.exec({ tenantId, ...command });
    return (await db.tenant(tenantId).table(schema[table]).query(query)).rows;
  };
  const totals = { single: 0, wrong: 0 };
  for (const [name, answer] of Object.entries(answers)) {
    try {
      if (answer.query ?? answer.command) compare(await rowsOf(answer), expected[name], answer.sortedBy);
      if (answer.gap === undefined) totals.single++;
      process.stdout.write(answer.gap === undefined ? `1 query  ${name}\n` : `no       ${name} (${answer.gap})\n`);
    } catch (error) {
      totals.wrong++;
      process.stdout.write(`FAILED   ${name}\n${error.message}\n`);
      process.exitCode = 1;
    }
  }
  process.stdout.write(
    `${totals.single} of ${Object.keys(answers).length} exercises are one query; ${totals.wrong} answers differ from PostgreSQL's.\n`,
  );
} finally {
  sqlite.close();
  await db.close();
}
