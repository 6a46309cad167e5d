import { expect, it } from 'vitest';
import { tickMs, waitTickMs } from '../src/session/limits.ts';
import { Bench } from './scripted-server.ts';

/** Waits for the reply to one call, and returns whether the client asked for a status or dialled meanwhile. */
function probesWithin(bench: Bench, waitMs: number): boolean {
  const before = bench.asked.length + bench.dials.length;
  bench.command('a');
  bench.flush();
  const request = bench.take();
  bench.tick(waitMs);
  const hasProbed = bench.asked.length + bench.dials.length > before;
  bench.accept(request);
  bench.deliverStatus(request.connection);
  return hasProbed;
}

function afterReplies(count: number, eachMs: number): Bench {
  const bench = new Bench();
  bench.open();
  for (let i = 0; i < count; i++) probesWithin(bench, eachMs);
  return bench;
}

it('a client of a busy cluster stops probing at the usual delay, but still notices silence', () => {
  const bench = afterReplies(12, 350);
  expect(probesWithin(bench, 350)).toBe(false);
  expect(probesWithin(bench, 1100)).toBe(true);
});

it('one slow reply does not delay the detection of silence', () => {
  const bench = afterReplies(1, 1000);
  bench.dials = [];
  probesWithin(bench, 320);
  expect(bench.dials).toHaveLength(1);
});

it('slow replies are forgotten after a pause', () => {
  const bench = afterReplies(12, 350);
  bench.tick(3000);
  expect(probesWithin(bench, 350)).toBe(true);
});

it('a session that only awaits replies ticks less often, unless a deadline is near', () => {
  const bench = afterReplies(0, 0);
  bench.command('a', 500);
  bench.flush();
  expect(bench.session.tickInMs()).toBe(waitTickMs);
  bench.command('b', 30);
  bench.flush();
  expect(bench.session.tickInMs()).toBe(tickMs);
});
