import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { until } from '../../support/wait.ts';
import { Preload, whyNoPreload } from './preload.ts';
import { missing, problemsOf, startTableCluster, type TableCluster, write } from './table-cluster.ts';

// Real nodes whose reads, writes and syncs fail or stall, through a library preloaded before libc.

const skipped = whyNoPreload();
const title = skipped === null ? 'failing and slow disks' : `failing and slow disks (skipped: ${skipped})`;

describe.skipIf(skipped !== null)(title, () => {
  let preload: Preload;
  let fixture: TableCluster;
  let next = 1;

  beforeAll(async () => {
    preload = new Preload();
    const environment = (replica: number) => preload.environment(replica);
    fixture = await startTableCluster({ environment, settings: { checkpointInterval: 64 } });
  }, 120_000);

  beforeEach(async () => {
    for (const replica of [0, 1, 2]) preload.set(replica, []);
    fixture.cluster.startAll();
    await fixture.cluster.converged();
  });

  afterAll(async () => {
    await fixture?.cluster.destroy();
    preload?.remove();
  });

  const writeSome = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) expect(await write(fixture, next++ % 50, next)).toBeNull();
  };
  const backup = async (): Promise<number> => ((await fixture.cluster.primary()) + 1) % 3;
  const gone = (replica: number) => until('it stops', async () => fixture.cluster.pid(replica) === undefined);

  /**
   * Expects the node to stop and log each text, the cluster to continue, and the node to rejoin once its disk works.
   */
  async function stopsFor(replica: number, said: readonly string[]): Promise<void> {
    const stopped = gone(replica);
    await writeSome(30);
    await stopped;
    for (const text of said) expect(fixture.cluster.log(replica)).toContain(text);
    await writeSome(30);
    preload.set(replica, []);
    fixture.cluster.start(replica);
    await fixture.cluster.converged();
    expect(await missing(fixture)).toEqual([]);
  }

  test('a failed write stops a backup or a primary', async () => {
    for (const replica of [await backup(), await fixture.cluster.primary()]) {
      preload.set(replica, [{ what: 'fail', call: 'write', file: 'segment-', error: 'EIO' }]);
      await stopsFor(replica, ['The disk failed (io, segment-', 'replace the disk if it is failing']);
    }
  }, 180_000);

  test('a failed sync stops the node without a retry', async () => {
    const replica = await backup();
    // The superblock is synced at each checkpoint.
    preload.set(replica, [{ what: 'fail', call: 'sync', file: 'superblock', error: 'EIO' }]);
    await stopsFor(replica, ['The disk failed (io, superblock', 'instead of retrying']);
  }, 180_000);

  test('a read-only file system stops the node', async () => {
    const replica = await backup();
    preload.set(replica, [{ what: 'fail', call: 'write', file: '*', error: 'EROFS' }]);
    await stopsFor(replica, ['The disk failed (read-only', 'read-only, which often follows a device error']);
  }, 180_000);

  test('unreadable prepares are found at startup and repaired from peers', async () => {
    const replica = await backup();
    await writeSome(40);
    await fixture.cluster.converged();
    await fixture.cluster.signal(replica, 'SIGKILL');
    preload.set(replica, [{ what: 'fail', call: 'read', file: 'segment-', error: 'EIO', from: 300_000, to: 340_000 }]);
    fixture.cluster.start(replica);
    await fixture.cluster.converged();
    const recovered = [...fixture.cluster.log(replica).matchAll(/"faulty":(\d+)/g)].map(([, faulty]) => Number(faulty));
    expect(recovered.at(-1)).toBeGreaterThan(0);
    // Repairs are written elsewhere, so a later start finds no fault although the range still fails.
    await until('it is repaired', async () => {
      await writeSome(5);
      await fixture.cluster.converged();
      await fixture.cluster.signal(replica, 'SIGKILL');
      fixture.cluster.start(replica);
      await fixture.cluster.converged();
      const again = [...fixture.cluster.log(replica).matchAll(/"faulty":(\d+)/g)].map(([, faulty]) => Number(faulty));
      return again.at(-1) === 0;
    });
    expect(await missing(fixture)).toEqual([]);
  }, 180_000);

  test('a very slow disk does not delay writes on a backup, and makes a primary step down', async () => {
    const slow = await backup();
    preload.set(slow, [{ what: 'slow', call: 'write', file: 'segment-', us: 3_000_000 }]);
    const began = performance.now();
    await writeSome(50);
    // Each write would take three seconds on that disk.
    expect(performance.now() - began).toBeLessThan(20_000);
    preload.set(slow, []);
    await fixture.cluster.converged();
    const primary = await fixture.cluster.primary();
    preload.set(primary, [{ what: 'slow', call: 'write', file: 'segment-', us: 5_000_000 }]);
    await until('another takes over', async () => {
      await writeSome(5);
      return (await fixture.cluster.primary()) !== primary;
    });
    const after = performance.now();
    await writeSome(50);
    expect(performance.now() - after).toBeLessThan(20_000);
    preload.set(primary, []);
    await fixture.cluster.converged();
    expect(await missing(fixture)).toEqual([]);
  }, 180_000);

  test('afterwards, every log is intact', async () => {
    for (const replica of [0, 1, 2]) {
      await fixture.cluster.signal(replica, 'SIGTERM');
      expect(await problemsOf(fixture.cluster.member(replica).dataDir)).toEqual([]);
    }
  }, 120_000);
});
