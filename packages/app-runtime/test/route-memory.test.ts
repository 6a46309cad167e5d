import { Share } from '@kimberlite/base/internal';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { RouteMemory } from '../src/actions/route-memory.ts';
import { WaitingRuns } from '../src/actions/shares.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
afterEach(() => void vi.useRealTimers());

const runOf = (tenant, caller = 1, definition = { kind: 'route' }) => ({
  definition,
  account: { tenant, caller },
  job: { name: 'page', input: { streamedBytes: 0 } },
});

function beginAll(memory, tenant, caller = 1, most = 1000, definition) {
  const runs = [];
  while (runs.length < most && memory.admits(runOf(tenant, caller, definition))) {
    runs.push(runOf(tenant, caller, definition));
    memory.begin(runs.at(-1));
  }
  return runs;
}

function pass(memory, ms) {
  for (let passed = 0; passed < ms; passed += 50) {
    vi.advanceTimersByTime(50);
    if (performance.now() % 500 === 0) memory.age();
  }
}

it("unexpectedly large responses are dropped at the limit, but not another tenant's", () => {
  const memory = new RouteMemory(100e6);
  expect([1, 1, 1, 2].map((tenant) => memory.hold(runOf(tenant), 45e6, true))).toEqual([true, true, false, true]);
  expect([memory.admits(runOf(1)), memory.admits(runOf(3))]).toEqual([false, true]);
});

it('long polls stop holding up their route', () => {
  const memory = new RouteMemory(100e6);
  let begun = 0;
  while (performance.now() < 4500) {
    begun += beginAll(memory, 1, 1, 1000 - begun).length;
    pass(memory, 50);
  }
  expect(begun).toBe(1000);
});

it("large uploads wait for memory, and their caller's small requests pass them", () => {
  const memory = new RouteMemory(100e6);
  const upload = (tenant) => ({ ...runOf(tenant), job: { name: 'upload', input: { streamedBytes: 100e6 } } });
  for (const tenant of [1, 2, 3, 4]) memory.begin(upload(tenant));
  const [waiting, small] = [new WaitingRuns(memory.kindOf), runOf(5)];
  for (let i = 0; i < 1000; i++) waiting.add(upload(5));
  waiting.add(small);
  const admits = vi.fn((run) => memory.admits(run));
  expect(waiting.take(new Share(10), admits)).toBe(small);
  expect(admits.mock.calls.length).toBeLessThan(10);
});

function respond(memory, runs, bytes = 0) {
  for (const run of runs) {
    expect(memory.hold(run, bytes, true)).toBe(true);
    if (bytes === 0) memory.end(run);
  }
}

/** Its route has sent only small responses. */
function usedMemory() {
  const memory = new RouteMemory(128 * 2 ** 20);
  respond(memory, beginAll(memory, 9, 1, 1));
  return memory;
}

it.each(['visitors', 1])(
  'a burst of downloads from a route of small responses delays only its caller: %s',
  (tenant) => {
    const memory = usedMemory();
    const [first, ...others] = beginAll(memory, tenant);
    expect(others).toHaveLength(23);
    respond(memory, [first], 4e6);
    expect(beginAll(memory, tenant)).toEqual([]);
    respond(memory, others, 4.3e6);
    for (let i = 0; i < 20; i++) {
      const small = beginAll(memory, tenant, 2, 1);
      expect(small).toHaveLength(1);
      respond(memory, small);
      pass(memory, 500);
    }
    expect(beginAll(memory, tenant)).toEqual([]);
  },
);

it("small responses widen the window while it is used, but not a visitor's part", () => {
  const memory = usedMemory();
  for (let round = 0; round < 12; round++) respond(memory, beginAll(memory, 1));
  const runs = [beginAll(memory, 1), beginAll(memory, 'visitors')];
  expect(runs.map(({ length }) => length)).toEqual([1000, 24]);
  respond(memory, runs.flat());
  pass(memory, 1000);
  expect(beginAll(memory, 1)).toHaveLength(24);
});

