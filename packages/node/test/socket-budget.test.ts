import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { SocketBudget } from '../src/network/socket-budget.ts';
import { downloadsMax, idleAnonymousMax, loginBurstMax } from '../src/network/socket-limits.ts';
import { RecordingLogger } from './records.ts';

function start(socketsMax: number, handshakingMax?: number) {
  const budget = new SocketBudget('client', socketsMax, new RecordingLogger(), handshakingMax);
  return (state: 'new' | 'busy' | 'idle' | 'anonymous'): PassThrough => {
    const socket = new PassThrough();
    budget.add(socket);
    if (state === 'busy' || state === 'idle') budget.established(socket);
    if (state === 'idle' || state === 'anonymous') budget.idle(socket);
    return socket;
  };
}

const dropped = (sockets: readonly PassThrough[]): number[] => sockets.flatMap((each, i) => (each.destroyed ? i : []));

test('idle HTTP connections take no place from those that are logging in', () => {
  const open = start(100, 2);
  const states = ['idle', 'idle', 'anonymous', 'anonymous', 'new', 'new', 'new'] as const;
  expect(dropped(states.map(open))).toEqual([6]);
});

test('connections that have sent nothing take no place from those that are logging in', () => {
  const open = start(100, 2);
  const silent = Array.from({ length: 5 }, () => Object.assign(open('new'), { bytesRead: 0 }));
  expect(dropped([...silent, open('new'), open('new'), open('new')])).toEqual([7]);
});

test.each([0, 300])('a burst of connections that have sent %i bytes may wait, up to a limit', (bytesRead) => {
  const open = start(10_000, 2);
  const burst = Array.from({ length: loginBurstMax + 3 }, () => Object.assign(open('new'), { bytesRead }));
  expect(dropped(burst)).toEqual([0]);
});

test('a full port displaces anonymous connections, then idle ones, then handshakes, and never busy ones', () => {
  const open = start(4);
  const sockets = (['busy', 'new', 'idle', 'anonymous'] as const).map(open);
  const afterNewcomer = () => open('busy') && dropped(sockets);
  expect([afterNewcomer(), afterNewcomer(), afterNewcomer()]).toEqual([[3], [2, 3], [1, 2, 3]]);
  expect(open('new').destroyed).toBe(true);
});

test.each([
  ['descriptors', 4],
  ['downloads', 10_000],
])('at the limit of %s, the longest stalled download gives way', (_, socketsMax) => {
  const budget = new SocketBudget('client', socketsMax, new RecordingLogger());
  const advancing = new PassThrough();
  const sockets = [advancing, ...Array.from({ length: Math.min(socketsMax, downloadsMax) }, () => new PassThrough())];
  for (const socket of sockets) {
    budget.add(socket);
    budget.downloading(socket);
    budget.downloading(advancing);
  }
  expect(dropped(sockets)).toEqual([1]);
});

test('idle connections without a login displace only each other', () => {
  const open = start(10_000);
  const sockets = [open('idle'), ...Array.from({ length: idleAnonymousMax + 1 }, () => open('anonymous'))];
  expect(dropped(sockets)).toEqual([1]);
});
