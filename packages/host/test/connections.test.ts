import { clientId, requestNumber, sessionNumber } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { Connections } from '../src/clients/connections.ts';

const answerBytesMax = 1000;
const half = answerBytesMax / 2;

test('answers are admitted up to the bound, counting what waits in the socket, and again after a flush', () => {
  const connections = new Connections(answerBytesMax);
  connections.open(1);
  connections.identify(1, clientId('ab'.repeat(16)), 1);
  expect(connections.admitAnswer(1, half, 0)).toBe(true);
  expect(connections.admitAnswer(1, half, 1)).toBe(false);
  expect(connections.admitAnswer(1, half, 0)).toBe(true);
  expect(connections.admitAnswer(1, 1, 0)).toBe(false);
  connections.send(1, { type: 'error', code: 'stopping', message: '' });
  connections.flush(() => {});
  expect(connections.admitAnswer(1, 1, 0)).toBe(true);
});

test('an oversized answer is admitted if nothing is queued, and none on a closed connection', () => {
  const connections = new Connections(answerBytesMax);
  connections.open(1);
  expect(connections.admitAnswer(1, answerBytesMax + 1, 0)).toBe(true);
  connections.close(1);
  expect(connections.admitAnswer(1, 1, 0)).toBe(false);
});

test('an outcome is admitted once per flush, however often it is requested', () => {
  const connections = new Connections();
  connections.open(1);
  const admit = (session: number, number: number): boolean =>
    connections.admitOutcome(1, sessionNumber(session), requestNumber(number));
  expect([admit(7, 1), admit(7, 1), admit(7, 2), admit(8, 1)]).toEqual([true, false, true, true]);
  connections.send(1, { type: 'error', code: 'stopping', message: '' });
  connections.flush(() => {});
  expect(admit(8, 1)).toBe(true);
  connections.close(1);
  expect(admit(8, 2)).toBe(false);
});

test('a client that closes its second connection is answered on its first', () => {
  const connections = new Connections();
  const client = clientId('ab'.repeat(16));
  for (const id of [1, 2]) {
    connections.open(id);
    connections.identify(id, client, 1);
  }
  expect(connections.connectionOf(client)).toBe(2);
  connections.close(2);
  expect(connections.connectionOf(client)).toBe(1);
  connections.close(1);
  expect(connections.connectionOf(client)).toBeUndefined();
});

test('a client is answered on its newest open connection, in whatever order others close', () => {
  const connections = new Connections();
  const client = clientId('ab'.repeat(16));
  for (const id of [1, 2, 3]) {
    connections.open(id);
    connections.identify(id, client, 1);
  }
  connections.close(2);
  expect(connections.connectionOf(client)).toBe(3);
  connections.close(3);
  expect(connections.connectionOf(client)).toBe(1);
});

test('a connection that changes its client id keeps only the last, until it closes', () => {
  const connections = new Connections();
  connections.open(1);
  for (const name of ['ab', 'cd', 'cd']) connections.identify(1, clientId(name.repeat(16)), 1);
  expect([...connections.clients()]).toEqual([[clientId('cd'.repeat(16)), 1]]);
  connections.close(1);
  expect([...connections.clients()]).toEqual([]);
});
