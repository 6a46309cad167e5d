import { pack } from '@kimberlite/wire/client';
import { expect, test } from 'vitest';
import { ScriptedFleet } from './scripted-fleet.ts';

const ending = (fleet, call) => {
  const result = fleet.results.get(call);
  return result?.failure ? `${result.failure.code} ${result.failure.outcome}` : result?.type;
};
const seen = (fleet, type) => fleet.events.filter((event) => event.type === type);

test('writes take effect once and in order through moves, aborts and broken connections', () => {
  let followed = 0;
  for (let seed = 1; seed <= 20; seed++) {
    const fleet = new ScriptedFleet({ seed });
    const tenants = [1, 2, 3].map((id) => ({ id, at: 'a', to: null, writes: [] }));
    fleet.lossRate = 0.03;
    for (let round = 0; round < 100; round++) {
      for (const tenant of tenants) {
        const { id, at, to } = tenant;
        if (fleet.chance(0.5)) tenant.writes.push(fleet.call(id));
        if (fleet.chance(0.1)) fleet.call(id, { type: 'query' });
        if (to !== null && (fleet.chance(0.2) || round === 99)) {
          Object.assign(tenant, { at: fleet.chance(0.7) ? to : at, to: null });
          fleet.serve(id, tenant.at);
        } else if (to === null && id !== 3 && round < 99 && fleet.chance(0.08)) {
          tenant.to = 'abc'.replace(at, '')[Number(fleet.chance(0.5))];
          fleet.release(id, at, tenant.to);
        }
      }
      fleet.run(4);
    }
    fleet.lossRate = 0;
    while (fleet.router.pending > 0 && fleet.nowMs < 10_000) fleet.run(20);
    expect(fleet.router.pending, `seed ${seed}`).toBe(0);
    for (const { id, writes } of tenants) {
      const applied = fleet.applied.filter(({ tenantId }) => tenantId === id).map(({ call }) => call);
      expect(applied, `seed ${seed}`).toEqual(writes.filter((call) => id === 3 || ending(fleet, call) === 'outcome'));
    }
    for (const { failure } of fleet.results.values())
      if (failure) expect(failure).toMatchObject({ code: 'TenantMoved', retryable: true, outcome: 'not-applied' });
    followed += seen(fleet, 'notice').length;
  }
  expect(followed).toBeGreaterThan(50);
});

test('tenants share a connection to their new cluster, outlive the old one, and close with the client', () => {
  const fleet = new ScriptedFleet();
  for (const id of [1, 2]) {
    fleet.move(id, 'a', 'b');
    fleet.move(id, 'b', 'c');
    fleet.call(id);
  }
  fleet.run(200);
  expect(fleet.dialled).toEqual(['ws://a:1', 'ws://b:1', 'ws://c:1']);
  expect(seen(fleet, 'notice')).toMatchObject(
    [1, 2].map((tenantId) => ({ notice: { tenantId, endpoints: ['ws://c:1'] } })),
  );
  fleet.clusters.a.isDown = true;
  fleet.call(1);
  fleet.run(50);
  expect(fleet.applied.map(({ at }) => at)).toEqual(['c', 'c', 'c']);
  fleet.step({ type: 'close' });
  expect([fleet.links.size, fleet.router.tickInMs()]).toEqual([0, null]);
});

test('a cluster that a tenant has left is dialled again only for a call', () => {
  const fleet = new ScriptedFleet();
  fleet.move(1, 'a', 'b');
  fleet.move(1, 'b', 'c');
  fleet.call(1);
  fleet.run(200);
  fleet.dialled = [];
  fleet.clusters.a.isDown = fleet.clusters.b.isDown = true;
  fleet.run(2_000);
  expect(fleet.dialled).toEqual([]);
  fleet.clusters.a.isDown = false;
  fleet.call(2);
  fleet.run(200);
  expect(fleet.applied).toMatchObject([{ at: 'c' }, { at: 'a' }]);
});

test('parked calls time out, abort and close, and hold back no other tenant', () => {
  const fleet = new ScriptedFleet();
  fleet.release(1, 'a', 'b');
  const calls = [fleet.call(1, { timeoutMs: 100 }), fleet.call(1), fleet.call(1, { isUndecided: true }), fleet.call(2)];
  fleet.run(110);
  fleet.step({ type: 'abort', call: calls[1] });
  fleet.step({ type: 'close' });
  expect(calls.map((call) => ending(fleet, call))).toEqual([
    'Timeout not-applied',
    'Aborted not-applied',
    'Closed not-applied',
    'outcome',
  ]);
});

test('a search ends although the source fails before the activation', () => {
  const fleet = new ScriptedFleet();
  fleet.release(1, 'a', 'b');
  fleet.call(1);
  fleet.run(100);
  fleet.clusters.a.isDown = true;
  fleet.run(100);
  fleet.serve(1, 'b');
  fleet.run(100);
  expect(fleet.applied).toMatchObject([{ at: 'b' }]);
});

