import { replicaId } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { latestUs } from '../src/clock/agreement.ts';
import { clockProblem, type Event, step } from '../src/index.ts';
import { logTimeUs } from '../src/clock/log-time.ts';
import { byteMachine, bytesOf } from './byte-machine.ts';
import { alone, register, request } from './replica-alone.ts';
import { messages, replicaOfThree, startUs } from './replica-of-three.ts';

const secondUs = 1_000_000;
const hourUs = 3600 * secondUs;
const decadeUs = 87_600 * hourUs;

/** A single node that booted with its clock shifted. `write` returns the op's timestamp in seconds. */
function booted(shiftUs: number, machine = byteMachine) {
  const clock = { shiftUs };
  const node = alone(machine, clock);
  const session = register(node, '1');
  let number = 0;
  const write = (): number => {
    number += 1;
    node.send({ type: 'client-requests', requests: [request('1', session, number)] });
    return node.replica.execution.appliedTimestamp / secondUs;
  };
  const idle = (ms: number): void => {
    node.later(ms);
    node.send({ type: 'timer', timer: 'heartbeat' });
  };
  return { ...node, clock, write, idle };
}

test.each([hourUs, decadeUs])('log time keeps its pace after the clock is set back by %i µs', (shiftUs) => {
  const node = booted(shiftUs);
  const first = node.write();
  node.clock.shiftUs = 0;
  node.idle(3000);
  expect(latestUs(node.replica) / secondUs - first).toBeCloseTo(3, 1);
  expect(node.write() - first).toBeCloseTo(3, 1);
  expect(clockProblem(node.replica)?.type).toBe('log-time-ahead');
});

test('a lead of an hour is gone after 1,000 hours', () => {
  const node = booted(hourUs);
  node.clock.shiftUs = 0;
  for (let hour = 0; hour <= 1001; hour++) node.idle(3_600_000);
  expect(node.write()).toBeCloseTo(node.wallUs() / secondUs, 1);
  expect(clockProblem(node.replica)).toBeNull();
});

test('an idle primary records log time only while it is ahead', () => {
  const node = booted(hourUs);
  const opsInAMinute = (): number => {
    const before = node.replica.head;
    for (let second = 0; second < 60; second++) node.idle(1000);
    return node.replica.head - before;
  };
  opsInAMinute();
  expect(opsInAMinute()).toBe(0);
  node.clock.shiftUs = 0;
  expect(opsInAMinute()).toBeGreaterThanOrEqual(10);
  expect(opsInAMinute()).toBeLessThanOrEqual(12);
});

test.each([hourUs, decadeUs, -hourUs])('a jump of %i µs that is undone leaves no trace', (shiftUs) => {
  const node = booted(0);
  const first = node.write();
  node.clock.shiftUs = shiftUs;
  node.idle(3000);
  expect(node.write() - first).toBeCloseTo(3, 1);
  expect(clockProblem(node.replica)?.type).toBe(shiftUs > 0 ? 'clock-jump' : 'log-time-ahead');
  node.clock.shiftUs = 0;
  expect(node.write()).toBeCloseTo(node.wallUs() / secondUs, 1);
  expect(clockProblem(node.replica)).toBeNull();
});

test('a step of 30 seconds is followed only once nothing is waiting to expire', () => {
  let hasLease = true;
  const due = () => (hasLease ? { atUs: startUs + hourUs, body: bytesOf('ring') } : null);
  const node = booted(0, { ...byteMachine, due });
  const first = node.write();
  node.clock.shiftUs = 30 * secondUs;
  expect(node.write() - first).toBeCloseTo(0, 1);
  hasLease = false;
  expect(node.write() - first).toBeCloseTo(30, 1);
});

test('a newer timestamp lowers the estimate, so a lease from a restarted primary gets its full time', () => {
  const { replica, start, later, send } = replicaOfThree({ self: 1 });
  replica.clock.timestamp = startUs + hourUs;
  start();
  later(20_000);
  send({ type: 'timer', timer: 'ping' });
  replica.clock.timestamp += 1;
  send({ type: 'timer', timer: 'ping' });
  expect(logTimeUs(replica)).toBe(replica.clock.timestamp);
});

test('a replica ignores a jump, also in its pongs, until no majority shares its old time', () => {
  const { replica, start } = replicaOfThree({ self: 0 });
  start();
  const { now } = replica;
  const { realtime } = replica.clock;
  const jumped = (event: Event) => step(replica, event, { monotonicUs: now, realtimeUs: realtime + hourUs });
  const pong = (from: number, realtimeUs: number) =>
    jumped({ type: 'message', message: { type: 'pong', from: replicaId(from), sentAtUs: now, realtimeUs } });
  const ping = { type: 'ping', from: replicaId(1), sentAtUs: 1, reports: [], checkpoint: null } as const;
  const reported = () => messages(jumped({ type: 'message', message: ping }));
  expect(reported()).toMatchObject([{ realtimeUs: realtime }]);
  pong(1, realtime);
  pong(2, realtime + hourUs);
  expect(reported()).toMatchObject([{ realtimeUs: realtime }]);
  pong(1, realtime + hourUs);
  expect(reported()).toMatchObject([{ realtimeUs: realtime + hourUs }]);
});
