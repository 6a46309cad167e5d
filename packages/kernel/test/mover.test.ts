import { expect, test } from 'vitest';
import { abortMove, isOutgoing, moveStatus, moveTenant, readPart } from '../src/index.ts';
import { counters, DeliveryKernel, increment } from './delivery-kernel.ts';
import { Draw } from './histories/draw.ts';

const hex = (n) => n.toString(16).padStart(32, '0');
const peer = (n) => ({ cluster: hex(n + 1), endpoints: [`ws://cluster-${n}.test:7001`] });
const unknown = { type: 'unknown' };

/** Three clusters, of which the first has the tenant. */
class Fleet {
  kernels = [0, 1, 2].map(() => new DeliveryKernel(4));
  /** The records that each cluster has had. */
  records = [[null], [null], [null]];
  writes = 0;
  runs = 0;

  constructor() {
    for (const kernel of this.kernels.slice(1)) kernel.run({ type: 'DeleteTenant', tenantId: 1 });
    for (let id = 2; id < 12; id++)
      this.kernels[0].run({ type: 'Insert', ...counters, row: { id, n: 0, text: 'x'.repeat(200) } });
    this.kernels[0].timestamp += 20_000;
  }

  start(kind, source, target) {
    const mover = kind({ tenantId: 1, move: hex(++this.runs), source: peer(source), target: peer(target) });
    return { mover, source, target, next: mover.next() };
  }

  record = (at) => moveStatus(this.kernels[at].state, 1);
  phases = () => [0, 1, 2].map((at) => this.record(at)?.phase);

  perform(run, request) {
    for (const kernel of this.kernels) kernel.timestamp += 1000 * (request.ms ?? 1);
    const at = run[request.at ?? 'source'];
    if (request.type === 'record') return { type: 'record', record: this.record(at) };
    if (request.type === 'part') {
      const read = readPart(this.kernels[at].state, 1, request.cursor, 2000);
      return read.ok ? { type: 'part', read: read.value } : { type: 'rejected', error: read.error };
    }
    if (request.type !== 'command') return { type: 'done' };
    const outcome = this.kernels[at].run(request.command);
    this.records[at].push(this.record(at));
    return outcome.ok ? { type: 'applied', record: outcome.result.move } : { type: 'rejected', error: outcome.error };
  }

  /** Runs a mover to its end, or until `before` returns true. */
  finish(run, before = () => false, alter = (answer) => answer) {
    for (let steps = 0; !run.next.done && before(run.next.value) !== true; steps++) {
      if (steps > 2000) throw new Error('the mover does not end');
      run.next = run.mover.next(alter(this.perform(run, run.next.value)));
    }
    return run.next.value;
  }

  /** Offers a write to every cluster, and returns the one that accepts it. That one must have all earlier writes. */
  write() {
    const serving = [0, 1, 2].filter((at) => this.kernels[at].run({ ...increment, tenantId: 1 }).ok);
    expect(serving.length).toBeLessThan(2);
    for (const at of serving) expect(this.kernels[at].count).toBe(++this.writes);
    return serving[0];
  }
}

const isStep = (step) => (request) => request.command?.step === step;

function interleave(seed) {
  const [fleet, draw] = [new Fleet(), new Draw(seed)];
  const [runs, delayed, outcomes] = [[], [], []];
  const oneIn = (n) => draw.below(n) === 0;
  let home = 0;
  for (let step = 0; step < 800; step++) {
    if (oneIn(10)) home = fleet.write() ?? home;
    if (runs.length === 0 || (runs.length < 3 && oneIn(30))) {
      const from = oneIn(4) ? draw.below(3) : home;
      const record = fleet.record(from);
      const to = record !== null && isOutgoing(record) ? Number(record.cluster) - 1 : (from + 1 + draw.below(2)) % 3;
      runs.push(fleet.start(oneIn(3) ? abortMove : moveTenant, from, to));
    }
    if (oneIn(60)) delayed.splice(draw.below(delayed.length + 1), 1)[0]?.();
    const run = runs[draw.below(runs.length)];
    const { done, value: request } = run.next;
    if (done) outcomes.push(request.reason ?? request.type);
    if (done || oneIn(isStep('activate')(request) || isStep('finish')(request) ? 4 : 100)) {
      runs.splice(runs.indexOf(run), 1);
      continue;
    }
    let answer = unknown;
    if (request.type === 'command' && oneIn(12)) delayed.push(() => fleet.perform(run, request));
    else if (request.type === 'record' && seed % 2 === 0 && oneIn(6))
      answer = { type: 'record', record: fleet.records[run[request.at]].at(-1 - draw.below(12)) ?? null };
    else answer = fleet.perform(run, request);
    run.next = run.mover.next(oneIn(20) ? unknown : answer);
  }
  for (const deliver of delayed) deliver();
  for (const at of [0, 1, 2].filter((each) => fleet.record(each)?.phase === 'released'))
    fleet.finish(fleet.start(moveTenant, at, Number(fleet.record(at).cluster) - 1));
  expect(fleet.kernels[fleet.write()]?.rows(counters), `seed ${seed}: ${fleet.phases()}`).toHaveLength(11);
  return outcomes;
}