test('a write of unknown outcome is not sent to the new cluster', () => {
  const fleet = new ScriptedFleet();
  fleet.clusters.a.losesOutcomes = true;
  const lost = fleet.call(1, { timeoutMs: 200 });
  fleet.run(50);
  fleet.move(1, 'a', 'b');
  fleet.step({ type: 'locate', tenantId: 1 });
  const next = fleet.call(1);
  fleet.run(100);
  expect(ending(fleet, next)).toBeUndefined();
  fleet.run(100);
  expect(ending(fleet, lost)).toBe('Timeout unknown');
  expect(fleet.applied).toMatchObject([
    { call: lost, at: 'a' },
    { call: next, at: 'b' },
  ]);
});

test('a refused write fails if a later one was applied, even if that reply came first', () => {
  const fleet = new ScriptedFleet();
  fleet.release(1, 'a', 'b');
  fleet.clusters.a.losesOutcomes = true;
  const calls = [fleet.call(1)];
  fleet.run(50);
  fleet.serve(1, 'a');
  fleet.clusters.a.losesOutcomes = false;
  calls.push(fleet.call(1));
  fleet.run(50);
  fleet.clusters.a.isDown = true;
  fleet.run(2);
  fleet.clusters.a.isDown = false;
  fleet.run(300);
  expect(calls.map((call) => ending(fleet, call))).toEqual(['TenantMoved not-applied', 'outcome']);
});

test("the endpoints in a call's own error are never dialled", () => {
  const fleet = new ScriptedFleet();
  fleet.clusters.a.forged = fleet.errorFor('c');
  const call = fleet.call(1);
  fleet.run(500);
  expect([ending(fleet, call), fleet.dialled]).toEqual(['TenantMoved not-applied', ['ws://a:1']]);
});

test.each([{ scheme: 'wss' }, { follows: false }])('with %o, calls and watches fail with the endpoints', (options) => {
  const fleet = new ScriptedFleet(options);
  fleet.clusters.b.endpoint = 'ws://b:1';
  fleet.live(1, 1);
  fleet.move(1, 'a', 'b');
  const call = fleet.call(1);
  fleet.run(200);
  const failed = { failure: { code: 'TenantMoved', details: { endpoints: ['ws://b:1'] } } };
  expect([fleet.results.get(call), ...fleet.events]).toMatchObject([failed, failed]);
  expect(fleet.dialled).not.toContain('ws://b:1');
});

test('another cluster at the endpoints gets no call, and corrected endpoints are taken up', () => {
  const fleet = new ScriptedFleet();
  fleet.clusters.b.endpoint = 'ws://c:1';
  fleet.move(1, 'a', 'b');
  const call = fleet.call(1, { timeoutMs: 200 });
  fleet.call(1);
  fleet.run(250);
  expect(fleet.results.get(call).failure.message).toContain('ws://c:1: wrong-cluster');
  fleet.clusters.b.endpoint = 'ws://b:1';
  fleet.run(300);
  expect(fleet.applied).toMatchObject([{ at: 'b' }]);
});

test("a held write moves with its live queries, and does not hold back another tenant's", () => {
  const fleet = new ScriptedFleet();
  for (const watch of [1, 2, 3]) fleet.live(watch, watch === 3 ? 2 : 1);
  fleet.run(100);
  fleet.events = [];
  const position = (fleet.position = 9);
  fleet.release(1, 'a', 'b');
  for (const tenantId of [1, 2])
    fleet.step(
      { type: 'hold', call: tenantId, tenantId, written: { tenantId, position }, waitMs: 9_000 },
      fleet.watches,
    );
  fleet.run(100);
  expect(fleet.events.splice(0)).toMatchObject([{ tenantId: 2 }, { call: 2, isLate: false }]);
  fleet.position = 1_000;
  fleet.serve(1, 'b');
  fleet.run(200);
  expect(fleet.events).toMatchObject([
    { type: 'notice' },
    { tenantId: 1, position: 1_000, results: [{ watch: 1 }, { watch: 2 }] },
    { call: 1, isLate: false },
  ]);
  expect(fleet.clusters.b.watchedAfter).toBe(1_000);
});

test('a watch resumes at its position, and paces its retries at a replica that still points back', () => {
  const fleet = new ScriptedFleet();
  fleet.position = 7;
  fleet.step({ type: 'watch', watch: 1, tenantId: 1, body: pack(1), after: 0 }, fleet.watches);
  fleet.run(100);
  fleet.position = 1_000;
  fleet.clusters.b.lags = true;
  fleet.move(1, 'a', 'b');
  fleet.run(1_000);
  expect(fleet.dialled.length).toBeLessThan(60);
  fleet.clusters.a.isDown = true;
  fleet.clusters.b.lags = false;
  fleet.run(500);
  expect([fleet.clusters.b.watchedAfter, seen(fleet, 'watch-failed')]).toEqual([7, []]);
});
