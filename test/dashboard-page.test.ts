import { ProcessCluster, waitFor } from '@kimberlite/drill';
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { Browser, requireBrowser } from './support/browser.ts';
import { bin, temporaryDirectory } from './support/dev-cluster.ts';

// The page that every node serves, of real nodes in a real browser: it reads what they say, not what a test says.

vi.setConfig({ testTimeout: 120_000 });

const directory = temporaryDirectory();
const browser = new Browser();
let cluster: ProcessCluster;

beforeAll(async () => {
  cluster = await ProcessCluster.create({ bin, nodes: 3, directory: directory.path, settings: { logLevel: 'warn' } });
  cluster.startAll();
  await cluster.converged();
  await browser.start();
}, 90_000);
beforeEach(requireBrowser);
afterAll(async () => {
  await browser.stop();
  await cluster?.close();
  directory.remove();
});

test('shows every replica, who leads, and that one is gone', async () => {
  const { adminUrl } = await waitFor('the first node', () => cluster.status(0));
  const { page } = await browser.visit(`${adminUrl}/`, '#summary.good');
  expect(await page.locator('#summary').textContent()).toMatch(/is primary in view \d+; 3 of 3 are normal/);
  expect(await page.locator('#replicas tr').count()).toBe(3);
  if (process.env['SCREENSHOT'] !== undefined) await page.screenshot({ path: process.env['SCREENSHOT'] });
  await cluster.signal(2, 'SIGKILL');
  await page.locator('#replicas tr', { hasText: 'not reachable' }).waitFor();
  expect(await page.locator('#replicas tr').count()).toBe(3);
});

test('leaves what is marked to be copied as it is while it looks again', async () => {
  const { adminUrl } = await waitFor('the first node', () => cluster.status(0));
  const { page } = await browser.visit(`${adminUrl}/`, '#replicas th');
  await page.locator('#replicas th span').first().selectText();
  const marked = () => page.evaluate(() => getSelection()?.toString());
  const address = await marked();
  expect(address).toContain('ws://');
  const seen = (await page.locator('#seen').textContent()) ?? '';
  await page.locator('#seen').filter({ hasNotText: seen }).waitFor();
  expect(await marked()).toBe(address);
});

test('goes on when it is the page of the node that is gone, and says so when all are', async () => {
  cluster.startAll();
  await cluster.converged();
  const { adminUrl } = await waitFor('the first node', () => cluster.status(0));
  const { page } = await browser.visit(`${adminUrl}/`, '#summary.good');
  const summary = (text: string) => page.locator('#summary', { hasText: text }).waitFor();
  const unreachable = page.locator('#replicas tr', { hasText: 'not reachable' });
  await cluster.signal(0, 'SIGKILL');
  await summary('2 of 3 are normal');
  expect(await unreachable.allTextContents()).toEqual([expect.stringMatching(/^0 /)]);
  await Promise.all([1, 2].map((replica) => cluster.signal(replica, 'SIGKILL')));
  await summary('No node answers');
  await unreachable.nth(2).waitFor();
});
