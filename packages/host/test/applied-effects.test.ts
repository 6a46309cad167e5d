import type { ClientId, Op, Timestamp } from '@kimberlite/base';
import { createKernelStateMachine } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { runAppliedEffects } from '../src/clients/applied-effects.ts';

const sessions: Readonly<Record<string, number>> = { ada: 7, bob: 8 };
const notice = { session: 7, position: 3, notice: 'QuotaNearlyUsed', message: 'nearly full' } as const;
const effects: readonly unknown[] = [
  { type: 'SendMessage', ...notice },
  { type: 'BroadcastMessage', topic: 'changes/1', position: 3 },
];

function run(how: { readonly primary: boolean; readonly isOld: boolean }): unknown[] {
  const told: unknown[] = [];
  const applied = {
    type: 'apply-effects',
    op: 3 as Op,
    timestamp: 3 as Timestamp,
    replay: false,
    effects,
    ...how,
  } as const;
  runAppliedEffects(applied, {
    messages: createKernelStateMachine().messages,
    clients: () => [
      ['ada' as ClientId, 1],
      ['bob' as ClientId, 2],
      ['stranger' as ClientId, 3],
    ],
    mayReceive: () => true,
    sessionOf: (client) => sessions[client],
    tell: (connection, message) => told.push([connection, message]),
    news: (topics) => told.push([...topics]),
    shell: { execute: ({ op }) => told.push(`shell ${op}`) },
  });
  return told;
}

test('whoever is connected here is told, by a backup too: a message by its session, news by their topic', () => {
  const { position, message } = notice;
  const expected = [['changes/1'], [1, { type: 'notice', position, notice: 'QuotaNearlyUsed', message }], 'shell 3'];
  expect(run({ primary: true, isOld: false })).toEqual(expected);
  expect(run({ primary: false, isOld: false })).toEqual(expected);
});

test('nobody is told again of an op that is applied again after a boot', () => {
  expect(run({ primary: false, isOld: true })).toEqual(['shell 3']);
});

test('many notices do not look through all clients each', () => {
  const many = <T>(make: (i: number) => T): T[] => Array.from({ length: 500 }, (_, i) => make(i));
  let looked = 0;
  const told: unknown[] = [];
  const applied = { type: 'apply-effects', op: 3 as Op, timestamp: 3 as Timestamp, replay: false } as const;
  const notices = many((i) => ({ type: 'SendMessage', ...notice, session: i }));
  runAppliedEffects(
    { ...applied, primary: true, isOld: false, effects: notices },
    {
      messages: createKernelStateMachine().messages,
      clients: () => many((i) => [`${i}` as ClientId, i] as const),
      mayReceive: () => true,
      sessionOf: (client) => {
        looked += 1;
        return Number(client);
      },
      tell: (connection) => told.push(connection),
      news: () => {},
      shell: { execute: () => {} },
    },
  );
  expect(told).toEqual(many((i) => i));
  expect(looked).toBe(500);
});
