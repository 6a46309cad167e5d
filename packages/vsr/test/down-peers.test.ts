import { op as toOp, replicaId, view as toView } from '@kimberlite/base';
import { expect, test } from 'vitest';
import type { Effect } from '../src/index.ts';
import { ofType, replicaOfThree, type Start, startView, vote } from './replica-of-three.ts';

const votesIn = (effects: readonly Effect[]): readonly number[] =>
  ofType(effects, 'start-view-change').map(({ view }) => view);

/** Replica 0, a backup in view 1. */
function backup(versionInForce = 2, start: Partial<Start> = {}) {
  const node = replicaOfThree({ self: 0, durable: { view: 1 }, ...start });
  node.start();
  node.replica.versions.inForce = versionInForce;
  const down = (peer: number) => votesIn(node.send({ type: 'peer-down', replica: replicaId(peer) }));
  return { down, ...node };
}

test('a report about the primary casts one vote, and does not change the view', () => {
  const node = backup();
  expect([node.down(1), node.down(1), node.down(2)]).toEqual([[1], [], []]);
  expect([node.replica.status, node.replica.view]).toEqual(['normal', 1]);
});

test('a report about a backup or the replica itself casts none', () => {
  const node = backup();
  expect([node.down(2), node.down(0)]).toEqual([[], []]);
  node.hear(vote(1, 3));
  expect(votesIn(node.flushed())).toEqual([]);
});

test('reports are ignored under protocol version 1', () => {
  expect(backup(1).down(1)).toEqual([]);
});

test('a replica that is unsure of its head does not vote', () => {
  const node = backup(2, { headCertain: false });
  expect([node.replica.status, node.down(1)]).toEqual(['recovering-head', []]);
});

test('a heartbeat withdraws the vote, so that one more vote is no quorum', () => {
  const node = backup();
  node.down(1);
  const rest = { commit: toOp(0), round: 0, report: null, stable: null, trimmed: toOp(0) };
  node.hear({ type: 'heartbeat', from: replicaId(1), view: toView(1), number: 1, ...rest });
  node.hear(vote(2, 1));
  expect(node.replica.view).toBe(1);
});

test('it votes against a next primary that is down, but only once that view is durable', () => {
  const node = backup();
  node.hear(vote(1, 1));
  expect([node.replica.view, node.down(2)]).toEqual([2, []]);
  expect(votesIn(node.flushed())).toEqual([2]);
});

test('any message from a peer cancels the report about it', () => {
  const node = backup();
  node.down(2);
  node.hear({ type: 'pong', from: replicaId(2), sentAtUs: 0, realtimeUs: 0 });
  node.hear(vote(1, 1));
  expect([node.replica.view, votesIn(node.flushed())]).toEqual([2, []]);
});

test('it votes against a primary that ended while its start_view was being installed', () => {
  const node = backup();
  node.hear(startView(2, [], 0));
  node.down(2);
  expect([votesIn(node.flushed()), node.replica.status]).toEqual([[2], 'normal']);
});
