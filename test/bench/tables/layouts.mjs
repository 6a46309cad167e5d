// Each function makes a table of the manual from what a benchmark prints with `--json`.
import { figure, kib, mib, ms, percent, seconds, table, us } from './markdown.mjs';

/** @typedef {Record<string, number | string>} Row */

const names = { 'this build': 'Kimberlite', postgres: 'PostgreSQL', valkey: 'Valkey', nats: 'NATS' };

/** @type {(row: Row) => string} */
export const systemOf = ({ system }) => names[system] ?? system;
/** @type {(row: Row) => boolean} */
export const isOurs = ({ system }) => system === 'this build';
/** @type {(rows: Row[], wanted: Row) => Row[]} */
export const where = (rows, wanted) =>
  rows.filter((row) => Object.keys(wanted).every((key) => row[key] === wanted[key]));
/** @type {(row: Row) => string} */
export const rangeOf = ({ range }) => range.split('–').map(Number).map(figure).join(' to ');
/** @type {(row: Row) => string} */
const ratioOf = (row) => (isOurs(row) ? '' : `${figure(row.ratio)} (${rangeOf(row)})`);
/** @type {(rows: string[][]) => string} */
const measures = (rows) => table(['Measure', 'Result'], rows);
/** @type {(...parts: string[]) => string} */
const paragraphs = (...parts) => parts.join('\n\n');

const rateHeader = ['System', 'Per second', 'Median', 'p99', 'Thread', 'Ratio, and its range'];
/** @type {(row: Row) => string[]} */
const rateCells = (row) => [
  systemOf(row),
  figure(row.perSecond),
  ms(row.p50Ms),
  ms(row.p99Ms),
  row.system === 'postgres' ? '' : us(row.primaryThreadUs),
  ratioOf(row),
];

/** @type {(rows: Row[], loads: Record<string, string>) => string} */
const rates = (rows, loads) =>
  table(
    ['Load', ...rateHeader],
    Object.entries(loads).flatMap(([workload, load]) =>
      where(rows, { workload }).map((row) => [isOurs(row) ? load : '', ...rateCells(row)]),
    ),
  );

/** @type {(rows: Row[]) => string} */
export const functions = (rows) => table(rateHeader, where(rows, { workload: 'wholesale' }).map(rateCells));

/** @type {(rows: Row[]) => string} */
export const transfers = (rows) =>
  rates(rows, {
    'transfers-many': '1,000 callers on ten connections',
    'transfers-connections': '1,000 callers with a connection each',
    'transfers-one': 'One caller',
  });

/** @type {(rows: Row[]) => string} */
export const http = (rows) =>
  rates(rows, {
    'list-call': 'List 20 rows, by `/v1/call`',
    'list-route': 'List 20 rows, by a route',
    'add-call': 'Add a row, by `/v1/call`',
    'add-route': 'Add a row, by a route',
  });

/** @type {(rows: Row[]) => string} */
export function cost(rows) {
  const loads = {
    orders: "TPC-C's new-order and payment",
    typed: 'Writes with indexes and references',
    narrow: 'Changing one integer of 2 columns',
    wide: 'Changing one integer of 22 columns',
    transfers: 'A transfer',
    list: 'Listing 20 rows',
    include: 'Ten rows with their related rows',
  };
  return table(
    ['Load', 'Kimberlite', 'SQLite in the process'],
    Object.entries(loads).map(([load, label]) => [label, ...where(rows, { load }).map((row) => us(row.us))]),
  );
}

/** @type {(rows: Row[]) => string} */
export function reads(rows) {
  const callers = { http: 'HTTP, a third at each node', call: 'Six SDK clients, which choose their nodes' };
  return table(
    ['Callers', 'Per second', "The primary's CPU", "The backups' CPU"],
    rows.map((row) => [
      callers[row.workload],
      figure(row.perSecond),
      us(row.primaryUs),
      `${us(row.backup1Us)} and ${us(row.backup2Us)}`,
    ]),
  );
}

/** @type {(rows: Row[]) => string} */
export function broadcast(rows) {
  const audiences = { 1: 'One room, five messages a second', 100: '100 rooms, 100 messages a second in all' };
  const ways = { topic: 'A topic', channel: 'A guarded channel', live: 'A live query' };
  // NATS carries the same messages beside each load, so one row of it is enough.
  const shown = rows.filter((row) => isOurs(row) || row.load === 'topic');
  return table(
    ['Load', 'Through', 'CPU for a delivery', 'Median delay', 'p99', 'CPU without messages'],
    Object.entries(audiences).flatMap(([rooms, audience]) =>
      where(shown, { rooms: Number(rooms) })
        .toSorted((a, b) => Number(isOurs(b)) - Number(isOurs(a)))
        .map((row, i) => [
          i === 0 ? audience : '',
          isOurs(row) ? ways[row.load] : systemOf(row),
          us(row.us),
          ms(row.p50Ms),
          ms(row.p99Ms),
          percent(row.idlePercent),
        ]),
    ),
  );
}

