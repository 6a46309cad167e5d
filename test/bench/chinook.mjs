// Loads the Chinook sample database with its references, and answers twenty questions beside SQLite. Needs `sqlite3` on PATH.
//
//   node test/bench/chinook.mjs DIRECTORY
//
// The directory has one CSV file with a header per table, such as `Album.csv`. Chinook is by Luis Rocha, under the MIT license:
// https://github.com/lerocha/chinook-database. Its data is not part of this repository.
//
// Exits with 1 if an answer differs. Money is a decimal in Kimberlite and whole cents in SQLite.
import { deepStrictEqual, ok } from 'node:assert';
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { defineSchema, defineTable } from '@kimberlite/client';
import { startDatabase } from '@kimberlite/testing';
import { startSqlite } from './beside-sqlite.mjs';
import { questions } from './chinook-questions.mjs';

const to = (table, column, inverse, onDelete = 'restrict') => ({ columns: [column], table, inverse, onDelete });
const texts = (type, ...names) => Object.fromEntries(names.map((name) => [name, type]));
const address = ['Address', 'City', 'State', 'Country', 'PostalCode'];
const person = { ...texts('text', 'FirstName', 'LastName', 'Email'), ...texts('text?', ...address, 'Phone', 'Fax') };

// Parents come before their children.
const tables = {
  Artist: { columns: { ArtistId: 'int', Name: 'text' } },
  Genre: { columns: { GenreId: 'int', Name: 'text' } },
  MediaType: { columns: { MediaTypeId: 'int', Name: 'text' } },
  Playlist: { columns: { PlaylistId: 'int', Name: 'text' } },
  Album: {
    columns: { AlbumId: 'int', Title: 'text', ArtistId: 'int' },
    references: { artist: to('Artist', 'ArtistId', 'albums') },
  },
  Track: {
    columns: {
      TrackId: 'int',
      Name: 'text',
      AlbumId: 'int?',
      MediaTypeId: 'int',
      GenreId: 'int?',
      Composer: 'text?',
      Milliseconds: 'int',
      Bytes: 'int?',
      UnitPrice: 'decimal',
    },
    references: {
      album: to('Album', 'AlbumId', 'tracks'),
      mediaType: to('MediaType', 'MediaTypeId', 'tracks'),
      genre: to('Genre', 'GenreId', 'tracks', 'setNull'),
    },
  },
  PlaylistTrack: {
    columns: { PlaylistId: 'int', TrackId: 'int' },
    primaryKey: ['PlaylistId', 'TrackId'],
    references: {
      playlist: to('Playlist', 'PlaylistId', 'entries', 'cascade'),
      track: to('Track', 'TrackId', 'entries', 'cascade'),
    },
  },
  Employee: {
    columns: {
      EmployeeId: 'int',
      ...person,
      Title: 'text',
      ReportsTo: 'int?',
      BirthDate: 'timestamp',
      HireDate: 'timestamp',
    },
    references: { manager: to('Employee', 'ReportsTo', 'reports') },
  },
  Customer: {
    columns: { CustomerId: 'int', ...person, Company: 'text?', SupportRepId: 'int?' },
    references: { agent: to('Employee', 'SupportRepId', 'customers', 'setNull') },
    indexes: { customer_by_email: { columns: ['Email'], unique: true, ignoreCase: true } },
  },
  Invoice: {
    columns: {
      InvoiceId: 'int',
      CustomerId: 'int',
      InvoiceDate: 'timestamp',
      ...texts('text?', ...address.map((name) => `Billing${name}`)),
      Total: 'decimal',
    },
    references: { customer: to('Customer', 'CustomerId', 'invoices') },
    checks: { notNegative: { Total: { gte: 0 } } },
  },
  InvoiceLine: {
    columns: { InvoiceLineId: 'int', InvoiceId: 'int', TrackId: 'int', UnitPrice: 'decimal', Quantity: 'int' },
    references: { invoice: to('Invoice', 'InvoiceId', 'lines', 'cascade'), track: to('Track', 'TrackId', 'sales') },
    checks: { positive: { Quantity: { gt: 0 } } },
  },
};

