import { ProcessCluster } from '@kimberlite/drill';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../support/files.ts';
import { buildRelease, currentBuild } from '../release/build.ts';
import { releases } from '../release/releases.ts';
import { install, timeoutMs } from './steps.ts';

const needsRelease = {
  code: 'ProtocolError',
  message: expect.stringContaining('needs release 0.7.0'),
  details: { neededRelease: '0.7.0' },
};

test('on a node of 0.6.0, a subscription and the clock name the release, and a live query goes on', async () => {
  const scratch = temporaryDirectory();
  const cluster = await ProcessCluster.create({
    bin: buildRelease(releases[5]).bin,
    nodes: 1,
    directory: scratch.path,
  });
  onTestFinished(async () => {
    await cluster.close();
    scratch.remove();
  });
  cluster.startAll();
  await cluster.converged(timeoutMs);
  await using db = await currentBuild
    .load('client/index')
    .connect({ endpoints: cluster.endpoints, timeoutMs, connectTimeoutMs: timeoutMs });
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.exec({ type: 'CreateTable', tenantId: 1, table: 't', columns: { id: 'int' }, primaryKey: ['id'] });
  const tenant = db.tenant(1);
  const live = tenant.table('t').live();
  onTestFinished(live.subscribe(() => {}));

  using subscription = tenant.functions().room.subscribe({});
  await expect(subscription.ready()).rejects.toMatchObject(needsRelease);
  await expect(tenant.clock()).rejects.toMatchObject(needsRelease);
  await tenant.table('t').insert({ id: 1 });
  await expect.poll(() => live.getSnapshot(), { timeout: timeoutMs }).toMatchObject({ rows: [{ id: 1 }] });

  await install(cluster, 0, currentBuild);
  expect((await tenant.clock()).now()).toBeInstanceOf(Date);
});
