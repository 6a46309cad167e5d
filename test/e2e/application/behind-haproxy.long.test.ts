import { createHmac, randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { requireBrowser } from '../../support/browser.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { haproxy } from '../../support/haproxy.ts';
import { Application } from './application.ts';
import { startBalancedCluster } from './balanced-cluster.ts';
import { Journey } from './journey.ts';
import { startServices } from './services.ts';

test("users work through a rename, a rollback, a new secret and a node's loss", { timeout: 900_000 }, async (t) => {
  requireBrowser(t);
  const program = haproxy.require(t);
  const directory = temporaryDirectory({ onDisk: true });
  cleanUp(directory.remove);
  const app = await Application.create(directory.path);
  const services = await startServices();
  const cluster = await startBalancedCluster(app, program, services.env);
  t.onTestFailed(() => console.error(cluster.logs()));
  const deploy = (...flags: string[]) => app.kimberlite('deploy', '--cluster', cluster.directory, ...flags);

  await deploy();
  const journey = await Journey.begin(cluster.url, services, cluster.browserFlags);
  const { session } = await journey.ada.page.evaluate(async () => (await fetch('/api/auth/get-session')).json());
  expect(session.ipAddress).toBe('127.0.0.1');
  await journey.check('deployed', 1);

  app.renameColumn();
  await journey.during(deploy());
  await journey.check('renamed', 2);

  await journey.during(deploy('--rollback'));
  await journey.check('rolled-back', 1);

  const secret = randomBytes(32).toString('hex');
  await journey.during(cluster.restartWith({ BETTER_AUTH_ACCEPTED_SECRET: secret }));
  await journey.during(
    cluster.restartWith({ BETTER_AUTH_SECRETS: `1:${secret}`, BETTER_AUTH_ACCEPTED_SECRET: 'default' }),
  );
  await journey.check('new-secret', 1);
  const cookie = (await journey.ada.page.context().cookies()).find(({ name }) => name.endsWith('session_token'));
  const [token, signature] = decodeURIComponent(cookie.value).split('.');
  expect(signature).toBe(createHmac('sha256', secret).update(token).digest('base64'));

  await journey.during(cluster.killPrimary());
  await journey.check('node-lost', 1);
});
