import { expect, test } from 'vitest';
import type { NodeStatus } from '../src/node-status.ts';
import { awaitSettled } from '../src/running-cluster.ts';

/** Three busy replicas that are never asked at the same op, nor within the same 64 ops. */
function busyCluster(hashOf: (replica: number, op: number) => string) {
  let head = 1000;
  const row = (replica: number): NodeStatus => {
    const op = head - replica * 70;
    const regular = op - (op % 64);
    const recentHashes: NodeStatus['recentHashes'] = [regular, 512].map((at) => ({
      op: at,
      hash: hashOf(replica, at),
    }));
    const state = { stateHashOp: op, stateHash: hashOf(replica, op), recentHashes };
    return { replica, status: 'normal', op: op + 1, commit: op, ...state } as NodeStatus;
  };
  const statuses = async () => {
    head += 33;
    return [0, 1, 2].map(row);
  };
  return { statuses };
}

test('states are compared while other clients write, at an op after the earlier writes', async () => {
  const { op, hashes } = await awaitSettled(
    busyCluster((_, at) => `hash-${at}`),
    { everyMs: 1 },
  );
  expect(op).toBeGreaterThan(1000);
  expect(hashes).toEqual([`hash-${op}`, `hash-${op}`, `hash-${op}`]);
});

test('an earlier agreement does not hide a busy replica that differs', async () => {
  const cluster = busyCluster((replica, op) => (replica === 1 && op > 1000 ? 'wrong' : 'right'));
  expect((await awaitSettled(cluster, { everyMs: 1 })).hashes).toEqual(['right', 'wrong', 'right']);
});