test('racing movers and aborts, with lost, late and stale answers, leave one cluster with every write', () => {
  const outcomes = new Set(Array.from({ length: 20 }, (_, seed) => interleave(seed)).flat());
  expect([...outcomes]).toEqual(expect.arrayContaining(['moved', 'aborted']));
  expect(outcomes).not.toContain('mismatch');
});

test.each([0, 2])('a tenant moves on to cluster %i before its first move has finished', (last) => {
  const fleet = new Fleet();
  fleet.finish(fleet.start(moveTenant, 0, 1), isStep('finish'));
  expect(fleet.write()).toBe(1);
  expect(fleet.finish(fleet.start(moveTenant, 1, last))).toEqual({ type: 'moved' });
  fleet.finish(fleet.start(abortMove, 0, 1));
  expect(fleet.write()).toBe(last);
  expect(fleet.phases()).not.toContain('released');
});

test('an abort does not take a missing record as proof that the target never served', () => {
  const fleet = new Fleet();
  const { command } = fleet.finish(fleet.start(moveTenant, 0, 1), isStep('finish'));
  fleet.kernels[1].run({ ...command, step: 'forget' });
  expect(fleet.finish(fleet.start(abortMove, 0, 1))).toMatchObject({ reason: 'undecided' });
  expect(fleet.write()).toBe(1);
});

test.each([
  ['release', { type: 'aborted', isCopyLeft: true }, 0],
  ['activate', { type: 'failed', reason: 'rejected' }, undefined],
])('an abort before %s reports a target that has no space to discard the copy', (step, outcome, serving) => {
  const fleet = new Fleet();
  fleet.finish(fleet.start(moveTenant, 0, 1), isStep(step));
  const run = fleet.start(abortMove, 0, 1);
  fleet.finish(run, isStep('discard'));
  run.next = run.mover.next({ type: 'rejected', error: { code: 'DiskFull', message: 'the disk is full' } });
  expect(fleet.finish(run)).toMatchObject(outcome);
  expect(fleet.write()).toBe(serving);
});

test('a mover that an abort has overtaken removes its copy, and does not begin again', () => {
  const fleet = new Fleet();
  const run = fleet.start(moveTenant, 0, 1);
  fleet.finish(run, isStep('receive'));
  fleet.finish(fleet.start(abortMove, 0, 1));
  expect(fleet.finish(run)).toEqual({ type: 'aborted' });
  expect(fleet.phases()).toEqual([undefined, 'discarded', undefined]);
});

test('a copy does not begin with a part of an earlier move, from a backup that lags', () => {
  const fleet = new Fleet();
  fleet.finish(fleet.start(moveTenant, 0, 1), isStep('store'));
  const stale = [{ type: 'part', read: readPart(fleet.kernels[0].state, 1, null, 2000).value }];
  fleet.finish(fleet.start(abortMove, 0, 1));
  const alter = (answer) => (answer.type === 'part' && stale.pop()) || answer;
  expect(fleet.finish(fleet.start(moveTenant, 0, 1), undefined, alter)).toEqual({ type: 'moved' });
  expect([stale, fleet.write()]).toEqual([[], 1]);
});

test('a copy that differs is reported before any fence', () => {
  const fleet = new Fleet();
  const alter = (answer) => (answer.read?.isCurrent ? { ...answer, read: { ...answer.read, digest: hex(0) } } : answer);
  expect(fleet.finish(fleet.start(moveTenant, 0, 1), isStep('fence'), alter)).toMatchObject({ reason: 'mismatch' });
  expect(fleet.write()).toBe(0);
});

test('each failed fence is lifted, and the mover waits longer until it gives up', () => {
  const fleet = new Fleet();
  const waits = [];
  let from;
  const outcome = fleet.finish(fleet.start(moveTenant, 0, 1), (request) => {
    from = request.from ?? from;
    if (isStep('fence')(request)) expect(from).toBe('primary');
    if (isStep('release')(request)) fleet.write();
    if (request.ms > 1000 && fleet.record(0).fencedUntil === null) waits.push(request.ms);
  });
  expect(outcome).toMatchObject({ reason: 'busy' });
  expect(waits).toEqual([1200, 2400, 4800, 9600, 9600, 9600, 9600]);
});
