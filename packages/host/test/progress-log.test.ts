import { clusterId, makePrepare, ok, op as toOp, replicaId, rootHeader, sha256Hasher } from '@kimberlite/base';
import {
  createReplica,
  encodeBatch,
  type Event,
  initialDurableState,
  type Replica,
  type StateMachine,
  step,
} from '@kimberlite/vsr';
import { expect, test } from 'vitest';
import { ProgressLog, operatorProblem } from '../src/monitors/progress-log.ts';
import { SyncProgress } from '../src/monitors/sync-progress.ts';

const cluster = clusterId('ab'.repeat(16));

const emptyMachine: StateMachine<null> = {
  initial: () => null,
  apply: () => ({ state: null, reply: new Uint8Array(0), effects: [] }),
  query: () => new Uint8Array(0),
  position: () => 0,
  stateHash: () => '',
  encode: () => [],
  decoder: () => ({ push: () => ok(undefined), finish: () => ok(null) }),
};

/** A replacement replica with no data, which no peer answers. */
function wipedReplica(): { readonly replica: Replica<null>; readonly retry: () => void } {
  const replica = createReplica({
    cluster,
    replica: replicaId(0),
    replicaCount: 3,
    hasher: sha256Hasher,
    seed: 1,
    nonce: 'n',
    stateMachine: emptyMachine,
    durable: { ...initialDurableState(), replaced: true },
    recovered: { slots: [], head: toOp(0), headCertain: true },
  });
  let monotonicUs = 1;
  const at = () => ({ monotonicUs: (monotonicUs += 1_000_000), realtimeUs: 1_700_000_000_000_000 + monotonicUs });
  step(replica, { type: 'start' }, at());
  return { replica, retry: () => void step(replica, { type: 'timer', timer: 'sync' }, at()) };
}

test('a replica that finds no trusted checkpoint logs one error with the fix', () => {
  const lines: string[] = [];
  const logger = { write: (level: string, message: string) => void lines.push(`${level} ${message}`) };
  const progress = new ProgressLog({ journal: logger, network: {} as never }, () => {});
  const { replica, retry } = wipedReplica();
  progress.check(replica);
  expect(lines).toContain('info state sync: this replica has no usable state');
  expect(operatorProblem(replica)).toBe(null);
  for (let round = 0; round < 110; round++) {
    retry();
    progress.check(replica);
  }
  expect(
    lines.filter((line) => /^error this replica cannot continue: .*start the nodes that are down/.test(line)),
  ).toHaveLength(1);
  expect(operatorProblem(replica)).toMatch(/restore the newest backup/);
});

test('a state fetched before there is a primary is logged as loaded, without a warning', () => {
  const lines: string[] = [];
  const logger = { write: (level: string, message: string) => void lines.push(`${level} ${message}`) };
  const progress = new ProgressLog({ journal: logger, network: {} as never }, () => {});
  const { replica } = wipedReplica();
  const ref = { header: { op: toOp(7) }, contentBytes: 9 };
  replica.stateSync.loading = { ref, next: 0 } as never;
  progress.check(replica);
  if (replica.stateSync.syncing === null) throw new Error('expected a state sync');
  replica.stateSync.loading = null;
  replica.stateSync.syncing = { ...replica.stateSync.syncing, phase: 'ready' };
  progress.check(replica);
  expect(lines).toContain('info state loaded');
  expect(lines.filter((line) => line.startsWith('warn'))).toEqual([]);
});

test('a sole voter with a damaged op that no standby supplies reports an operator problem', () => {
  const root = rootHeader(cluster, sha256Hasher);
  const fields = { cluster, op: 1, view: 0, parent: root.id, timestamp: 1, body: encodeBatch([]) };
  const { header } = makePrepare(fields, sha256Hasher);
  const replica = createReplica({
    cluster,
    replica: replicaId(0),
    replicaCount: 1,
    hasher: sha256Hasher,
    seed: 1,
    nonce: 'n',
    stateMachine: emptyMachine,
    durable: { ...initialDurableState(), commit: header.op },
    recovered: {
      slots: [{ op: header.op, id: header.id, header, state: 'faulty' }],
      head: header.op,
      headCertain: true,
    },
  });
  replica.group = { ...replica.group, standbys: [1] };
  let monotonicUs = 1;
  const send = (event: Event): void => {
    monotonicUs += 100_000;
    for (const effect of step(replica, event, { monotonicUs, realtimeUs: 1_700_000_000_000_000 + monotonicUs }))
      if (effect.type === 'flush-to-disk') send({ type: 'superblock-written', sequence: effect.sequence });
  };
  send({ type: 'start' });
  expect(operatorProblem(replica)).toBe(null);
  for (let i = 0; i < 200; i++) send({ type: 'timer', timer: 'heartbeat' });
  expect(operatorProblem(replica)).toMatch(/op 1 of its log is damaged.*start the standbys/);
  // As after a long pause of the process, when no op is waiting.
  expect(operatorProblem({ ...replica, applied: replica.head })).toBe(null);
});

test('a state sync logs its own bytes every ten seconds, and at its end', () => {
  const logged: number[] = [];
  const sync = new SyncProgress({ write: (_level, _message, { fetchedBytes }) => void logged.push(fetchedBytes) });
  for (let second = 0; second < 60; second++) {
    const syncing = second >= 20 && second < 45 ? { target: { header: { op: 7 } } } : null;
    sync.stored(1);
    sync.check({ stateSync: { syncing, loading: null }, now: second * 1_000_000 });
  }
  expect(logged).toEqual([11, 21, 26]);
});
