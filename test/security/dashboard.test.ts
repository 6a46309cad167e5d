import { startNode } from '@kimberlite/node';
import { expect, onTestFinished, test } from 'vitest';
import { dashboardPage } from '../../packages/dashboard/src/page.ts';
import { Browser, requireBrowser } from '../support/browser.ts';
import { SecureCluster } from './secure-cluster.ts';

test('the dashboard asks for a token and sends it only over TLS', { timeout: 120_000 }, async ({ skip }) => {
  requireBrowser({ skip });
  const cluster = await SecureCluster.format(3);
  onTestFinished(() => cluster.close());
  for (const replica of cluster.replicas) {
    // These nodes advertise http://, as during a migration.
    const config = cluster.config(replica, { tlsMode: 'prefer' });
    cluster.nodes.push(await startNode({ config, journal: { write() {} }, pages: { '/': dashboardPage } }));
  }
  const browser = new Browser();
  onTestFinished(() => browser.stop());
  await browser.start('light', ['--ignore-certificate-errors']);
  const { page, complaints } = await browser.visit(`https://127.0.0.1:${cluster.basePort + 20}/`, '[type=password]');
  const enter = async (token, expected) => {
    await page.getByLabel('Access token').fill(token);
    await page.keyboard.press('Enter');
    await page.getByText(expected).waitFor();
  };
  await enter('“quoted”', 'That is not a token');
  await enter(await cluster.token({ tenantId: 1 }), 'limited to tenant 1');
  await enter(` ${await cluster.token({ role: 'read' })} `, '3 of 3 are normal');
  await page.reload();
  await page.getByText('3 of 3 are normal').waitFor();
  await page.getByText('Sign out').click();
  await page.getByText('requires a token').waitFor();
  expect(await page.evaluate(() => sessionStorage.length + localStorage.length)).toBe(0);
  expect(complaints.filter((line) => /uncaught|http:|eyJ/.test(line))).toEqual([]);
});
