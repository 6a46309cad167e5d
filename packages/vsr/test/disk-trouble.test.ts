import {
  type ClientId,
  op as toOp,
  type Prepare,
  replicaId,
  requestNumber,
  sessionNumber,
  sha256Hasher,
  view as toView,
} from '@kimberlite/base';
import { expect, test } from 'vitest';
import type { ClientRequest, Effect, Message, StateMachine } from '../src/index.ts';
import { defaultTiming } from '../src/protocol/timing.ts';
import { byteMachine, type ByteState, bytesOf } from './byte-machine.ts';
import { doViewChange, ofType, replicaOfThree } from './replica-of-three.ts';

// A full or very slow disk, modelled as a write that does not finish, and peers that do not report their clocks.

const registration: ClientRequest = {
  client: 'a'.repeat(32) as ClientId,
  session: sessionNumber(0),
  number: requestNumber(0),
  floor: requestNumber(0),
  checksum: sha256Hasher(new Uint8Array(0)),
  body: new Uint8Array(0),
};

/** The primary of view 1, serving, with one op prepared that its disk has not taken. */
function primaryWithWrite(stateMachine = byteMachine) {
  const node = replicaOfThree({ self: 1, durable: { view: 0 }, stateMachine });
  node.start();
  node.hear({ type: 'start-view-change', from: replicaId(2), view: toView(1) });
  node.flushed();
  node.hear(doViewChange(2, 1, 0, [], 0));
  node.flushed();
  expect(node.replica.status).toBe('normal');
  agreeOnTime(node);
  const effects = node.send({ type: 'client-requests', requests: [registration] });
  const written = effects.find((effect) => effect.type === 'write-to-log');
  if (written?.type !== 'write-to-log') throw new Error(`nothing was prepared: ${JSON.stringify(effects)}`);
  return { node, prepare: written.prepare };
}

/** Peers whose clocks are the same. */
function agreeOnTime(node: ReturnType<typeof replicaOfThree>): void {
  const pings = ofType(node.send({ type: 'timer', timer: 'ping' }), 'ping');
  for (const ping of pings) {
    for (const from of [0, 2]) {
      node.hear({
        type: 'pong',
        from: replicaId(from),
        sentAtUs: ping.sentAtUs,
        realtimeUs: node.replica.clock.realtime,
      });
    }
  }
}

const prepareOk = (from: number, { header }: Prepare): Message => ({
  type: 'prepare-ok',
  from: replicaId(from),
  view: toView(1),
  op: toOp(header.op),
  id: header.id,
  round: 0,
  checkpoint: toOp(0),
  report: null,
});

const heartbeat = (node: ReturnType<typeof replicaOfThree>): readonly Effect[] =>
  node.send({ type: 'timer', timer: 'heartbeat' });
const refusals = (effects: readonly Effect[]): readonly string[] =>
  effects.flatMap((effect) =>
    effect.type === 'notify-client' && effect.reply.type === 'refused' ? [effect.reply.refusal.reason] : [],
  );

test('requests are refused while the disk is full, and accepted again once it has space', () => {
  const { node } = primaryWithWrite();
  node.send({ type: 'disk-full', full: true });
  const other = { ...registration, client: 'b'.repeat(32) as ClientId };
  const refused = node.send({ type: 'client-requests', requests: [other] });
  expect(refusals(refused)).toEqual(['disk-full']);
  expect(refused.some((effect) => effect.type === 'write-to-log')).toBe(false);
  node.send({ type: 'disk-full', full: false });
  const taken = node.send({ type: 'client-requests', requests: [other] });
  expect(refusals(taken)).toEqual([]);
  expect(taken.some((effect) => effect.type === 'write-to-log')).toBe(true);
});

test('a primary whose disk lags behind the commits of its backups hands over, but not if no backup is ahead', () => {
  const { node, prepare } = primaryWithWrite();
  const votesAfter = (ms: number): number => {
    node.later(ms);
    return ofType(heartbeat(node), 'start-view-change').length;
  };
  // Nothing is committed: all disks may be full alike.
  expect([votesAfter(40), votesAfter(defaultTiming.diskLagMs + 40)]).toEqual([0, 0]);
  node.hear(prepareOk(0, prepare));
  node.hear(prepareOk(2, prepare));
  expect(node.replica.commit).toBe(1);
  expect([votesAfter(40), votesAfter(defaultTiming.diskLagMs - 100), votesAfter(200)]).toEqual([0, 0, 1]);
});

test('a disk that catches up in time costs the primary nothing', () => {
  const { node, prepare } = primaryWithWrite();
  node.hear(prepareOk(0, prepare));
  node.hear(prepareOk(2, prepare));
  heartbeat(node);
  node.later(defaultTiming.diskLagMs - 100);
  heartbeat(node);
  node.written(prepare);
  node.later(200);
  expect(ofType(heartbeat(node), 'start-view-change')).toEqual([]);
  node.later(defaultTiming.diskLagMs + 200);
  expect(ofType(heartbeat(node), 'start-view-change')).toEqual([]);
});

type Node = ReturnType<typeof replicaOfThree>;
type Due = ReturnType<NonNullable<StateMachine<ByteState>['due']>>;

/** The work that a primary must defer while it cannot determine the time. */
const wishes: Readonly<Record<string, (node: Node) => void>> = {
  'a write': (node) => {
    const client = 'd'.repeat(32) as ClientId;
    const effects = node.send({ type: 'client-requests', requests: [{ ...registration, client }] });
    expect(refusals(effects)).toEqual([node.replica.detector.silent ? 'unavailable' : 'clock-unsynchronized']);
  },
  'what is due': (node) => void node.send({ type: 'timer', timer: 'due' }),
  'a new member': (node) => {
    const change = { type: 'add', replica: replicaId(3), address: '' } as const;
    node.send({ type: 'change-members', change, ticket: 1, dryRun: false });
  },
  'the replacement of a member': (node) => void node.send({ type: 'replace-member', replica: replicaId(2), ticket: 1 }),
};

/** Sends the primary of view 1 work repeatedly for a second, while a peer does or does not answer heartbeats. */
function givesUp(wish: (node: Node) => void, isHeard: boolean): boolean {
  let due: Due = null;
  const { node, prepare } = primaryWithWrite({ ...byteMachine, due: () => due });
  node.written(prepare);
  node.hear(prepareOk(0, prepare));
  node.later(defaultTiming.clockSampleLifeMs + 1);
  due = { atUs: 0, body: bytesOf('due') };
  for (let i = 0; i < 25; i++) {
    node.later(defaultTiming.heartbeatMs);
    wish(node);
    const heartbeats = ofType(heartbeat(node), 'heartbeat');
    for (const { number, round, commit } of isHeard ? heartbeats : []) {
      const said = { number, round, commit, applied: commit, checkpoint: null, report: null, newest: 1 };
      node.hear({ type: 'heartbeat-ok', from: replicaId(0), view: toView(1), ...said });
    }
    node.send({ type: 'timer', timer: 'abdicate' });
  }
  return node.replica.detector.silent;
}

test.each(Object.entries(wishes))('a primary that defers %s abdicates only if no backup answers it', (_, wish) => {
  expect([givesUp(wish, false), givesUp(wish, true)]).toEqual([true, false]);
});
