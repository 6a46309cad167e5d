import { createKernelStateMachine } from '@kimberlite/adapter';
import type { ClientId, Op, Timestamp } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { runAppliedEffects } from '../src/clients/applied-effects.ts';

const sessions: Readonly<Record<string, number>> = { ada: 7, bob: 8 };
const notice = { session: 7, position: 3, notice: 'QuotaNearlyUsed', message: 'nearly full' } as const;
const effects: readonly unknown[] = [
  { type: 'SendMessage', ...notice },
  { type: 'BroadcastMessage', topic: 'changes/1', position: 3 },
];

function run(how: { readonly primary: boolean; readonly isOld: boolean }): unknown[] {
  const sent: unknown[] = [];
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
      ['no-session' as ClientId, 3],
    ],
    mayReceive: () => true,
    sessionOf: (client) => sessions[client],
    send: (connection, message) => sent.push([connection, message]),
    topicsChanged: (topics) => sent.push([...topics]),
    shell: { execute: ({ op }) => sent.push(`shell ${op}`) },
  });
  return sent;
}

test('the primary and backups send notices by session and report changes by topic', () => {
  const { position, message } = notice;
  const expected = [['changes/1'], [1, { type: 'notice', position, notice: 'QuotaNearlyUsed', message }], 'shell 3'];
  expect(run({ primary: true, isOld: false })).toEqual(expected);
  expect(run({ primary: false, isOld: false })).toEqual(expected);
});

test('an op that is reapplied after a boot notifies no client', () => {
  expect(run({ primary: false, isOld: true })).toEqual(['shell 3']);
});

test('500 notices look up each client only once', () => {
  const many = <T>(make: (i: number) => T): T[] => Array.from({ length: 500 }, (_, i) => make(i));
  let lookups = 0;
  const sent: unknown[] = [];
  const applied = { type: 'apply-effects', op: 3 as Op, timestamp: 3 as Timestamp, replay: false } as const;
  const notices = many((i) => ({ type: 'SendMessage', ...notice, session: i }));
  runAppliedEffects(
    { ...applied, primary: true, isOld: false, effects: notices },
    {
      messages: createKernelStateMachine().messages,
      clients: () => many((i) => [`${i}` as ClientId, i] as const),
      mayReceive: () => true,
      sessionOf: (client) => {
        lookups += 1;
        return Number(client);
      },
      send: (connection) => sent.push(connection),
      topicsChanged: () => {},
      shell: { execute: () => {} },
    },
  );
  expect(sent).toEqual(many((i) => i));
  expect(lookups).toBe(500);
});
