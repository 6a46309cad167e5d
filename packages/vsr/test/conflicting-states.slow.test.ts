import { type Op, sha256Hasher, type SessionNumber, type Timestamp } from '@kimberlite/base';
import { describe, expect, test } from 'vitest';
import { replicaStatus } from '../src/index.ts';
import { byteMachine, type ByteState, bytesOf } from './byte-machine.ts';
import { optionsFor, Walk } from './walk.ts';

// Replicas whose states differ, with no majority to decide which one is right.

const quiet = { drop: 0, duplicate: 0, crashEvery: 0, cutEvery: 0, pauseEvery: 0, loseEvery: 0, changeEvery: 0 };
const calm = { ...quiet, flipEvery: 0, rot: 0, crashAll: 0, ambush: 0, upgrades: false as const, clients: 2 };

/** Changes the last applied body but keeps the hashes consistent, so that only a comparison reveals it. */
function anotherState({ before }: ByteState, what: string): ByteState {
  if (before === null) throw new Error('something was applied');
  const body = bytesOf(what);
  const of = { client: 'e'.repeat(32) as never, session: 1 as SessionNumber, checksum: sha256Hasher(body), body };
  return byteMachine.apply(before, { ...of, op: 1 as Op, timestamp: 1 as Timestamp }).state;
}

function goWrong(walk: Walk, replicas: readonly number[]): void {
  for (const id of replicas) {
    const node = walk.nodes[id];
    if (node === undefined || node.replica === null) throw new Error('it is up');
    node.isFlipped = true;
    node.replica.state = anotherState(node.replica.state, `else ${id}`);
  }
}

/** Checks the condition every millisecond, and acts once when it holds. */
function once(walk: Walk, isTime: () => boolean, act: () => void): void {
  const look = (): void => (isTime() ? act() : walk.agenda.add(walk.nowUs + 1_000, look));
  look();
}

test.each([1, 2, 3, 4])(
  'a replica that has just lost the common checkpoint recovers while another diverges (%i)',
  (seed) => {
    const sizes = { replicas: 3, requestsPerClient: 200, troubleSeconds: 8, checkpointInterval: 400 };
    const walk = new Walk({ ...optionsFor(seed), ...calm, ...sizes });
    const [lost] = walk.nodes;
    if (lost === undefined) throw new Error('a machine');
    const isCompact = (): boolean =>
      walk.nodes.every(({ replica }) => {
        const { refs = [], trimmed = 0 } = replica?.checkpointing ?? {};
        return refs.length === 1 && trimmed > 0 && (replica?.applied ?? 0) > trimmed;
      });
    once(walk, isCompact, () => {
      lost.disk.checkpoints.damageAll();
      walk.crash(lost, 1_000_000);
      goWrong(walk, [1]);
    });
    walk.run();
    expect(walk.marks.get('diverged-from-majority')).toBeGreaterThan(0);
  },
);

describe.each([
  { replicas: 2, wrong: [1] },
  { replicas: 3, wrong: [1, 2] },
])('no two of $replicas agree', ({ replicas, wrong }) => {
  test.each([
    { how: 'one after the other', everyUs: 3_000_000 },
    { how: 'all at once', everyUs: 0 },
  ])('restarted, $how, they agree, although their checkpoints are wrong too', ({ everyUs }) => {
    for (const seed of [1, 2, 3, 4]) {
      const sizes = { replicas, requestsPerClient: 60, troubleSeconds: 25, checkpointInterval: 400 };
      const walk = new Walk({ ...optionsFor(seed), ...calm, ...sizes });
      const stand = (): boolean =>
        walk.nodes.every(
          ({ replica }) => replica !== null && replicaStatus(replica).divergence?.cause === 'no-majority',
        );
      once(
        walk,
        () => walk.nodes.every(({ replica }) => (replica?.applied ?? 0) > 5),
        () => goWrong(walk, wrong),
      );
      walk.agenda.add(walk.nowUs + 8e6, () => {
        expect(stand()).toBe(true);
        expect(walk.nodes.every(({ disk }) => disk.superblock.checkpoints.length > 0)).toBe(true);
        walk.nodes.forEach((node, i) => walk.agenda.add(walk.nowUs + i * everyUs, () => walk.crash(node, 100_000)));
      });
      walk.run();
    }
  });
});

test('while no replica has a state, views do not change as fast as disks can write them', () => {
  const sizes = { replicas: 3, requestsPerClient: 200, troubleSeconds: 8, calmSeconds: 20, checkpointInterval: 16 };
  const walk = new Walk({ ...optionsFor(1), ...calm, ...sizes });
  walk.agenda.add(walk.nowUs + 2e6, () => {
    for (const node of walk.nodes) {
      walk.crash(node, 1_000);
      node.disk.checkpoints.damageAll();
    }
  });
  expect(() => walk.run()).toThrow('no calm');
  expect(Math.max(...walk.nodes.map(({ disk }) => disk.superblock.view))).toBeLessThan(200);
});
