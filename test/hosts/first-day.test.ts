import { expect, test } from 'vitest';
import { httpsGet } from './access.ts';
import { deployApp } from './app.ts';
import { labForTest } from './lab/lab.ts';
import { CheckedLoad } from './load.ts';
import { firstUp, site } from './production.ts';

// This is the short pass that CI runs.
test('empty hosts serve an application with HTTPS, a secret and a backup', { timeout: 600_000 }, async () => {
  const lab = await labForTest();
  const [acme, bucket] = await Promise.all([lab.startAcme(), lab.startBucket()]);
  const greeting = () => httpsGet(`${site}greeting`, acme.root);
  const up = await lab.cli(firstUp(acme, bucket));
  expect(up.code, up.out + up.err).toBe(0);
  expect(up.err).not.toContain('has an archive');
  expect(await deployApp(lab)).toContain('is in force at https://app.example\n');
  expect(await greeting()).toBe('none');

  const load = await CheckedLoad.start(lab);
  const set = await load.planned('set a secret', () => lab.cli(['env', 'set', 'GREETING'], { stdin: 'hello' }));
  expect(set.code, set.err).toBe(0);
  expect(await greeting()).toBe('hello');
  await load.planned('restart each node', () => lab.kimberlite('cluster', 'up', '--set', 'clientsMax=5000'));
  await load.finish();
  await load.checkArchive('--cluster', 'cluster');
  expect(await lab.kimberlite('cluster', 'up')).toContain('Nothing to do');
});
