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
import { ProgressLog, waitsForPeople } from '../src/monitors/progress-log.ts';

const cluster = clusterId('ab'.repeat(16));

const nothing: StateMachine<null> = {
  initial: () => null,
  apply: () => ({ state: null, reply: new Uint8Array(0), effects: [] }),
  query: () => new Uint8Array(0),
  position: () => 0,
  stateHash: () => '',
  encode: () => [],
  decoder: () => ({ push: () => ok(undefined), finish: () => ok(null) }),
};

/** One that came back without its memory, and whom nobody answers. */
function forgetful(): { readonly replica: Replica<null>; readonly ask: () => void } {
  const replica = createReplica({
    cluster,
    replica: replicaId(0),
    replicaCount: 3,
    hasher: sha256Hasher,
    seed: 1,
    nonce: 'n',
    stateMachine: nothing,
    durable: { ...initialDurableState(), replaced: true },
    recovered: { slots: [], head: toOp(0), headCertain: true },
  });
  let monotonicUs = 1;
  const at = () => ({ monotonicUs: (monotonicUs += 1_000_000), realtimeUs: 1_700_000_000_000_000 + monotonicUs });
  step(replica, { type: 'start' }, at());
  return { replica, ask: () => void step(replica, { type: 'timer', timer: 'sync' }, at()) };
}

test('a replica that finds no checkpoint to trust says so once, with what can be done', () => {
  const lines: string[] = [];
  const logger = { write: (level: string, message: string) => void lines.push(`${level} ${message}`) };
  const teller = new ProgressLog({ journal: logger, network: {} as never }, () => {});
  const { replica, ask } = forgetful();
  teller.look(replica);
  expect(lines).toContain('info state sync: this replica has no usable state');
  expect(waitsForPeople(replica)).toBe(null);
  for (let round = 0; round < 110; round++) {
    ask();
    teller.look(replica);
  }
  expect(
    lines.filter((line) => /^error this replica cannot continue: .*start the nodes that are down/.test(line)),
  ).toHaveLength(1);
  expect(waitsForPeople(replica)).toMatch(/restore the newest backup/);
});

test('a state that was fetched before there is a primary is not said to be unreadable', () => {
  const lines: string[] = [];
  const logger = { write: (level: string, message: string) => void lines.push(`${level} ${message}`) };
  const teller = new ProgressLog({ journal: logger, network: {} as never }, () => {});
  const { replica } = forgetful();
  const ref = { header: { op: toOp(7) }, contentBytes: 9 };
  replica.stateSync.loading = { ref, next: 0 } as never;
  teller.look(replica);
  if (replica.stateSync.syncing === null) throw new Error('it looks for a state');
  replica.stateSync.loading = null;
  replica.stateSync.syncing = { ...replica.stateSync.syncing, phase: 'ready' };
  teller.look(replica);
  expect(lines).toContain('info state loaded');
  expect(lines.filter((line) => line.startsWith('warn'))).toEqual([]);
});

test('so does the only voter whose standby does not bring what is damaged in its log', () => {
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
    stateMachine: nothing,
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
  expect(waitsForPeople(replica)).toBe(null);
  for (let i = 0; i < 200; i++) send({ type: 'timer', timer: 'heartbeat' });
  expect(waitsForPeople(replica)).toMatch(/op 1 of its log is damaged.*start the standbys/);
});