/** @type {(rows: Record<string, Row>) => string} */
export function presence(rows) {
  const cells = ({ percentOfCore, medianMs }) => [percent(percentOfCore), ms(medianMs)];
  const [quiet, beside] = ['a write, quiet', 'a write, beside presence'].map((name) => ms(rows[name].medianMs));
  return paragraphs(
    table(
      ['Through', 'CPU', 'Median delay'],
      [
        ['Presence, with TLS', ...cells(rows.presence)],
        ['One plain `ws` relay', ...cells(rows['ws relay'])],
      ],
    ),
    `Another client's write takes ${beside} beside this load, and ${quiet} without it.`,
  );
}

/** @type {(result: Row & { steps: Row[] }) => string} */
export function pages({ steps, idlePercent, kibPerPage, broadcastUsPerPage }) {
  const [killed, ...restarted] = steps.flatMap(({ backSeconds }) => backSeconds ?? []);
  return measures([
    ['CPU while the pages are idle', percent(idlePercent)],
    ['Memory for a page', kib(kibPerPage)],
    ['CPU for a broadcast, per page', us(broadcastUsPerPage)],
    ['From a kill of the primary until every page has the next message', seconds(killed)],
    ['The same for a restart of each node', restarted.map(seconds).join(', ')],
  ]);
}

/** @type {(result: { nodes: Row[] }) => string} */
export const idle = ({ nodes }) =>
  table(
    ['Node', 'CPU', 'Wake-ups a second'],
    nodes
      .toSorted((a, b) => b.role.localeCompare(a.role))
      .map((node) => [`A ${node.role}`, percent(node.corePercent), figure(node.wakeUpsPerSecond)]),
  );

/** @type {(result: { rows: Record<string, Row>[] }) => string} */
export function etcd({ rows }) {
  const systems = { kimberlite: 'Kimberlite', etcd: 'etcd', bare: 'Bare pipeline' };
  return table(
    ['Load', 'System', '1,000 callers: per second', 'Median', 'p99', "The servers' CPU", 'One caller: median'],
    Object.entries({ write: 'Upserts', read: 'Reads' }).flatMap(([mode, load]) =>
      Object.entries(systems).map(([key, system], i) => {
        const [many, one] = [1000, 1].map((clients) => where(rows, { mode, clients })[0][key]);
        const cells = [figure(many.opsPerSecond), ms(many.p50Ms), ms(many.p99Ms), us(1000 * many.serverCpuMsPerOp)];
        return [i === 0 ? load : '', system, ...cells, ms(one.p50Ms)];
      }),
    ),
  );
}

/** @type {(result: { gaps: Row[] }) => string} */
export function failover({ gaps }) {
  const faults = [
    ['`kill -9` of the primary', 'kill -9', 'writes'],
    ['Planned transfer', 'transfer', 'writes'],
    ['SIGTERM to the primary', 'SIGTERM', 'writes'],
    ["The primary's host goes silent", 'silent primary', 'writes'],
    ['A watch on that host', 'silent primary, subscribed', 'watch'],
    ['A live query on that host', 'silent primary, subscribed', 'live query'],
  ];
  const cell = (wanted) => where(gaps, wanted).map((gap) => `${ms(gap.medianMs)}, ${ms(gap.maxMs)}`)[0] ?? '';
  return table(
    ['Fault', 'Kimberlite', 'etcd'],
    faults.map(([label, fault, of]) => [label, ...['this build', 'etcd'].map((system) => cell({ fault, of, system }))]),
  );
}

/** @type {(rows: (Row & { ratios: number[] })[]) => string} */
export function secure(rows) {
  const cell = ({ ratio, ratios }) =>
    `${figure(ratio)} (${figure(Math.min(...ratios))} to ${figure(Math.max(...ratios))})`;
  return table(
    ['Load', 'One caller', '1,000 callers'],
    Object.entries({ write: 'Writes', read: 'Reads' }).map(([mode, load]) => [
      load,
      ...where(rows, { mode }).map(cell),
    ]),
  );
}

/** @type {(times: Record<string, Row>, labels: Record<string, string>) => string[][]} */
const besideSqlite = (times, labels) =>
  Object.entries(labels).map(([name, label]) => {
    const { ms: ownMs, roundTripMs, sqliteMs } = times[name];
    // SQLite's time is a difference of two medians, which is noise below this.
    return [label, ms(ownMs), ms(roundTripMs), sqliteMs < 0.1 ? 'Under 0.1 ms' : ms(sqliteMs)];
  });
const sqliteHeader = ['Kimberlite', 'Its round trip', 'SQLite'];

/** @type {(result: { times: Record<string, Row>, beside: Row }) => string} */
export function queries({ times, beside }) {
  const rows = besideSqlite(times, {
    count: 'Count',
    average: 'Average',
    'group by': 'Group by, 307 groups',
    'top ten': 'Top ten',
    'range, no index': 'Range, no index',
    'range, index': 'Range, index',
    'or, no index': '`or`, no index',
    'or, two indexes': '`or`, two indexes',
    'distinct count': 'Distinct count',
  });
  return paragraphs(
    table(['Query', ...sqliteHeader], rows),
    `While 20 of these queries ran at once, the median write took ${ms(beside.medianWriteMs)} and the slowest ` +
      `${ms(beside.slowestWriteMs)}. The number of view changes was ${figure(beside.viewChanges)}.`,
  );
}

