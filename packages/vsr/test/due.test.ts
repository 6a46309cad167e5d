import { expect, test } from 'vitest';
import type { StateMachine } from '../src/index.ts';
import { bodiesOf, byteMachine, type ByteState, bytesOf } from './byte-machine.ts';
import { alone, register, request } from './replica-alone.ts';

/** Wants `ring` once, `afterMs` after the first command, and as many `work` as there were commands of clients. */
function wanting(afterMs: number): StateMachine<ByteState> & { readonly timestamps: number[] } {
  const timestamps: number[] = [];
  const count = (state: ByteState, body: string): number => bodiesOf(state).filter((b) => b === body).length;
  return {
    ...byteMachine,
    timestamps,
    apply: (state, request) => {
      timestamps.push(request.timestamp);
      return { ...byteMachine.apply(state, request), dueChanged: true };
    },
    due: (state) => {
      const [first] = timestamps;
      if (first === undefined || count(state, 'ring') > 0) return null;
      return { atUs: first + afterMs * 1000, body: bytesOf('ring') };
    },
    unfinished: (state) => {
      const work = count(state, 'work');
      const asked = state.position - work - count(state, 'ring');
      return work < asked ? bytesOf('work') : null;
    },
  };
}

test('due work is logged once, not early, and without a client request', () => {
  const machine = wanting(3500);
  const node = alone(machine);
  const session = register(node, '1');
  node.send({ type: 'client-requests', requests: [request('1', session, 1)] });
  expect(bodiesOf(node.replica.state)).toEqual(['11', 'work']);
  const waits: (number | null)[] = [];
  while (!bodiesOf(node.replica.state).includes('ring')) {
    const inMs = node.dueInMs();
    waits.push(inMs);
    if (inMs === null || waits.length > 9) throw new Error('nothing is waited for');
    node.later(inMs);
    node.send({ type: 'timer', timer: 'due' });
  }
  // In steps, for the wall clock may be set.
  expect(waits.slice(0, 3)).toEqual([1000, 1000, 1000]);
  const [first = 0] = machine.timestamps;
  const rang = machine.timestamps.at(-1) ?? 0;
  expect(rang - first).toBeGreaterThanOrEqual(3_500_000);
  expect(rang - first).toBeLessThan(3_510_000);
  expect(node.dueInMs()).toBeNull();
  node.send({ type: 'timer', timer: 'due' });
  expect(bodiesOf(node.replica.state)).toEqual(['11', 'work', 'ring']);
});

test('unfinished work continues only while no client request is waiting', () => {
  const node = alone(wanting(60_000));
  const session = register(node, '1');
  const requests = Array.from({ length: 40 }, (_, i) => request('1', session, i + 1));
  node.send({ type: 'client-requests', requests });
  const bodies = bodiesOf(node.replica.state);
  expect(bodies).toHaveLength(80);
  expect(bodies.indexOf('work')).toBe(40);
});

test('a primary that stops puts nothing more into the log', () => {
  const node = alone(wanting(500));
  node.send({ type: 'client-requests', requests: [request('1', register(node, '1'), 1)] });
  node.later(1000);
  node.replica.shutdown.stopping = true;
  node.send({ type: 'timer', timer: 'due' });
  expect(bodiesOf(node.replica.state)).toEqual(['11', 'work']);
  node.replica.shutdown.stopping = false;
  node.send({ type: 'timer', timer: 'heartbeat' });
  expect(bodiesOf(node.replica.state)).toEqual(['11', 'work', 'ring']);
});
