import { type ClientId, requestNumber, sessionNumber } from '@kimberlite/base';
import { expect, test } from 'vitest';
import type { Effect } from '../src/index.ts';
import { bytesOf, textOf } from './byte-machine.ts';
import { request } from './replica-alone.ts';
import { chain, prepareOf, replicaOfThree, startView } from './replica-of-three.ts';

/** Op 1 registers a session. Ops 2 to 5 take positions 1 to 4. */
const prepares = chain(
  0,
  5,
  undefined,
  new Map([0, 1, 2, 3, 4].map((number) => [number + 1, [request('c', Math.min(number, 1), number)]])),
);

/** A backup that has applied position 1. */
function backup() {
  const node = replicaOfThree({ self: 1 });
  node.start();
  node.hear(startView(0, [], 0));
  node.flushed();
  /** Delivers the next prepare, which commits the op before it. */
  const advance = (): Effect[] => {
    const prepare = prepares[node.replica.head];
    if (prepare === undefined) throw new Error('no prepare is left');
    return [...node.hear(prepareOf(0, prepare, node.replica.head)), ...node.written(prepare)];
  };
  for (let op = 1; op <= 3; op++) advance();
  expect(node.replica.state.position).toBe(1);
  const ask = (position: number): Effect[] => {
    const query = {
      client: 'd'.repeat(32) as ClientId,
      session: sessionNumber(0),
      query: position,
      after: requestNumber(0),
      level: { type: 'at-least', position },
      body: bytesOf(''),
    } as const;
    return node.send({ type: 'client-queries', queries: [query] });
  };
  return { node, advance, ask };
}

/** An answer names the position of its state and the last command. */
const replies = (effects: readonly Effect[]): readonly string[] =>
  effects.flatMap((effect) => {
    if (effect.type !== 'notify-client') return [];
    const { reply } = effect;
    return reply.type === 'answer' ? textOf(reply.body) : reply.type === 'query-refused' ? reply.refusal.reason : [];
  });

test('a backup answers an at-least read at once if it has applied the position', () => {
  const { ask } = backup();
  expect(replies(ask(0))).toEqual(['1 c1']);
  expect(replies(ask(1))).toEqual(['1 c1']);
});

test('an at-least read of a later position is answered once, when exactly that position is applied', () => {
  const { advance, ask } = backup();
  expect(replies([...ask(2), ...ask(3)])).toEqual([]);
  expect(replies(advance())).toEqual(['2 c2']);
  expect(replies(advance())).toEqual(['3 c3']);
});

test('an at-least read whose position is not applied in time is refused, and is not answered later', () => {
  const { node, advance, ask } = backup();
  ask(2);
  const expire = (): Effect[] => node.send({ type: 'timer', timer: 'read-round' });
  node.later(node.replica.timing.queryTimeoutMs - 1);
  expect(replies(expire())).toEqual([]);
  node.later(1);
  expect(replies(expire())).toEqual(['unavailable']);
  expect(replies(advance())).toEqual([]);
});