/** @type {(result: { times: Record<string, Row>, insertsPerSecond: Row }) => string} */
export function relations({ times, insertsPerSecond }) {
  const rows = besideSqlite(times, {
    'page of 50 orders': 'A page of 50 orders with their lines and customer',
    'sum through two references': 'A sum grouped through two references',
    'sum through one reference': 'A sum grouped through one reference',
    'selective path': 'A path that few rows match',
    'some, selective': '`some` that few rows match',
    'none, no index': '`none`, no index',
    'in of 10,000': '`in` with 10,000 values',
  });
  const [plain, check, indexed, reference] = ['plain', 'check', 'indexed', 'reference'].map((name) =>
    figure(insertsPerSecond[name]),
  );
  return paragraphs(
    table(['Query', ...sqliteHeader], rows),
    `With 500 callers, a table took ${plain} inserts a second. With a check it took ${check}, with an index ${indexed},\n` +
      `and with a reference, which has an index, ${reference}.`,
  );
}

/** @type {(result: Row & { times: Record<string, Row> }) => string} */
export function search({ times, rowsPerSecond, sqliteRowsPerSecond, entryBytes }) {
  const labels = {
    'rare word': 'A rare word',
    'middling word': 'A less rare word',
    'two middling words': 'Two such words',
    'common word': 'A common word',
    'two common words': 'Two common words',
    'common and rare': 'A common and a rare word',
    'prefix of two letters': 'A prefix of two letters',
  };
  const matches = Object.keys(labels).map((name) => figure(times[name].matches));
  return paragraphs(
    table(
      ['Search', 'Matches', ...sqliteHeader],
      besideSqlite(times, labels).map((cells, i) => cells.toSpliced(1, 0, matches[i])),
    ),
    `The node stored and indexed ${figure(rowsPerSecond)} texts a second, and SQLite ${figure(sqliteRowsPerSecond)}. ` +
      `The index counts as ${mib(entryBytes / 2 ** 20)}.`,
  );
}

/** @type {(rows: Row[]) => string} */
export const start = (rows) =>
  table(
    ['Rows', 'From the start to the first write', 'Peak memory'],
    rows.map((row) => [figure(Number.parseInt(row.system, 10)), seconds(row.seconds), mib(row.peakMiB)]),
  );

/** @type {(rows: Row[]) => string} */
export function cache(rows) {
  const loads = {
    skewed: 'Reads and updates, nine in ten on rows that fit',
    uuid: "Updates of any row's indexed random uuid",
  };
  return table(
    ['Load', 'System and cache', 'Per second', 'p99', 'Bytes written per byte changed', 'Peak memory'],
    rows.map((row, i) => [
      row.load === rows[i - 1]?.load ? '' : loads[row.load],
      row.system.replace('kimberlite', 'Kimberlite').replace('postgres', 'PostgreSQL'),
      figure(row.perSecond),
      ms(row.p99Ms),
      figure(row.writtenPerByte),
      row.system.startsWith('postgres') ? '' : mib(row.peakMiB),
    ]),
  );
}

/** @type {(result: { sync: Row, copy: Row, caughtUpSeconds: number }) => string} */
export const join = ({ sync, copy, caughtUpSeconds }) =>
  measures([
    ['Fetched', `${mib(sync.mib)}, at ${mib(sync.mibPerSecond)} a second`],
    ['Caught up after', seconds(caughtUpSeconds)],
    ['A plain copy of the packs, without updates', `${mib(copy.mibPerSecond)} a second`],
  ]);

/** @type {(result: Record<string, Row>) => string} */
export function tenants({ data, tenant, user, backendCall, userCall, idle: quiet, checkpoints, scrape, restart }) {
  const size = (bytes) => kib(bytes / 1024);
  const cpu = ({ primaryUs, backupUs }) => `${us(primaryUs)} on the primary, and ${us(backupUs)} on a backup`;
  const { one, all } = checkpoints;
  return measures([
    ["A tenant's data", `${size(data.usedBytes)} of \`usedBytes\`, and ${size(data.historyBytes)} of history`],
    ["A tenant's memory, on each node", `${size(tenant.rss)} resident, with ${size(tenant.heapUsed)} of live heap`],
    ["A user's memory, on all nodes together", `${size(user.heapUsed)} of live heap`],
    ['CPU for a call of one backend for all tenants', cpu(backendCall)],
    ["CPU for a user's call, with its live results", cpu(userCall)],
    ["The primary's CPU while the users are idle", percent(quiet.primaryPercent)],
    ['A checkpoint', `${seconds(one.seconds)} with one changed tenant, and ${seconds(all.seconds)} after calls of all`],
    ['The longest write beside those checkpoints', ms(Math.max(one.longestMs, all.longestMs))],
    ['A scrape of the metrics', `${ms(1000 * scrape.seconds)}, for ${figure(scrape.series)} series`],
    ['From a kill of all nodes to the first write', seconds(restart.seconds)],
  ]);
}
