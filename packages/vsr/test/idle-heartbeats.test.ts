import {
  clientId,
  op as toOp,
  type Prepare,
  replicaId,
  requestNumber,
  sessionNumber,
  view as toView,
} from '@kimberlite/base';
import { expect, test } from 'vitest';
import type { ClientQuery, Effect, Message } from '../src/index.ts';
import { chain, doViewChange, ofType, prepareOf, replicaOfThree, slot, startView } from './replica-of-three.ts';

const [view, op] = [toView(1), toOp(1)];
const prepares = chain(0, 1);

const delayOf = (effects: readonly Effect[], timer: string): number =>
  effects.flatMap((effect) => (effect.type === 'set-timer' && effect.timer === timer ? [effect.delayMs] : []))[0] ?? 0;

/** Replica 1 as the primary of view 1, long after its only op. */
function idlePrimary(versionInForce: number) {
  const node = replicaOfThree({ self: 1, slots: prepares.map((prepare) => slot(prepare, 'durable')) });
  node.start();
  for (let i = 0; i < 2; i++) {
    node.hear(doViewChange(0, 1, 0, prepares, 1));
    node.flushed();
  }
  for (const prepare of prepares) node.send({ type: 'prepare-read', op, id: prepare.header.id, prepare });
  expect([node.replica.status, node.replica.applied]).toEqual(['normal', 1]);
  node.replica.versions.inForce = versionInForce;
  /** Sends heartbeats, which backups answer with these applied ops. Returns each one's kind and the pause after it. */
  const beat = (count: number, appliedBy: Readonly<Record<number, number>> = { 0: 1, 2: 1 }): string =>
    Array.from({ length: count }, () => {
      const effects = node.send({ type: 'timer', timer: 'heartbeat' });
      const [{ number, isQuiet } = { number: 0 }] = ofType(effects, 'heartbeat');
      for (const [from, applied] of isQuiet ? [] : Object.entries(appliedBy)) {
        const rest = { round: 0, commit: op, applied: toOp(applied), checkpoint: null, report: null, newest: 1 };
        node.hear({ type: 'heartbeat-ok', from: replicaId(Number(from)), view, number, ...rest });
      }
      node.later(delayOf(effects, 'heartbeat'));
      return `${isQuiet ? 'quiet' : 'ask'} ${delayOf(effects, 'heartbeat')}`;
    }).join(', ');
  return { node, beat };
}

test('an idle primary sends fewer heartbeats and asks for every fourth answer', () => {
  expect(idlePrimary(2).beat(6)).toBe('ask 60, quiet 60, quiet 60, quiet 60, ask 60, quiet 60');
});

test('the idle interval follows a shorter configured heartbeat', () => {
  const { node, beat } = idlePrimary(2);
  Object.assign(node.replica.timing, { heartbeatMs: 10, heartbeatTimeoutFloorMs: 50 });
  expect(beat(2)).toBe('ask 15, quiet 15');
});

test('under protocol version 1 it keeps the usual heartbeats', () => {
  expect(idlePrimary(1).beat(2)).toBe('ask 40, ask 40');
});

test('it asks for every answer while a backup is silent or lags', () => {
  expect(idlePrimary(2).beat(3, { 0: 1 })).toBe('ask 60, ask 60, ask 60');
  expect(idlePrimary(2).beat(3, { 0: 1, 2: 0 })).toBe('ask 60, ask 60, ask 60');
});

test('a read round and a recent op bring back the usual heartbeats', () => {
  const reading = idlePrimary(2);
  reading.beat(1);
  const from = { client: clientId('cd'.repeat(16)), session: sessionNumber(0), after: requestNumber(0) };
  const query: ClientQuery = { ...from, query: 1, level: { type: 'linearizable' }, body: new Uint8Array(1) };
  const effects = reading.node.send({ type: 'client-queries', queries: [query] });
  expect(ofType(effects, 'heartbeat').map(({ round, isQuiet }) => [round, isQuiet])).toEqual([[1, undefined]]);
  expect(reading.beat(2)).toBe('ask 40, ask 40');

  const writing = idlePrimary(2);
  writing.node.replica.execution.appliedTimestamp = writing.node.replica.clock.realtime;
  expect(writing.beat(2)).toBe('ask 40, ask 40');
});

test('a backup does not answer quiet heartbeats, commits by them, and keeps its shortest timeout', () => {
  const node = replicaOfThree({ self: 2 });
  const [prepare] = chain(1, 1) as [Prepare];
  node.start();
  node.hear(startView(1, [], 0));
  node.flushed();
  node.hear(prepareOf(1, prepare, 0));
  for (let number = 1; number <= 20; number++) {
    const rest = { commit: op, round: 0, report: null, stable: null, trimmed: toOp(0) };
    const heartbeat: Message = { type: 'heartbeat', from: replicaId(1), view, number, isQuiet: true, ...rest };
    const effects = node.hear(heartbeat);
    expect(ofType(effects, 'heartbeat-ok')).toEqual([]);
    expect(delayOf(effects, 'heartbeat-timeout')).toBeGreaterThanOrEqual(200);
    expect(delayOf(effects, 'heartbeat-timeout')).toBeLessThanOrEqual(250);
    node.later(60);
  }
  expect(node.replica.applied).toBe(1);
});