const schema = defineSchema(
  Object.fromEntries(
    Object.entries(tables).map(([name, table]) => [name, defineTable(name, { primaryKey: [`${name}Id`], ...table })]),
  ),
);

/** How each database reads a CSV field of a type. An empty field is null. */
const readers = {
  int: { value: Number, sql: (field) => `cast(${field} as integer)` },
  text: { value: String, sql: (field) => field },
  decimal: { value: String, sql: (field) => `cast(round(${field} * 100) as integer)` },
  timestamp: { value: (text) => new Date(`${text.replace(' ', 'T')}Z`), sql: (field) => field },
};

async function load(store, sqlite, file, name) {
  const columns = Object.entries(tables[name].columns).map(([column, type]) => [
    column,
    readers[type.replace('?', '')],
  ]);
  const typed = columns.map(([column, { sql }]) => `${sql(`nullif(${column}, '')`)} ${column}`);
  const records = await sqlite.ask(`.import --csv ${JSON.stringify(file)} csv
    create table ${name} as select ${typed} from csv; select * from csv; drop table csv`);
  const rows = JSON.parse(records).map((record) =>
    Object.fromEntries(
      columns.map(([column, { value }]) => [column, record[column] === '' ? null : value(record[column])]),
    ),
  );
  await store.table(schema[name]).load(rows);
  return rows.length;
}

/** A row's values in order, because the two databases name them differently. Times have SQLite's form. */
function values(value) {
  if (value instanceof Date) return value.toISOString().slice(0, 19).replace('T', ' ');
  return typeof value === 'object' && value !== null ? Object.values(value).map(values) : value;
}

/** Returns the number of queries that the answer took. */
async function check(store, sqlite, { ask, sql }) {
  let queries = 0;
  const rows = await ask(async (table, query) => {
    queries++;
    return (await store.table(schema[table]).query(query)).rows;
  });
  const expected = JSON.parse((await sqlite.ask(sql)) || '[]', (name, value) =>
    name === 'nested' ? JSON.parse(value) : value,
  );
  ok(expected.length > 0, 'the question has no answer');
  deepStrictEqual(values(rows), values(expected));
  return queries;
}

const [directory] = process.argv.slice(2);
const files = Object.keys(tables).map((name) => [resolve(directory ?? '', `${name}.csv`), name]);
const missing = files.find(([file]) => !existsSync(file));
if (missing !== undefined) {
  process.stderr.write(`${missing[0]} does not exist; pass the directory of Chinook's CSV files\n`);
  process.exit(2);
}

const db = await startDatabase();
const sqlite = startSqlite();
try {
  await db.createTenant({ tenantId: 1, name: 'chinook' });
  const store = db.tenant(1);
  await store.migrate(schema);
  let loaded = 0;
  for (const [file, name] of files) loaded += await load(store, sqlite, file, name);
  process.stdout.write(`Loaded ${loaded} rows into ${files.length} tables.\n`);
  const totals = { correct: 0, single: 0 };
  for (const question of questions) {
    try {
      const queries = await check(store, sqlite, question);
      totals.correct++;
      if (queries === 1 && question.gap === undefined) totals.single++;
      process.stdout.write(
        `${queries} ${queries === 1 ? 'query  ' : 'queries'}  ${question.text}${question.gap ? ` (${question.gap})` : ''}\n`,
      );
    } catch (error) {
      process.stdout.write(`FAILED     ${question.text}\n${error.message}\n`);
      process.exitCode = 1;
    }
  }
  process.stdout.write(
    `${totals.correct} of ${questions.length} answers equal SQLite's; ${totals.single} are the result of one query.\n`,
  );
} finally {
  sqlite.close();
  await db.close();
}
