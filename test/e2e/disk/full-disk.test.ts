import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { until } from '../../support/wait.ts';
import { empty, fill, freeBytes, Mounts, whyNoMounts } from './mounts.ts';
import { diskRoom, missing, problemsOf, rows, startTableCluster, type TableCluster, write } from './table-cluster.ts';

// Real nodes on small file systems, which a foreign file fills up.

const skipped = whyNoMounts();
const title = skipped === null ? 'full disks' : `full disks (skipped: ${skipped})`;
/** Too little for a new segment, but enough for writes to existing files. */
const leftBytes = 300_000;
/** Smaller than 64 log files. With more free space than that, a node is in no hurry to reclaim deleted data. */
const diskMebibytes = 72;

const packBytes = (disk: string): number =>
  readdirSync(disk)
    .filter((file) => file.startsWith('pack-'))
    .reduce((bytes, file) => bytes + (statSync(join(disk, file), { throwIfNoEntry: false })?.size ?? 0), 0);

describe.skipIf(skipped !== null)(title, () => {
  let mounts: Mounts;
  let fixture: TableCluster;
  const disks: string[] = [];
  let next = 1;

  beforeAll(async () => {
    mounts = new Mounts();
    for (const replica of [0, 1, 2]) disks.push(mounts.small(`node-${replica}`, diskMebibytes));
    // No checkpoint may happen while a disk is full, because it would free space.
    fixture = await startTableCluster({ directory: mounts.directory, settings: { checkpointInterval: 2000 } });
  }, 120_000);

  beforeEach(() => expect([0, 1, 2].every((replica) => fixture.cluster.pid(replica) !== undefined)).toBe(true));
  afterEach(() => disks.forEach((disk) => empty(disk)));

  afterAll(async () => {
    try {
      await fixture?.cluster.destroy();
    } finally {
      mounts?.remove();
    }
  });

  /** Writes until `holds` returns true, and passes every error to `onError`. */
  async function writeUntil(
    what: string,
    holds: () => Promise<boolean>,
    onError: (error: unknown) => void,
    timeoutMs = 20_000,
  ): Promise<void> {
    await until(what, async () => {
      for (let i = 0; i < 20; i++) {
        const id = next++ % 50;
        const error = await write(fixture, id, next, { timeoutMs });
        // An unacknowledged write may or may not have been applied.
        if (error !== null) fixture.acknowledged.delete(id);
        if (error !== null) onError(error);
        if (await holds()) return true;
      }
      return false;
    });
  }

  const unexpected = (error: unknown): never => {
    throw error;
  };

  test("with the primary's disk full, the cluster continues, and the node catches up once it has space", async () => {
    const primary = await fixture.cluster.primary();
    fill(disks[primary] ?? '', leftBytes);
    await writeUntil(
      'the primary finds its disk full',
      async () => (await diskRoom(fixture, primary)) === 'none',
      unexpected,
    );
    // Writes continue, at the latest after a view change.
    for (let i = 0; i < 200; i++) expect(await write(fixture, next++ % 50, next)).toBeNull();
    expect(await fixture.cluster.primary()).not.toBe(primary);
    expect(fixture.cluster.log(primary)).toContain('the disk is full');
    empty(disks[primary] ?? '');
    await until('it has space', async () => (await diskRoom(fixture, primary)) === 'enough');
    await fixture.cluster.converged();
    expect(fixture.cluster.log(primary)).toContain('disk space is available again');
    expect(await missing(fixture)).toEqual([]);
  }, 180_000);

  test('with all disks full, writes are refused as retryable and reads continue, until space is freed', async () => {
    const pids = [0, 1, 2].map((replica) => fixture.cluster.pid(replica));
    await fixture.cluster.converged();
    for (const disk of disks) fill(disk, leftBytes);
    const errors: { code?: string; retryable?: boolean; outcome?: string }[] = [];
    await writeUntil(
      'writes are refused',
      async () => errors.some(({ code }) => code === 'DiskFull'),
      (error) => {
        errors.push(error as object);
      },
      // The write in flight when the disks fill up waits out this timeout.
      2_000,
    );
    const refused = await write(fixture, 1000, 1);
    expect(refused).toMatchObject({ code: 'DiskFull', retryable: true, outcome: 'not-applied' });
    // A write in flight when space ran out has an unknown outcome. All others were not applied.
    for (const { code, outcome } of errors) expect(['DiskFull', 'Timeout']).toContain(code ?? outcome);
    // Linearizable reads work while writes are refused.
    expect(await missing(fixture)).toEqual([]);
    expect(await rows(fixture).get({ id: 1000 })).toBeNull();
    expect(disks.every((disk) => freeBytes(disk) >= 0)).toBe(true);
    for (const disk of disks) empty(disk);
    await until('writes go on', async () => (await write(fixture, 1000, 2)) === null);
    await fixture.cluster.converged();
    expect([0, 1, 2].map((replica) => fixture.cluster.pid(replica))).toEqual(pids);
    expect(await missing(fixture)).toEqual([]);
    for (const replica of [0, 1, 2]) expect(fixture.cluster.log(replica)).not.toContain('cannot continue');
  }, 180_000);

  test('data that fills the disks is refused in time, and deleting some makes room', async () => {
    const tenant = fixture.db.tenant(1);
    await fixture.db.exec({ type: 'SetRetention', tenantId: 1, retainBytes: 0 });
    await tenant.createTable('large', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
    const large = tenant.table('large');
    const fullBefore = [0, 1, 2].map((replica) => fixture.cluster.log(replica).split('the disk is full').length);
    let count = 0;
    const insert = () =>
      large.insert({ id: count, text: 'x'.repeat(200_000) }, { timeoutMs: 30_000 }).then(
        () => void count++,
        (error: unknown) => error,
      );
    // The checkpoints that follow a first refusal lower the reserve, which makes room for more.
    let refused: unknown;
    await until('the packs hold the data', async () => {
      do refused = await insert();
      while (refused === undefined);
      return count > 50 && disks.every((disk) => packBytes(disk) > count * 150_000);
    });
    await Promise.all([insert(), large.delete({ id: 0 })]);
    expect(refused).toMatchObject({ code: 'DiskFull', outcome: 'not-applied', details: { scope: 'disk' } });
    await Promise.all([...Array(count).keys()].filter((id) => id % 8 > 0).map((id) => large.delete({ id })));
    await expect
      .poll(() => Math.max(...disks.map(packBytes)), { timeout: 30_000, interval: 250 })
      .toBeLessThan(count * 100_000);
    await until('growth resumes', async () => (await insert()) === undefined);
    expect([0, 1, 2].map((replica) => fixture.cluster.log(replica).split('the disk is full').length)).toEqual(
      fullBefore,
    );
  }, 180_000);

  test('a node restarts on a full disk, and every log is intact', async () => {
    fill(disks[0] ?? '', 0);
    await fixture.cluster.signal(0, 'SIGKILL');
    fixture.cluster.start(0);
    let last: unknown;
    await until('it is back', async () => {
      last = await fixture.cluster.status(0);
      return (await fixture.cluster.status(0))?.status === 'normal';
    }).catch((error: unknown) => {
      throw new Error(`${String(error)}; last seen: ${JSON.stringify(last)}; ${fixture.cluster.log(0).slice(-2000)}`);
    });
    empty(disks[0] ?? '');
    for (let i = 0; i < 100; i++) expect(await write(fixture, next++ % 50, next)).toBeNull();
    await fixture.cluster.converged();
    for (const replica of [0, 1, 2]) {
      await fixture.cluster.signal(replica, 'SIGTERM');
      expect(await problemsOf(join(mounts.directory, `node-${replica}`))).toEqual([]);
    }
    fixture.cluster.startAll();
    await fixture.cluster.converged();
    expect(await missing(fixture)).toEqual([]);
  }, 180_000);
});
