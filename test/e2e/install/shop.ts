import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@kimberlite/client';
import { build } from 'esbuild';
import type { Page } from 'playwright-core';
import { expect, onTestFinished, test } from 'vitest';
import { Browser, requireBrowser, trustFlag } from '../../support/browser.ts';
import { createCluster, formatHere } from '../../support/cluster.ts';
import type { Site } from './auction.ts';
import type { Project } from './project.ts';

const timeout = 60_000;
const shows = (page: Page, selector: string, ...expected: string[]): Promise<void> =>
  expect.poll(() => page.locator(selector).allTextContents(), { timeout }).toEqual(expected);
const click = (page: Page, list: string, text: string): Promise<void> =>
  page.locator(`#${list} li`, { hasText: text }).getByRole('button').click();

/** Defines the test of the shop example, which must have been copied to the project's `examples`. */
export function testShop(project: Project, site: Site): void {
  const source = join(project.path, 'examples/shop');
  const bin = join(project.path, 'node_modules/.bin/kimberlite');

  test('the shop serves two users on a secure five-node cluster through a primary kill', async ({ skip }) => {
    requireBrowser({ skip });
    const settings = { functions: join(source, 'shop.ts'), allowedOrigins: [site.origin()], logLevel: 'warn' };
    const environment = () => ({ SHOP_HOLD_MS: '15000' });
    const cluster = await createCluster({ bin, format: formatHere, nodes: 5, secure: true, settings, environment });
    onTestFinished(cluster.destroy);
    cluster.startAll();
    const credential = (name: string): string => join(cluster.directory, 'credentials', name);
    const tokenOf = async (subject: string): Promise<string> => {
      const flags = ['--key', credential('signing-key.pem'), '--role', 'call', '--tenant', '104', '--subject', subject];
      return (await project.run(bin, 'token', 'create', ...flags)).trim();
    };
    const [tokens] = await Promise.all([Promise.all(['ada', 'bob'].map(tokenOf)), cluster.converged(180_000)]);

    const setup = {
      entryPoints: [join(source, 'setup.ts')],
      outfile: join(source, 'setup.js'),
      packages: 'external',
    } as const;
    await build({ bundle: true, format: 'esm', ...setup });
    const variables = [
      `KIMBERLITE_TOKEN=${readFileSync(credential('admin.token'), 'utf8').trim()}`,
      `NODE_EXTRA_CA_CERTS=${credential('ca.pem')}`,
    ];
    await project.run('env', ...variables, process.execPath, setup.outfile, cluster.endpoints[0]);

    const { outputFiles } = await build({
      entryPoints: [join(source, 'app.ts')],
      bundle: true,
      format: 'esm',
      write: false,
    });
    const script = outputFiles[0].text.replace('["ws://127.0.0.1:7001"]', JSON.stringify(cluster.endpoints));
    expect(script).not.toContain('creditLimitCents');
    site.files.set('/shop/app.js', { type: 'text/javascript', text: script });
    site.files.set('/shop/', { type: 'text/html', text: readFileSync(join(source, 'index.html'), 'utf8') });
    const browser = new Browser();
    onTestFinished(() => browser.stop());
    await browser.start('light', [trustFlag(readFileSync(credential('node-0.pem'), 'utf8'))]);
    const tabs = await Promise.all(
      tokens.map((token) => browser.visit(`${site.origin()}/shop/#${token}`, '#catalog li')),
    );
    const [ada, bob] = tabs.map(({ page }) => page);

    await click(ada, 'catalog', 'Teapot');
    await click(ada, 'catalog', 'Green tea');
    await shows(ada, '#orders li', '2. Green tea: openPay', '1. Teapot: openPay');
    await click(ada, 'catalog', 'Green tea');
    await shows(ada, '#notice', 'Only 800 cents of credit are left.');
    await click(ada, 'orders', 'Green tea');
    await shows(ada, '#orders li', '2. Green tea: paid', '1. Teapot: openPay');
    await click(bob, 'catalog', 'Teapot');
    await shows(bob, '#notice', 'Sold out.');

    await cluster.signal(await cluster.primary(), 'SIGKILL');
    await click(bob, 'catalog', 'Green tea');
    await click(bob, 'orders', 'Green tea');
    await shows(bob, '#orders li', '3. Green tea: paid');
    await shows(ada, '#orders li', '2. Green tea: paid', '1. Teapot: expired');
    for (const page of [ada, bob]) {
      await shows(page, '#catalog li', 'Teapot: 3000 cents, 1 leftOrder', 'Green tea: 1200 cents, 18 leftOrder');
    }

    const db = await connect({
      endpoints: cluster.endpoints,
      token: tokens[1],
      tls: { ca: readFileSync(credential('ca.pem'), 'utf8') },
    });
    onTestFinished(() => db.close());
    await expect(db.tenant(104).table('orders').query()).rejects.toMatchObject({ code: 'PermissionDenied' });
    await expect(db.tenant(104).functions().restock({})).rejects.toMatchObject({ code: 'PermissionDenied' });
  }, 300_000);
}
