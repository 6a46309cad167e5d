import { Work } from '@kimberlite/adapter';
import { applyBatch, initialState } from '@kimberlite/kernel';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { NodeUsage } from '../src/usage/node-usage.ts';
import { slowLog } from '../src/usage/slow-calls.ts';
import { movedTenants, pageOf, presentTenants } from '../src/usage/tenant-reports.ts';
import { TenantSeries } from '../src/usage/tenant-series.ts';
import { periodMs } from '../src/usage/usage-ledger.ts';

const ids = (length, first = 1) => Array.from({ length }, (_, i) => first + i);
const created = (tenantId) => ({
  position: tenantId,
  op: 1,
  timestamp: 1,
  session: 1,
  command: { type: 'CreateTenant', tenantId, name: `Shop ${tenantId}` },
});
const { state } = applyBatch(initialState(), ids(100).map(created));

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function start() {
  const replica = { state, execution: { stateLoaded: true }, intake: { serving: true } };
  const host = { segments: { reads: 0, readUs: 0 }, inspect: () => replica, callerOf: () => undefined };
  const lines = [];
  const usage = new NodeUsage(
    () => host,
    { write: (_level, _message, fields) => lines.push(fields) },
    new AbortController().signal,
  );
  usage.configure({ slowCallMs: 50 });
  const { meter, ledger } = usage;
  const call = (tenantId, tookMs) => {
    const work = new Work('query', tenantId);
    meter.enter(meter.enter(work, 0), tookMs);
    meter.end(work, undefined);
  };
  const spend = (ms, misses) => {
    vi.advanceTimersByTime(ms);
    host.segments.reads += misses;
    host.segments.readUs += 1000 * ms;
  };
  return {
    replica,
    lines,
    meter,
    ledger,
    call,
    spend,
    reports: () => presentTenants(state, ledger, performance.now()),
  };
}

test('nested work is charged once, also if it throws', () => {
  const { meter, ledger, spend } = start();
  const fail = () => {
    spend(5, 2);
    throw new Error('lost');
  };
  meter.during(new Work('live', 1), () => {
    expect(() => meter.during(new Work('function', 2), fail)).toThrow('lost');
    spend(3, 1);
  });
  spend(7, 7);
  meter.beginGet();
  spend(4, 1);
  meter.endGet({ tenantId: 3 }, undefined);
  expect([1, 2, 3].map((id) => ledger.find(id))).toMatchObject([
    { live: 3, misses: 1 },
    { function: 5, misses: 2 },
    { query: 4, misses: 1, calls: 1 },
  ]);
});

test('a write is logged with the search that ran ahead of it', () => {
  const { meter, lines, spend } = start();
  function* search() {
    spend(20, 4);
    yield;
    spend(20, 4);
  }
  for (const steps = meter.searching(1, search()); !steps.next().done;) spend(100, 100);
  meter.beginRequest('client', []);
  meter.beforeCommand(1);
  spend(15, 0);
  meter.endRequest();
  vi.advanceTimersByTime(slowLog.intervalMs);
  expect(lines).toMatchObject([{ tenantId: 1, kind: 'write', tookMs: 55, misses: 8 }]);
});

test("the end of a shared request is not its last tenant's", () => {
  const { meter, ledger, spend } = start();
  for (const tenantIds of [
    [1, 2],
    [3, 3],
  ]) {
    meter.beginRequest('client', []);
    for (const tenantId of tenantIds) {
      meter.beforeCommand(tenantId);
      spend(1, 0);
    }
    meter.afterCommands();
    spend(10, 0);
    meter.endRequest();
  }
  expect([0, 1, 2, 3].map((id) => ledger.usageOf(id).write)).toEqual([10, 1, 1, 12]);
});

test('a tenant that has moved away is listed with its endpoints, and one that has arrived only once', () => {
  const endpoints = ['wss://new.example:7001'];
  const moves = state.moves
    .set('a', { tenantId: 1, phase: 'arrived', endpoints }, { branch: 0 })
    .set('b', { tenantId: 500, phase: 'moved', endpoints }, { branch: 0 });
  expect(movedTenants({ ...state, moves }, start().ledger, 0)).toMatchObject([
    { tenantId: 500, state: 'moved', endpoints },
  ]);
});

test('made-up and deleted tenants leave only their totals', () => {
  const { replica, ledger, lines, call } = start();
  for (const id of ids(5000, 100)) call(id, 60);
  vi.advanceTimersByTime(slowLog.intervalMs);
  expect([[...ledger.tenantIds()], lines.length]).toEqual([[100], 1]);
  replica.state = initialState();
  vi.advanceTimersByTime(periodMs);
  expect([[...ledger.tenantIds()], ledger.total().calls]).toEqual([[], 5000]);
});

test('series follow recent load, never decrease, and gain each call once', () => {
  const { ledger, call, reports } = start();
  const series = new TenantSeries();
  const scrape = () => new Map(series.next(reports(), ledger, 2).map(({ tenant, usage }) => [tenant, usage]));
  let previous = scrape();
  const highest = new Map();
  for (const [round, busy] of [90, 90, 40, 7, 90, 99].entries()) {
    vi.advanceTimersByTime(2 * periodMs);
    for (const id of ids(100)) call(id, 0.1);
    call(busy, 40 / (1 + round));
    const current = scrape();
    expect(current.has(`${busy}`)).toBe(true);
    expect(current.size).toBeLessThanOrEqual(5);
    let gained = 0;
    for (const [tenant, { calls, query }] of current) {
      expect(query).toBeGreaterThanOrEqual(highest.get(tenant) ?? 0);
      highest.set(tenant, query);
      gained += calls - (previous.get(tenant)?.calls ?? calls);
    }
    expect(gained).toBe(101);
    previous = current;
  }
  expect(series.next(reports(), ledger, 0).map(({ tenant }) => tenant)).toEqual(['other']);
});

test("the log keeps a tenant's slowest calls, and noisy tenants hide no other", () => {
  const { lines, call } = start();
  for (const ms of ids(100)) call(1, ms);
  vi.advanceTimersByTime(slowLog.intervalMs);
  expect(lines[0].omitted).toBe(46);
  expect(lines.splice(0).map(({ tookMs }) => tookMs)).toEqual([100, 99, 98, 97, 96]);
  for (let second = 0; second < 2; second++) {
    for (const id of ids(30)) for (const ms of ids(10, 500)) call(id, ms);
    call(99, 50);
    vi.advanceTimersByTime(slowLog.intervalMs);
  }
  expect(lines).toHaveLength(2 * slowLog.linesMax);
  expect(new Set(lines.map(({ tenantId }) => tenantId)).size).toBe(31);
});

test('tenants are searched, sorted and paged, and wrong parameters are named', () => {
  const { call, reports } = start();
  call(42, 10);
  vi.advanceTimersByTime(1000);
  const page = (text) => pageOf(reports(), new URLSearchParams(text));
  expect(page('limit=2').value).toMatchObject({
    total: 100,
    tenants: [{ tenantId: 42, time: 0.01, calls: 1 }, { tenantId: 1 }],
  });
  expect(page('search=SHOP+9&sort=tenantId&order=desc&offset=9').value).toMatchObject({
    total: 11,
    tenants: [{ tenantId: 90 }, { tenantId: 9 }],
  });
  for (const wrong of ['sort=constructor', 'order=up', 'limit=10001', 'limit=', 'offset=-1'])
    expect(page(wrong).error).toMatch(new RegExp(`^${wrong.split('=')[0]} is `));
});
