import { describe, expect, test } from 'vitest';
import { PagedCluster } from './paged-cluster.ts';

const interval = 8;

/**
 * A backup has chosen a checkpoint, and its peers have since written many more. It has yet to store its segments and
 * fetch the log.
 */
function syncing() {
  const cluster = new PagedCluster({ interval });
  const { primary, backup } = cluster;
  const write = (ops: number): void => {
    for (let op = 0; op < ops; op++) cluster.send(`${op % 4}=${cluster.nowMs}`);
  };
  cluster.isolate(backup);
  write(12 * interval + 3);
  backup.stalls = 'store-segments';
  cluster.drops = ({ type }) => type === 'repair-prepare';
  cluster.run(500);
  const target = backup.replica.stateSync.syncing.target;
  write(5 * interval);
  const peers = cluster.nodes.filter((node) => node !== backup);
  /** For each peer, whether it has the checkpoint, and whether it has the log after it. */
  const kept = (): boolean[] =>
    peers.flatMap(({ disk, replica }) => [
      disk.checkpoints.has(target),
      replica.checkpointing.trimmed <= target.header.op,
    ]);
  const syncs = (): number => backup.marks.filter((mark) => mark === 'checkpoint-installed').length;
  return { cluster, primary, backup, peers, write, kept, syncs };
}

const [all, none] = [true, false].map((value) => [value, value, value, value]);

describe('peers hold the checkpoint and the log of a state sync', () => {
  test('for as long as it takes, until the replica has caught up', () => {
    const { cluster, primary, backup, write, kept, syncs } = syncing();
    cluster.run(12_000);
    expect(kept()).toEqual(all);
    backup.stalls = null;
    write(interval + 2);
    expect([syncs(), kept()]).toEqual([1, [false, true, false, true]]);
    cluster.drops = () => false;
    write(3 * interval);
    expect([syncs(), backup.replica.applied, kept()]).toEqual([1, primary.replica.applied, none]);
    expect(primary.replica.checkpointing.holds).toEqual([]);
  });

  test('until the replica goes away, also in an idle cluster', () => {
    const { cluster, backup, kept } = syncing();
    cluster.isolate(backup);
    cluster.run(9_000);
    expect(kept()).toEqual(all);
    cluster.run(2_000);
    expect(kept()).toEqual(none);
  });

  test('until their disks are short, and the sync still ends', () => {
    const { cluster, primary, backup, peers, kept } = syncing();
    for (const peer of peers) peer.post({ type: 'disk-short', isShort: true });
    cluster.run(500);
    expect([kept(), primary.replica.checkpointing.holds]).toEqual([none, []]);
    backup.stalls = null;
    cluster.drops = () => false;
    cluster.run(3_000);
    expect(backup.replica.applied).toBe(primary.replica.applied);
  });

  test('until an erasure', () => {
    const { cluster, primary, kept } = syncing();
    cluster.send('erase');
    cluster.run(1_000);
    expect(primary.replica.checkpointing.erasable.op).toBeGreaterThan(0);
    expect(kept()).toEqual(none);
  });

  test('through a compaction, which ends with the hold', () => {
    const { cluster, primary, backup, kept } = syncing();
    primary.replica.checkpointing.compaction = 'wanted';
    cluster.send('checkpoint');
    cluster.run(500);
    expect([primary.replica.durable.checkpoints.length, kept()]).toEqual([1, all]);
    cluster.isolate(backup);
    cluster.run(11_000);
    expect(primary.replica.checkpointing.trimmed).toBe(primary.replica.checkpoint);
  });
});
