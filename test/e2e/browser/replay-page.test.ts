import { join } from 'node:path';
import { connect } from '@kimberlite/client';
import { waitFor } from '@kimberlite/drill';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { Browser, requireBrowser } from '../../support/browser.ts';
import { startCluster, type TestCluster } from '../../support/cluster.ts';

// The node's own kernel runs in a browser tab, and replays the node's files to the node's state.

vi.setConfig({ testTimeout: 120_000 });

const browser = new Browser();
let cluster: TestCluster;

beforeAll(async () => {
  const settings = { checkpointInterval: 16, logLevel: 'warn' };
  cluster = await startCluster({ nodes: 1, settings });
  await browser.start();
}, 90_000);
beforeEach(requireBrowser);
afterAll(async () => {
  await browser.stop();
  await cluster?.destroy();
});

async function verdict(page: Page): Promise<{ readonly kind: string | null; readonly text: string | null }> {
  const said = page.locator('#verdict.good, #verdict.bad');
  await said.waitFor();
  return { kind: await said.getAttribute('class'), text: await said.textContent() };
}

test('replays the directory of a node to the state hash of that node', async () => {
  await using db = await connect({ endpoints: cluster.endpoints });
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns: { id: 'int', text: 'text', at: 'float' }, primaryKey: ['id'] });
  for (let id = 0; id < 40; id++)
    await db
      .tenant(1)
      .table('t')
      .insert({ id, text: `Zeile ${id} ☃`, at: id / 7 });
  // A browser's TextDecoder drops a leading byte order mark by default.
  await db
    .tenant(1)
    .table('t')
    .insert({ id: 40, text: `\ufeff${'x'.repeat(100)}`, at: 0 });
  const status = await waitFor('a checkpoint', async () => {
    const row = await cluster.status(0);
    return row !== undefined && row.checkpoint > 0 && row.stateHashOp === row.commit ? row : undefined;
  });
  const { page, complaints } = await browser.visit(`${status.adminUrl}/replay`, '#directory');
  await page.locator('#expected').fill(status.stateHash);
  await page.locator('#directory').setInputFiles(join(cluster.directory, 'node-0'));
  expect(await verdict(page)).toEqual({ kind: 'good', text: 'The state hashes match.' });
  await expect(page.locator('#facts').textContent()).resolves.toContain(status.stateHash);

  // The expected hash can also be entered after the replay.
  await page.locator('#expected').fill('0'.repeat(32));
  expect((await verdict(page)).kind).toBe('bad');
  await page.locator('#expected').fill(status.stateHash);
  expect((await verdict(page)).kind).toBe('good');

  // The parent directory is not a data directory.
  await page.locator('#directory').setInputFiles(cluster.directory);
  await page.locator('#verdict.bad', { hasText: 'The directory has no superblock' }).waitFor();

  await page.reload();
  await page.locator('#expected').fill('0'.repeat(32));
  await page.locator('#directory').setInputFiles(join(cluster.directory, 'node-0'));
  expect((await verdict(page)).kind).toBe('bad');
  expect(complaints).toEqual([]);
  if (process.env['SCREENSHOT'] !== undefined) await page.screenshot({ path: process.env['SCREENSHOT'] });
});
