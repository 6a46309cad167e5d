// Times text searches on one node beside FTS5 in an in-memory SQLite. Needs `sqlite3` on PATH.
//
//   npm run bench -- search [--rows 1000000] [--repeats 15] [--nodes 1] [--json]
//
// A text has 5 to 11 words out of 50,000, whose frequencies follow Zipf's law. The rows are written through the SDK into a table
// that already has its index. Both databases must find the same rows, and each returns its best 20 with their texts.
//
// Times are medians of alternating runs. `ratio` is Kimberlite's time divided by the sum of SQLite's and a round trip (a `get`).
// `netRatio` is Kimberlite's time, less the round trip, divided by SQLite's. `otherMs` is the median time of another tenant's
// `get` while the search repeats.
import { deepStrictEqual } from 'node:assert';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { randomFloat, randomInt, seedRandom } from '@kimberlite/base';
import { connect } from '@kimberlite/client';
import { ProcessCluster } from '@kimberlite/drill';
import { readArguments, shipped } from '../e2e/fuzz/processes.mjs';
import { median, round, startSqlite, timeBoth, timed } from './beside-sqlite.mjs';

const options = readArguments({ rows: 1_000_000, repeats: 15, nodes: 1, json: false });
const vocabulary = 50_000;
const batchRows = 1_000;
const warmUpMs = 500;

const word = (rank) => ((rank * 7_368_787) % 36 ** 5).toString(36);

function* batches() {
  const random = seedRandom(1);
  const anyWord = () => word(Math.floor(vocabulary ** randomFloat(random)));
  for (let first = 0; first < options.rows; first += batchRows) {
    yield Array.from({ length: Math.min(batchRows, options.rows - first) }, (_, i) => ({
      id: first + i,
      shelf: i % 10,
      body: Array.from({ length: randomInt(random, 5, 11) }, anyWord).join(' '),
    }));
  }
}

const searches = {
  'rare word': { text: word(30_000) },
  'middling word': { text: word(500) },
  'common word': { text: word(1) },
  'two common words': { text: `${word(1)} ${word(2)}` },
  'two middling words': { text: `${word(100)} ${word(101)}` },
  'common and rare': { text: `${word(1)} ${word(5_000)}` },
  'prefix of two letters': { text: word(20).slice(0, 2), prefix: true },
  'common word with where': { text: word(1), shelf: 3 },
};

async function fillSqlite(sqlite) {
  await sqlite.ask('create virtual table texts using fts5(shelf unindexed, body); begin');
  for (const rows of batches()) {
    const values = rows.map(({ id, shelf, body }) => `(${id},${shelf},'${body}')`);
    await sqlite.ask(`insert into texts (rowid, shelf, body) values ${values}`);
  }
  await sqlite.ask("commit; insert into texts (texts) values ('optimize')");
}

async function createTexts(db, tenantId) {
  await db.createTenant({ tenantId, name: `tenant ${tenantId}` });
  const tenant = db.tenant(tenantId);
  await tenant.createTable('texts', { columns: { id: 'int', shelf: 'int', body: 'text' }, primaryKey: ['id'] });
  await tenant.createIndex('texts', 'words', { search: ['body'] });
  return tenant.table('texts');
}

async function repeatFor(durationMs, work) {
  const times = [];
  for (const endMs = performance.now() + durationMs; performance.now() < endMs;) times.push(await timed(work));
  return median(times);
}

async function compare(texts, others, sqlite, { text, prefix = false, shelf }) {
  const matching = { search: { index: 'words', text, prefix }, ...(shelf && { where: { shelf } }) };
  const from = `from texts where texts match '${text}${prefix ? '*' : ''}'${shelf ? ` and shelf = ${shelf}` : ''}`;
  const { rows } = await texts.query({ ...matching, aggregates: { n: 'count', ids: { sum: 'id' } } });
  deepStrictEqual(rows, JSON.parse(await sqlite.ask(`select count(*) n, sum(rowid) ids ${from}`)));
  const query = { ...matching, limit: 20 };
  const [, otherMs] = await Promise.all([
    repeatFor(warmUpMs, () => texts.query(query)),
    repeatFor(warmUpMs, () => others.get({ id: 1 })),
  ]);
  const sql = `select rowid id, shelf, body ${from} order by rank limit 20`;
  const { ownMs, roundTripMs, sqliteMs } = await timeBoth(texts, query, sqlite, sql, options.repeats);
  return {
    matches: rows[0].n,
    ms: round(ownMs),
    roundTripMs: round(roundTripMs),
    sqliteMs: round(sqliteMs),
    ratio: round(ownMs / (sqliteMs + roundTripMs)),
    netRatio: round((ownMs - roundTripMs) / sqliteMs),
    otherMs: round(otherMs),
  };
}

const root = mkdtempSync(join(tmpdir(), 'kimberlite-search-'));
const cluster = await ProcessCluster.create({ bin: shipped, nodes: options.nodes, directory: root });
const sqlite = startSqlite();
const clients = [];
try {
  cluster.startAll();
  for (let i = 0; i < 2; i++)
    clients.push(await connect({ endpoints: cluster.endpoints, connectTimeoutMs: 60_000, timeoutMs: 600_000 }));
  await clients[0].exec({ type: 'SetBudget', budgetBytes: 1_000 * options.rows + 268_435_456 });
  const [texts, others] = await Promise.all(clients.map((db, i) => createTexts(db, i + 1)));
  const unwritten = batches();
  const writer = async () => {
    for (const rows of unwritten) await texts.insertMany(rows);
  };
  const rate = async (fill) => round((1000 * options.rows) / (await timed(fill)));
  const rowsPerSecond = await rate(() => Promise.all([writer(), writer()]));
  const sqliteRowsPerSecond = await rate(() => fillSqlite(sqlite));
  // Lets the last checkpoint finish.
  await sleep(options.rows / 200);
  const [{ entries, entryBytes }] = (await clients[0].query({ tenantId: 1, table: '$indexes' })).rows;
  const load = { rows: options.rows, rowsPerSecond, sqliteRowsPerSecond, entries, entryBytes };
  const times = {};
  for (const [name, each] of Object.entries(searches)) times[name] = await compare(texts, others, sqlite, each);
  process.stdout.write(`${JSON.stringify(options.json ? { ...load, times } : load)}\n`);
  if (!options.json) console.table(times);
} finally {
  await Promise.all(clients.map((db) => db.close()));
  sqlite.close();
  await cluster.close();
  rmSync(root, { recursive: true, force: true });
}
