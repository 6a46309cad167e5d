import { defineFunctions, type Functions, query, z } from '@kimberlite/functions';
import type { FunctionRun } from '@kimberlite/functions/runtime';
import { expect, it, onTestFinished, vi } from 'vitest';
import { FailureLog } from '../src/functions/failure-log.ts';
import { HandlerOutput } from '../src/output/handler-output.ts';
import { FunctionMetrics } from '../src/functions/function-metrics.ts';
import { placeOf } from '../src/containment/places.ts';
import { quietMetrics, RecordingLogger, sample } from '../../node/test/records.ts';

const run = (name: string, outcome: FunctionRun['outcome']): FunctionRun => ({
  name,
  outcome,
  kind: 'query',
  tenantId: 1,
  tookMs: 2,
});

it('throttles the failures of each function apart, and counts those that it omits', () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const logger = new RecordingLogger();
  const log = new FailureLog(logger, new HandlerOutput());
  const fail = (name: string, message: string): void =>
    log.failed(run(name, 'failed'), { message, site: 'at /app.ts:3:1' });
  for (let i = 0; i < 100; i++) fail('hot', `row ${i}`);
  fail('rare', 'once');
  vi.advanceTimersByTime(10_000);
  fail('hot', 'again');
  expect(logger.lines.slice(4).map(({ fields }) => fields)).toEqual([
    { function: 'hot', tenantId: 1, error: 'row 4', site: '/app.ts:3' },
    { function: 'rare', tenantId: 1, error: 'once', site: '/app.ts:3' },
    { function: 'hot', tenantId: 1, error: 'again', site: '/app.ts:3', omitted: 95 },
  ]);
});

it.each([
  ['at /my app (old)/a.ts:3:1', '/my app (old)/a.ts:3'],
  ['    at Object.handler (/my app (old)/a.ts:3:1)', '/my app (old)/a.ts:3'],
  ['    at async /a.ts:3:1', '/a.ts:3'],
  ['    at new Cart (C:\\a.ts:3:1)', 'C:\\a.ts:3'],
  ['    at Array.map (<anonymous>)', null],
])('finds the place of %j', (frame, place) => expect(placeOf(frame)).toBe(place));

it("has series only for the current module's functions", async () => {
  const moduleOf = (...names: string[]): Functions =>
    defineFunctions(Object.fromEntries(names.map((name) => [name, query(z.null(), () => null)])));
  const metrics = quietMetrics();
  const functions = new FunctionMetrics(metrics);
  functions.load(moduleOf('kept', 'removed'));
  for (const name of ['kept', 'removed', 'unknown']) functions.add(run(name, 'failed'));
  functions.load(moduleOf('kept', 'added'));
  functions.add(run('kept', 'ok'));
  expect(await sample(metrics, 'kimberlite_function_runs_total{function="kept",outcome="failed"}')).toBe(1);
  expect(await sample(metrics, 'kimberlite_function_duration_seconds_sum{function="kept"}')).toBe(0.004);
  const text = await metrics.registry.metrics();
  expect(text).toContain('{function="added",outcome="failed"} 0');
  expect(text).not.toMatch(/"removed"|"unknown"/);
  expect(functions.totals()[0]).toEqual({
    name: 'kept',
    kind: 'query',
    ok: 1,
    rejected: 0,
    refused: 0,
    failed: 1,
    tookMs: 4,
  });
});

it('counts a mutation that is refused after its run with the refusals of what was full', async () => {
  const metrics = quietMetrics();
  const functions = new FunctionMetrics(metrics);
  functions.add(run('add', 'refused'));
  for (const full of ['heap', 'heap', 'disk'] as const) functions.add({ ...run('add', 'refused'), full });
  expect(await sample(metrics, 'kimberlite_heap_refusals_total')).toBe(2);
  expect(await sample(metrics, 'kimberlite_disk_refusals_total')).toBe(1);
});
