import { replicaId, view as toView } from '@kimberlite/base';
import { expect, it } from 'vitest';
import { Bench } from './scripted-server.ts';

// A client reaches a new primary without waiting for a timer.

const announce = (bench: Bench, endpoint: string, view: number): void =>
  bench.deliver(bench.link(endpoint), [{ type: 'view', view: toView(view), primary: replicaId(view % 3) }]);

/** A session whose write the primary, replica 0, has refused because it is handing over. */
function refused(): Bench {
  const bench = new Bench();
  bench.open();
  bench.dials = [];
  bench.command('a');
  bench.flush();
  bench.refuse(bench.take(), 'view-change');
  return bench;
}

it('drops its probe of a backup as soon as another replica becomes the primary', () => {
  const bench = refused();
  bench.welcome('ws://1');
  announce(bench, 'ws://0', 2);
  bench.welcome('ws://2', 2);
  expect(bench.take().connection).toBe(bench.link('ws://2'));
  expect(bench.dials).toEqual(['ws://1', 'ws://2']);
});

it('dials a new primary although an earlier dial to it has just failed', () => {
  const bench = refused();
  bench.cut('ws://1');
  bench.welcome('ws://2');
  announce(bench, 'ws://0', 1);
  expect(bench.dials).toEqual(['ws://1', 'ws://2', 'ws://1']);
});

it('does not skip the redial delay twice for the same view', () => {
  const bench = refused();
  bench.welcome('ws://1');
  announce(bench, 'ws://0', 2);
  bench.cut('ws://2');
  bench.welcome('ws://1', 2);
  for (const endpoint of ['ws://0', 'ws://1']) announce(bench, endpoint, 2);
  expect(bench.dials).toEqual(['ws://1', 'ws://2', 'ws://1']);
});

/** A session whose primary, replica 0, has named replica 2 as its successor. */
function notified(): Bench {
  const bench = new Bench();
  bench.open();
  bench.dials = [];
  bench.deliver(bench.link('ws://0'), [
    { type: 'view', view: toView(0), primary: replicaId(0), successor: replicaId(2) },
  ]);
  return bench;
}

it('connects to an announced successor while it writes to the primary, and needs no dial after the handover', () => {
  const bench = notified();
  expect(bench.asked).toEqual([]);
  bench.welcome('ws://2');
  expect(bench.asked).toEqual([bench.link('ws://0')]);
  bench.tick(500);
  bench.command('a');
  bench.flush();
  const request = bench.take();
  expect(request.connection).toBe(bench.link('ws://0'));
  bench.refuse(request, 'view-change');
  announce(bench, 'ws://2', 2);
  expect(bench.take().connection).toBe(bench.link('ws://2'));
  expect(bench.dials).toEqual(['ws://2']);
});

it('leaves an announced successor if no handover follows, or another replica takes over', () => {
  const [waiting, passed] = [notified(), notified()];
  for (const bench of [waiting, passed]) bench.welcome('ws://2');
  waiting.tick(1_100);
  expect([waiting.isLinked('ws://0'), waiting.isLinked('ws://2')]).toEqual([true, false]);
  announce(passed, 'ws://0', 1);
  passed.welcome('ws://1', 1);
  expect([passed.isLinked('ws://1'), passed.isLinked('ws://2')]).toEqual([true, false]);
});

it.each([1, 2])('probes the successor of primary %i first', (view) => {
  const bench = new Bench();
  bench.open();
  announce(bench, 'ws://0', view);
  bench.welcome(`ws://${view}`, view);
  bench.cut(`ws://${view}`);
  expect(bench.dials.at(-1)).toBe(`ws://${(view + 1) % 3}`);
});
