import { writeFileSync } from 'node:fs';
import { expect } from 'vitest';
import { Browser } from '../../support/browser.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { cli, spawnCli } from '../../support/cli.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';

export const markup = '<img src=x onerror=alert(1)>';

const source = `
import { action, defineFunctions, mutation, reject } from 'kimberlite/functions';
const anything = { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }) } };
export default defineFunctions({
  order: mutation(anything, ({ tx }, input) => void tx.start('mail', input)),
  mail: action(anything, async ({ attempt }, { to }) => (attempt === 1 ? reject('no such address: ' + to) : console.log('mailed', to))),
  print: action(anything, async (_, { text, times = 1 }) => {
    for (let i = 0; i < times; i++) console.log(text, i);
  }),
  crash: mutation(anything, () => { throw new Error('the cart is empty'); }),
});`;

/** A secure cluster of processes with tenants 1 and 2, and a browser at its dashboard's login. */
export async function startFailingApp(count: number) {
  const [cluster, browser] = [await SecureCluster.format(count), new Browser()];
  const start = (replica: number) => {
    cluster.config(replica, { deploys: 'allow' });
    return spawnCli(['start', '--config', cluster.path(`node-${cluster.basePort + replica}.json`)]);
  };
  const nodes = cluster.replicas.map(start);
  cleanUp(() => Promise.all([browser.stop(), ...nodes.map((node) => node.kill())]).then(() => cluster.close()));
  await Promise.all([
    browser.start('light', ['--ignore-certificate-errors']),
    ...nodes.map((node) => node.prints('is up')),
  ]);
  await cluster.settled();
  const db = await cluster.connect();
  for (const tenantId of [1, 2]) await (await createNotes(db, tenantId)).insert({ id: 1 });
  const { page, complaints } = await browser.visit(`https://127.0.0.1:${cluster.basePort + 20}/`, '#token');
  page.on('dialog', (dialog) => void dialog.accept());
  return {
    cluster,
    nodes,
    start,
    db,
    page,
    complaints,
    shows: (text: string | RegExp) => page.getByText(text).first().waitFor(),
    open: (name: string) => page.getByRole('link', { name, exact: true }).click(),
    press: (name: string) => page.getByRole('button', { name, exact: true }).first().click(),
    async signIn(grant: object) {
      if (await page.locator('#sign-out').count()) await page.locator('#sign-out').click();
      await page.getByLabel('Access token').fill(await cluster.token(grant));
      await page.keyboard.press('Enter');
      await page.locator('#sign-out').waitFor();
    },
    async deploy(version: number): Promise<void> {
      writeFileSync(cluster.path('app.js'), `${source}\nexport const version = ${version};`);
      cluster.write('token', await cluster.token({ deploy: true }));
      const access = ['--endpoints', cluster.endpoint(), '--ca', 'ca.pem', '--token-file', 'token'];
      const { code, err } = await cli(['deploy', 'app.js', ...access], { cwd: cluster.directory.path });
      expect(code, err).toBe(0);
    },
    /** It fails while the tenant has note 1. */
    failTimer: (tenantId: number, name: string) =>
      db
        .tenant(tenantId)
        .schedule(name, { afterMs: 1 }, (tx) => void tx.table('notes').insert({ id: 1, text: markup })),
  };
}