it('the window of a paced route stays narrow for every caller, also if a deploy has just set the option', () => {
  const memory = usedMemory();
  const beginPaced = (tenant, caller) => beginAll(memory, tenant, caller, 1000, { kind: 'route', paced: true });
  for (let round = 0; round < 12; round++) respond(memory, beginAll(memory, 1));
  for (let round = 0; round < 12; round++) respond(memory, beginPaced(1, 1));
  expect([beginPaced(1, 1), beginPaced(1, 2), beginPaced(2, 3)].map(({ length }) => length)).toEqual([24, 4, 4]);
});

it.each([0, 60e6])('a visitor begins 120 slow runs a second on a route that once sent %i bytes', (bytes) => {
  const memory = usedMemory();
  const once = beginAll(memory, 9, 9, 1);
  respond(memory, once, bytes);
  for (let i = 0; i < 20; i++) respond(memory, once);
  const perSecond = [0, 0, 0];
  for (let ms = 0; ms < 3000; ms += 50) {
    perSecond[Math.floor(ms / 1000)] += beginAll(memory, 'visitors').length;
    pass(memory, 50);
  }
  expect(perSecond.slice(1)).toEqual([120, 120]);
});

it("a download among a visitor's long polls takes no more than its share", () => {
  const memory = usedMemory();
  const [download] = beginAll(memory, 'visitors');
  respond(memory, [download], 7e6);
  memory.end(download);
  expect([runOf(2, 2), runOf('visitors', 3)].map((run) => memory.admits(run))).toEqual([true, true]);
});

it('visitors together leave places in the window for users', () => {
  const memory = usedMemory();
  for (const caller of [1, 2, 3]) beginAll(memory, 'visitors', caller);
  expect(beginAll(memory, 1)).toHaveLength(4);
});

it("one large export neither locks its address out nor narrows its route's window for good", () => {
  const memory = usedMemory();
  const [download] = beginAll(memory, 'visitors', 1, 1);
  respond(memory, [download], 75e6);
  for (let i = 0; i < 20; i++) {
    const pages = beginAll(memory, 'visitors');
    expect(pages).toHaveLength(1);
    respond(memory, pages);
  }
  memory.end(download);
  pass(memory, 200_000);
  expect(beginAll(memory, 'visitors')).toHaveLength(24);
});

it.each([
  [undefined, 24],
  [false, 1000],
])('in the edition, a route with paced: %s begins %i runs after many small responses', (paced, count) => {
  const memory = Object.assign(usedMemory(), { pacesByDefault: true });
  const begin = () => beginAll(memory, 1, 1, 1000, { kind: 'route', paced });
  for (let round = 0; round < 12; round++) respond(memory, begin());
  expect(begin()).toHaveLength(count);
});

it.each([false, true])(
  'long polls begin at once, until one turns out to be a download; edition: %s',
  (pacesByDefault) => {
    const memory = Object.assign(usedMemory(), { pacesByDefault });
    const at = (path, paced) => ({
      ...runOf('visitors', 1, { kind: 'route', paced }),
      job: { name: 'page', input: { streamedBytes: 0, params: { '*': path } } },
    });
    const polls = Array.from({ length: 24 }, (_, i) => at(`rooms/${i}/poll`));
    for (const run of polls) memory.begin(run);
    const admitted = () =>
      [at('rooms/99/poll'), at('rooms/99/poll', true), at('rooms/99/file')].map((run) => memory.admits(run));
    memory.noteIdle(polls[0]);
    expect(admitted()).toEqual([false, false, false]);
    for (const run of polls) memory.noteIdle(run);
    expect(admitted()).toEqual([true, false, false]);
    memory.hold(polls[0], 0, true, 10e6);
    for (const run of polls) memory.noteIdle(run);
    expect(admitted()).toEqual([false, false, false]);
  },
);
