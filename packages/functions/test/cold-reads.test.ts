import { SegmentUnavailable } from '@kimberlite/base';
import { callNotRun } from '@kimberlite/kernel';
import { systemClient } from '@kimberlite/vsr';
import { expect, test } from 'vitest';
import { hasher } from '../../log/test/harness.ts';
import { defineFunctions, mutation, query, z } from '../src/index.ts';
import { call, Primary } from './primary.ts';

const rows = 400;
const tables = [
  { name: 'cold', columns: { id: 'int', n: 'int', pad: 'text' }, primaryKey: ['id'], indexes: {} },
  { name: 'sums', columns: { sum: 'int' }, primaryKey: ['sum'], indexes: {} },
];

/** A careless handler, which takes any error for a missing row. */
function sumOf(tx, count) {
  let sum = 0;
  for (let id = 0; id < count; id++) {
    try {
      sum += tx.table('cold').get({ id }).n;
    } catch {}
  }
  return sum;
}

const functions = defineFunctions({
  sum: query(z.number(), ({ tx }, count) => sumOf(tx, count)),
  total: mutation(z.number(), ({ tx }, count) => sumOf(tx, count)),
  store: mutation(z.number(), ({ tx }, count) => void tx.table('sums').insert({ sum: sumOf(tx, count) })),
  later: mutation(z.number(), ({ tx }, count) => void tx.schedule('t', { afterMs: 1 }, 'store', count)),
});

function drain(steps, each = (_value) => {}) {
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
    if (value) each(value);
  }
}

/** A primary whose cache is emptied before each entry of the sandbox. Time passes only in reads. */
function start(readMs) {
  const disk = { isLost: false, nowMs: 0, entriesMs: [] };
  let trim = () => {};
  const run = (work) => {
    const beforeMs = disk.nowMs;
    try {
      return (work(), 'done');
    } finally {
      disk.entriesMs.push(disk.nowMs - beforeMs);
      trim();
    }
  };
  const primary = new Primary(functions, tables, { nowMs: () => disk.nowMs, run });
  for (let from = 0; from < rows; from += 100) {
    const some = Array.from({ length: 100 }, (_, i) => ({ id: from + i, n: 1, pad: 'p'.repeat(5_000) }));
    primary.send([{ type: 'InsertMany', tenantId: 1, table: 'cold', rows: some }]);
  }
  primary.send([call('later', rows)]);
  const segments = new Map();
  const read = (name) => {
    if (disk.isLost) throw new SegmentUnavailable(name, 'lost');
    disk.nowMs += readMs;
    return segments.get(name);
  };
  const states = primary.machine.segmented({ source: { read }, hasher, cacheBytes: 0 });
  trim = () => states.trim();
  const { root } = drain(states.store(primary.state), ({ name, bytes }) => segments.set(name, bytes.slice()));
  primary.state = drain(states.open(root)).value;
  primary.runs.length = 0;
  const spentMs = [];
  /** Gives the requests to log, or why there are none. */
  const expand = (...requests) => {
    const { state, timestamp, version } = primary;
    const op = { op: state.op + 1, timestamp, version, requests, spent: (_, ms) => spentMs.push(ms) };
    try {
      return primary.machine.expand(state, op).map((body, i) => ({ ...requests[i], body }));
    } catch (error) {
      if (error instanceof SegmentUnavailable) return error.reason;
      throw error;
    }
  };
  const finish = (request) => {
    let logged = 'slow';
    for (let i = 0; i < 200 && logged === 'slow'; i++) logged = expand(request);
    return primary.commit(logged);
  };
  return { primary, disk, expand, finish, spentMs, outcomes: () => primary.runs.map(({ outcome }) => outcome) };
}

const sum = (values) => values.reduce((total, value) => total + value, 0);

test('a mutation that waits seconds for the disk finishes in short attempts, which are all charged', () => {
  const { primary, disk, finish, spentMs, outcomes } = start(20);
  expect(finish(primary.request([call('total', rows)]))).toEqual([rows]);
  expect(outcomes()).toEqual(['ok']);
  expect(sum(spentMs)).toBe(sum(disk.entriesMs));
  expect(sum(spentMs)).toBeGreaterThan(2_000);
  expect(Math.max(...disk.entriesMs)).toBeLessThan(sum(spentMs) / 4);
});

test('so does a query function', () => {
  const { primary, disk, outcomes } = start(20);
  expect(primary.ask('sum', rows)).toBe(rows);
  expect(outcomes()).toEqual(['ok']);
  expect(Math.max(...disk.entriesMs)).toBeLessThan(sum(disk.entriesMs) / 4);
});

test('a timer stays due until its mutation has read everything', () => {
  const { primary, disk, expand, finish, outcomes } = start(2);
  primary.timestamp += 10_000;
  const { body } = primary.machine.due(primary.state);
  const request = { client: systemClient, body, checksum: hasher(body) };
  disk.isLost = true;
  expect(expand(request)).toBe('lost');
  disk.isLost = false;
  expect(expand(request)).toBe('slow');
  finish(request);
  expect(primary.rows('sums')).toEqual([{ sum: rows }]);
  expect(outcomes()).toEqual(['ok']);
});

test('the calls before a stopped one are logged, and none after it runs', () => {
  const { primary, expand } = start(5);
  const calls = [call('total', 1), call('total', rows), call('store', 0)];
  expect(expand(...calls.map((each) => primary.request([each])))).toHaveLength(1);
  const again = callNotRun();
  expect(primary.commit(expand(primary.request(calls)))).toMatchObject([1, again, again]);
  expect(primary.rows('sums')).toEqual([]);
});

test('a lost segment gives neither a result nor a failure, however often it is met', () => {
  const { primary, disk, expand, finish, outcomes } = start(0);
  const request = primary.request([call('total', rows)]);
  disk.isLost = true;
  for (let i = 0; i < 20; i++) expect(expand(request)).toBe('lost');
  expect(() => primary.ask('sum', rows)).toThrow(SegmentUnavailable);
  expect(outcomes()).toEqual([]);
  disk.isLost = false;
  expect(finish(request)).toEqual([rows]);
});

test('a call fails once it has waited a minute for the disk', () => {
  const { primary, finish } = start(1_000);
  expect(finish(primary.request([call('total', rows)]))).toMatchObject([
    { code: 'FunctionFailed', message: expect.stringContaining('waited for the disk') },
  ]);
});
