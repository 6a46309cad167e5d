import { replicaId, view as toView } from '@kimberlite/base';
import { expect, it } from 'vitest';
import { Bench } from './scripted-server.ts';

// No time passes in these tests: a client reaches a new primary without waiting for a timer.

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

it.each([1, 2])('probes the successor of primary %i first', (view) => {
  const bench = new Bench();
  bench.open();
  announce(bench, 'ws://0', view);
  bench.welcome(`ws://${view}`, view);
  bench.cut(`ws://${view}`);
  expect(bench.dials.at(-1)).toBe(`ws://${(view + 1) % 3}`);
});
