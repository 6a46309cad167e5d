import { type ClientId, op as toOp, sessionNumber, sha256Hasher, timestamp } from '@kimberlite/base';
import { describe, expect, test } from 'vitest';
import { byteMachine, type ByteState, bytesOf } from './byte-machine.ts';
import { chain, doViewChange, ofType, replicaOfThree, slot } from './replica-of-three.ts';
import { calm, optionsFor, Walk } from './walk.ts';

// Clusters that restart with damaged checkpoints or differing states. A run passes only if all replicas
// end in normal status and agree.

const lookEveryUs = 1_000;
const downUs = 100_000;

/** Acts as soon as the condition holds. */
function once(walk: Walk, isTime: () => boolean, act: () => void): void {
  const look = (): void => (isTime() ? act() : walk.agenda.add(walk.nowUs + lookEveryUs, look));
  look();
}

test.each([7, 10, 13, 17, 21])('two nodes that start with corrupt newest checkpoints continue (%i)', (seed) => {
  const sizes = { replicas: 2, clients: 2, requestsPerClient: 200, troubleSeconds: 8, checkpointInterval: 16 };
  const walk = new Walk({ ...optionsFor(seed), ...calm, ...sizes });
  // Both have the newest alike, and the one that a quorum knows of lies further back.
  const isTime = (): boolean =>
    walk.nodes.every(({ replica }) => {
      const { refs = [], due = [], stable = null } = replica?.checkpointing ?? {};
      const [newest, older] = refs;
      if (newest === undefined || older === undefined || due.length === 0) return false;
      return newest.header.op - older.header.op > 16 && stable?.op === older.header.op;
    });
  once(walk, isTime, () => {
    for (const node of walk.nodes) {
      node.disk.checkpoints.damage();
      walk.crash(node, downUs);
    }
  });
  walk.run();
});

/** The state before, and then something that nobody asked for. */
function anotherState({ before }: ByteState, what: string): ByteState {
  if (before === null) throw new Error('something was applied');
  const body = bytesOf(what);
  const client = 'e'.repeat(32) as ClientId;
  const request = { client, session: sessionNumber(1), checksum: sha256Hasher(body), body };
  return byteMachine.apply(before, { ...request, op: toOp(1), timestamp: timestamp(1) }).state;
}

describe.each([
  { replicas: 2, wrong: [1], seeds: [19, 24] },
  { replicas: 4, wrong: [1, 2, 3], seeds: [1, 2, 3, 4] },
])('$replicas nodes of which no majority agrees', ({ replicas, wrong, seeds }) => {
  test.each(seeds)('agree after being restarted one after the other (%i)', (seed) => {
    const sizes = { replicas, clients: 2, requestsPerClient: 120, troubleSeconds: 25, checkpointInterval: 16 };
    const walk = new Walk({ ...optionsFor(seed), ...calm, ...sizes });
    const isTime = (): boolean => walk.nodes.every(({ replica }) => (replica?.applied ?? 0) > 70);
    once(walk, isTime, () => {
      for (const id of wrong) {
        const node = walk.nodes[id];
        if (node === undefined || node.replica === null) throw new Error('it is up');
        node.isFlipped = true;
        node.replica.state = anotherState(node.replica.state, `other ${id}`);
      }
    });
    walk.agenda.add(walk.nowUs + 8_000_000, () => {
      walk.nodes.forEach((node, i) => walk.agenda.add(walk.nowUs + i * 3_000_000, () => walk.crash(node, downUs)));
    });
    walk.run();
  });
});

test.each([1, 2, 3])(
  'three nodes whose only checkpoint is damaged everywhere rebuild it from their logs (%i)',
  (seed) => {
    const sizes = { replicas: 3, clients: 1, requestsPerClient: 4, troubleSeconds: 6, checkpointInterval: 10_000 };
    const walk = new Walk({ ...optionsFor(seed), ...calm, ...sizes });
    walk.agenda.add(walk.nowUs + 4_000_000, () => {
      for (const node of walk.nodes) {
        expect(node.replica?.checkpointing).toMatchObject({ trimmed: 0, refs: [{}] });
        node.disk.checkpoints.damageAll();
        walk.crash(node, downUs);
      }
    });
    walk.run();
  },
);

test('a new primary that has a state at last, and installs its log, does not vote against itself', () => {
  const log = chain(0, 2);
  const node = replicaOfThree({ self: 1, slots: log.map((prepare) => slot(prepare, 'durable')) });
  node.start();
  const { replica } = node;
  replica.execution.stateLoaded = false;
  replica.stateSync.syncing = { phase: 'asking', offers: new Map(), flights: new Map() } as never;
  replica.viewChange.attempts = 4;
  node.hear(doViewChange(2, 1, 0, log, 0));
  node.flushed();
  expect(replica).toMatchObject({ view: 1, phase: 'collecting' });
  replica.execution.stateLoaded = true;
  replica.stateSync.syncing = null;
  const out = node.send({ type: 'timer', timer: 'view-change' });
  expect(replica.viewChange.phase).toBe('installing');
  expect(ofType(out, 'start-view-change')).toEqual([]);
});

test('a replica that replays its log answers no query from an outdated state', () => {
  const log = chain(0, 40);
  const slots = log.map((prepare) => slot(prepare, 'durable'));
  const node = replicaOfThree({ self: 0, durable: { view: 1, logView: 1, commit: 40 }, slots });
  node.start();
  const query = {
    client: 'c'.repeat(32) as ClientId,
    session: sessionNumber(1),
    query: 1,
    after: 0,
    body: bytesOf(''),
  };
  const asked = node.send({ type: 'client-queries', queries: [{ ...query, level: { type: 'local' } } as never] });
  expect(node.replica.applied).toBeLessThan(40);
  expect(asked).toMatchObject([{ reply: { type: 'query-refused', refusal: { reason: 'recovering' } } }]);
});
