import { type ClientId, op as toOp, replicaId, requestNumber, sessionNumber, view as toView } from '@kimberlite/base';
import { expect, test } from 'vitest';
import type { ClientQuery, ClientRequest, Effect, StateMachine } from '../src/index.ts';
import { byteMachine, type ByteState, bytesOf, textOf } from './byte-machine.ts';
import { request } from './replica-alone.ts';
import { doViewChange, ofType, replicaOfThree } from './replica-of-three.ts';

/** Reading a state that others were made of costs as much as they have changed, unless those are of a branch. */
function costlyPast(): { readonly machine: StateMachine<ByteState>; readonly costly: string[] } {
  const left = new Set<ByteState>();
  const costly: string[] = [];
  const machine: StateMachine<ByteState> = {
    ...byteMachine,
    apply: (state, applied) => {
      left.add(state);
      return byteMachine.apply(state, applied);
    },
    branch: (state) => ({ ...state }),
    query: (state, body) => {
      if (left.has(state)) costly.push(textOf(body));
      return byteMachine.query(state, body);
    },
  };
  return { machine, costly };
}

/** The primary of view 1, whose peers take every op at once. */
function primary(stateMachine: StateMachine<ByteState>) {
  const node = replicaOfThree({ self: 1, durable: { view: 0 }, stateMachine });
  node.start();
  node.hear({ type: 'start-view-change', from: replicaId(2), view: toView(1) });
  node.flushed();
  node.hear(doViewChange(2, 1, 0, [], 0));
  node.flushed();
  const [ping] = ofType(node.send({ type: 'timer', timer: 'ping' }), 'ping');
  if (ping === undefined) throw new Error('a ping');
  const { sentAtUs } = ping;
  for (const from of [0, 2]) {
    node.hear({ type: 'pong', from: replicaId(from), sentAtUs, realtimeUs: node.replica.clock.realtime });
  }
  const ok = (op: number, round: number): Effect[] => {
    const id = node.replica.wal.entries.get(op)?.id;
    if (id === undefined) throw new Error(`op ${op} was prepared`);
    const said = { view: toView(1), op: toOp(op), id, round, checkpoint: toOp(0), report: null };
    return node.hear({ type: 'prepare-ok', from: replicaId(0), ...said });
  };
  const write = (each: ClientRequest): Effect[] => {
    const effects = node.send({ type: 'client-requests', requests: [each] });
    for (const effect of effects) if (effect.type === 'write-to-log') node.written(effect.prepare);
    return ok(node.replica.head, 0);
  };
  return { node, ok, write };
}

const ask = (text: string, after: number): ClientQuery => ({
  client: 'c'.repeat(32) as ClientId,
  session: sessionNumber(1),
  query: 1 + after,
  after: requestNumber(after),
  level: { type: 'linearizable' },
  body: bytesOf(text),
});

const answers = (effects: readonly Effect[]): readonly string[] =>
  effects.flatMap((effect) =>
    effect.type === 'notify-client' && effect.reply.type === 'answer' ? [textOf(effect.reply.body)] : [],
  );

test('a query keeps the state that it is answered from while later writes are applied', () => {
  const { machine, costly } = costlyPast();
  const { node, ok, write } = primary(machine);
  write(request('c', 0, 0));
  write(request('c', 1, 1));
  node.send({ type: 'client-queries', queries: [ask('at once', 0), ask('behind a request', 2)] });
  for (const number of [2, 3, 4]) write(request('c', 1, number));
  expect(answers(ok(node.replica.head, node.replica.reading.startedRound))).toEqual(['1 c1', '2 c2']);
  expect(costly).toEqual([]);
});

test('the latest time that a query may read is before any uncommitted op', () => {
  const latest: number[] = [];
  const { node, ok, write } = primary({
    ...byteMachine,
    query: (state, body, present) => {
      latest.push(present?.latestUs() ?? 0);
      return byteMachine.query(state, body, present);
    },
  });
  write(request('c', 0, 0));
  const { commit } = node.replica;
  node.send({ type: 'client-requests', requests: [request('c', 1, 1)] });
  const onItsWay = node.replica.wal.entries.get(node.replica.head)?.header?.timestamp ?? 0;
  node.later(5);
  node.send({ type: 'client-queries', queries: [ask('what was', 0)] });
  ok(commit, node.replica.reading.startedRound);
  expect([node.replica.applied, node.replica.head]).toEqual([commit, commit + 1]);
  // A query for that time or a later one must always see the op.
  expect(latest).toEqual([onItsWay - 1]);
});
