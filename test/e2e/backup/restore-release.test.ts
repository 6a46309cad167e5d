import { expect, it, onTestFinished } from 'vitest';
import { SecureCluster } from '../../support/secure-cluster.ts';
import { workspace } from './fixture.ts';

it('warns if the restored nodes would not serve the deployed application', async () => {
  const cluster = await SecureCluster.format(1);
  onTestFinished(() => cluster.close());
  await cluster.restart(0, { deploys: 'allow' });
  await cluster.settled();
  const db = await cluster.connect({ token: await cluster.token({ role: 'admin', tenantId: 'all', deploy: true }) });
  await db.createTenant({ tenantId: 1, name: 'one' });
  const put = [{ name: 'head', data: Buffer.from(JSON.stringify({ kept: [], earlier: [], pending: null })) }];
  const { position } = await db.exec({ type: 'StoreRelease', ifHead: 0, put, remove: [] });
  await db.close();
  await cluster.nodes[0].stop();

  const space = workspace();
  const warns = async (flags: string): Promise<boolean> => {
    const { code, err } = await space.cli(
      'restore',
      cluster.path('data-0'),
      '--hosts',
      'db-0,db-1,db-2',
      ...flags.split(' '),
    );
    expect(code, err).toBe(0);
    return err.includes('deploys: allow');
  };
  expect(await warns('--out a')).toBe(true);
  expect(await warns('--out b --deploys allow --public-tenants 1 --auth-signing-key signing-key.pem')).toBe(false);
  expect(await warns(`--out c --before ${position}`)).toBe(false);
});
