// Times ordinary queries on three nodes beside in-memory SQLite, and writes beside those queries. Needs `sqlite3` on PATH.
//
//   npm run bench -- queries [--rows 200000,2000000] [--repeats 9] [--json]
//
// Both hold the same rows and indexes, and must give the same answers. Times are medians of alternating runs. Kimberlite's is a
// linearizable query through the SDK. SQLite's is the time for its shell to answer, less that for `select 1`. `ratio` is
// Kimberlite's time, less its round trip (a `get`), divided by SQLite's; it is left out below 0.1 ms of SQLite time.
import { deepStrictEqual } from 'node:assert';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@kimberlite/client';
import { ProcessCluster } from '@kimberlite/drill';
import { readArguments, shipped } from '../e2e/fuzz/processes.mjs';
import { median, round, startSqlite, timeBoth, timed } from './beside-sqlite.mjs';
import { formatWithRows } from './filled-node.mjs';

const options = readArguments({ rows: '200000,2000000', repeats: 9, json: false });
const patientMs = 600_000;
const settleMs = 10_000;
const concurrentQueries = 20;

// The same arithmetic in JavaScript and in SQL.
const table = {
  columns: { id: 'int', origin: 'text', flight: 'int', tail: 'int', distance: 'float', delay: 'int?' },
  indexes: ['flight', 'tail'],
  rowBytes: 300,
  rowOf: (id) => ({
    id,
    origin: `airport ${(id * 7919) % 307}`,
    flight: (id * 104729) % 9973,
    tail: (id * 1299709) % 4999,
    distance: ((id * 15485863) % 19997) / 4,
    delay: id % 50 === 0 ? null : ((id * 32452843) % 100003) - 20000,
  }),
};
const fillSql = (rows) => `
  create table t (id integer primary key, origin text, flight integer, tail integer, distance real, delay integer);
  insert into t select value, 'airport ' || (value * 7919 % 307), value * 104729 % 9973, value * 1299709 % 4999,
    (value * 15485863 % 19997) / 4.0, iif(value % 50 = 0, null, value * 32452843 % 100003 - 20000)
    from generate_series(0, ${rows - 1});
  create index by_flight on t (flight); create index by_tail on t (tail); analyze`;

const count = { n: 'count' };
const queries = {
  count: [{ aggregates: count }, 'select count(*) n from t'],
  average: [{ aggregates: { mean: { avg: 'delay' } } }, 'select avg(delay) mean from t'],
  'group by': [
    { groupBy: ['origin'], aggregates: { mean: { avg: 'distance' }, ...count } },
    'select origin, avg(distance) mean, count(*) n from t group by origin order by origin',
  ],
  'top ten': [
    { orderBy: [{ column: 'delay', direction: 'desc' }], limit: 10 },
    'select * from t order by delay desc, id desc limit 10',
  ],
  'range, no index': [
    { where: { distance: { gte: 1000, lt: 1001 } } },
    'select * from t where distance >= 1000 and distance < 1001 order by id limit 1000',
  ],
  'range, index': [
    { where: { flight: { gte: 100, lt: 200 } }, aggregates: { mean: { avg: 'distance' } } },
    'select avg(distance) mean from t where flight >= 100 and flight < 200',
  ],
  'or, no index': [
    { where: { or: [{ origin: 'airport 7' }, { delay: { gt: 79000 } }] }, aggregates: count },
    "select count(*) n from t where origin = 'airport 7' or delay > 79000",
  ],
  'or, two indexes': [
    { where: { or: [{ flight: 77 }, { tail: 88 }] } },
    'select * from t where flight = 77 or tail = 88 order by id limit 1000',
  ],
  'distinct count': [{ aggregates: { n: { countDistinct: 'delay' } } }, 'select count(distinct delay) n from t'],
};

const comparable = (rows) => rows.map((row) => ('mean' in row ? { ...row, mean: row.mean.toFixed(6) } : row));

async function compare(kimberlite, sqlite, [query, sql]) {
  deepStrictEqual(comparable((await kimberlite.query(query)).rows), comparable(JSON.parse(await sqlite.ask(sql))));
  const { ownMs, roundTripMs, sqliteMs } = await timeBoth(kimberlite, query, sqlite, sql, options.repeats);
  const ratio = sqliteMs < 0.1 ? null : round(Math.max(0, ownMs - roundTripMs) / sqliteMs);
  return { ms: round(ownMs), roundTripMs: round(roundTripMs), sqliteMs: round(sqliteMs), ratio };
}

/** One client writes every 5 ms while another has 20 of the queries under way, three times over. */
async function writesBeside(cluster, db) {
  const writer = await connect({ endpoints: cluster.endpoints });
  const write = (id) => writer.tenant(1).table('t').upsert(table.rowOf(id));
  const view = async () => Math.max(...(await db.status()).replicas.map((replica) => replica.view ?? 0));
  await write(0);
  const viewBefore = await view();
  const waits = [];
  const load = { isRunning: true };
  const writing = (async () => {
    for (; load.isRunning; await sleep(5)) waits.push(await timed(() => write((waits.length * 7919) % 100_000)));
  })();
  const all = Object.values(queries);
  const ask = (_, i) =>
    db
      .tenant(1)
      .table('t')
      .query(all[i % all.length][0]);
  for (let i = 0; i < 3; i++) await Promise.all(Array.from({ length: concurrentQueries }, ask));
  load.isRunning = false;
  await writing;
  await writer.close();
  const viewChanges = (await view()) - viewBefore;
  return {
    writes: waits.length,
    medianWriteMs: round(median(waits)),
    slowestWriteMs: round(Math.max(...waits)),
    viewChanges,
  };
}

async function measure(rows) {
  const root = mkdtempSync(join(tmpdir(), 'kimberlite-queries-'));
  const cluster = await ProcessCluster.create({ bin: shipped, nodes: 3, directory: root });
  const sqlite = startSqlite();
  try {
    const configs = cluster.members.map(({ config }) => config);
    await Promise.all([sqlite.ask(fillSql(rows)), formatWithRows(configs, rows, table)]);
    cluster.startAll();
    const db = await connect({ endpoints: cluster.endpoints, connectTimeoutMs: patientMs, timeoutMs: patientMs });
    await db.tenant(1).table('t').upsert(table.rowOf(0));
    await cluster.converged(patientMs);
    // Nodes that have just started compile code and check their files.
    await sleep(settleMs);
    const times = {};
    for (const [name, pair] of Object.entries(queries))
      times[name] = await compare(db.tenant(1).table('t'), sqlite, pair);
    const beside = await writesBeside(cluster, db);
    await db.close();
    return { rows, times, beside };
  } finally {
    sqlite.close();
    await cluster.close();
    rmSync(root, { recursive: true, force: true });
  }
}

for (const rows of options.rows.split(',').map(Number)) {
  const result = await measure(rows);
  if (options.json) process.stdout.write(`${JSON.stringify(result)}\n`);
  else {
    process.stdout.write(`${rows} rows; beside ${concurrentQueries} queries: ${JSON.stringify(result.beside)}\n`);
    console.table(result.times);
  }
}
