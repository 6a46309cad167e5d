import { createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { build } from 'esbuild';
import type { Page } from 'playwright-core';
import { expect, onTestFinished, test } from 'vitest';
import { Browser, requireBrowser, screenshot, trustFlag } from '../../support/browser.ts';
import { createCluster, formatHere } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { startProxy } from '../../support/proxy.ts';
import { firstInconsistency, recordRenders } from './forum-renders.ts';
import type { Project } from './project.ts';

const offlineMs = 1000 * Number(process.env['FORUM_OFFLINE_SECONDS'] ?? 2);
const tenantId = 103;
const secret = 'shared with the provider';
const password = 'correct horse';

const eventually = (read) => expect.poll(read, { timeout: 45_000 });
const shows = (page: Page, selector: string, ...expected: unknown[]) =>
  eventually(() => page.locator(selector).allTextContents()).toEqual(expected);
const click = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();

async function fill(page: Page, fields: Record<string, string>): Promise<void> {
  for (const [label, text] of Object.entries(fields)) await page.getByLabel(new RegExp(`^${label}`)).fill(text);
}

const submit = (page: Page, button: string, fields: Record<string, string>) =>
  fill(page, fields).then(() => click(page, button));

/** Starts the mail provider behind a link that can be cut, and deploys the forum on three secure nodes. */
async function deploy(project: Project) {
  const source = join(project.path, 'examples/forum');
  const bin = join(project.path, 'node_modules/.bin/kimberlite');
  const functions = join(source, 'server/app.ts');
  const site = join(source, 'site');
  // Not minified, so React's development build runs StrictMode's checks.
  await build({
    entryPoints: [join(source, 'web/main.tsx')],
    outdir: site,
    bundle: true,
    format: 'esm',
  });
  const mailPort = await freePort();
  const provider = project.start(process.execPath, join(source, 'mock-mail.js'), String(mailPort));
  const mailLink = await startProxy({ to: mailPort });
  onTestFinished(mailLink.close);
  const cluster = await createCluster({
    bin,
    format: formatHere,
    secure: true,
    settings: { functions, site, publicTenants: [tenantId], authSigningKey: 'credentials/signing-key.pem' },
    environment: () => ({ MAIL_URL: `http://127.0.0.1:${mailLink.address.port}/`, WEBHOOK_SECRET: secret }),
  });
  onTestFinished(cluster.destroy);
  cluster.startAll();
  await Promise.all([cluster.converged(180_000), provider.prints('Waiting for mail')]);
  await project.run(bin, 'migrate', functions, '--tenant', String(tenantId), ...cluster.flags);

  const credential = (name: string) => readFileSync(join(cluster.directory, 'credentials', name), 'utf8');
  const urlOf = (replica: number) => cluster.endpoints[replica].replace('wss', 'https');
  const statusOfPost = (path: string, headers: object, body: string) =>
    new Promise((resolve, reject) => {
      const options = { method: 'POST', headers, ca: credential('ca.pem'), agent: false };
      request(urlOf(1) + path, options, (response) => resolve(response.resume().statusCode))
        .on('error', reject)
        .end(body);
    });
  const delivered = () =>
    provider.out
      .split('\n')
      .slice(1, -1)
      .map((line) => JSON.parse(line))
      .map(({ to, subject }) => `${to} ${subject}`);
  const tenant = (await cluster.connect(cluster.access)).tenant(tenantId);
  return { cluster, tenant, mailLink, credential, urlOf, statusOfPost, delivered };
}

/** Each user has a browser, because tabs share their cookies. */
async function openTab(certificate: string, url: string) {
  const browser = new Browser();
  onTestFinished(() => browser.stop());
  await browser.start('light', [trustFlag(certificate)]);
  const { page, complaints } = await browser.visit('data:text/html,<p>blank', 'p');
  await page.addInitScript(recordRenders);
  await page.goto(url);
  await shows(page, '#feed h2', 'No posts yet');
  const devTools = await page.context().newCDPSession(page);
  await devTools.send('Network.enable');
  const conditions = { latency: 0, downloadThroughput: -1, uploadThroughput: -1 };
  const setOffline = (offline: boolean) =>
    devTools.send('Network.emulateNetworkConditions', { offline, ...conditions });
  return { page, complaints, setOffline };
}

/** Defines the test of the forum example, which must have been copied to the project's `examples`. */
export function testForum(project: Project): void {
  test(
    'the forum stays consistent and loses no mail through a primary kill and time offline',
    async ({ skip }) => {
      requireBrowser({ skip });
      const { cluster, tenant, mailLink, credential, urlOf, statusOfPost, delivered } = await deploy(project);
      const rowsOf = async (table: string) => (await tenant.table(table).query()).rows;
      // The first tab knows only the node that will be killed.
      const first = await cluster.primary();
      const tabs = await Promise.all([first, (first + 1) % 3].map((n) => openTab(credential('node-0.pem'), urlOf(n))));
      const [ada, bob] = tabs.map(({ page }) => page);
      const mails = ['ada@example.com Welcome, ada', 'bob@example.com Welcome, bob'];
      const titles: string[] = [];
      const draft = async (page: Page, Title: string, Text: string) => {
        await fill(page, { Title, Text });
        titles.unshift(Title);
        const [from, to] = page === ada ? ['ada', 'bob'] : ['bob', 'ada'];
        if (Text.includes(`@${to}`)) mails.push(`${to}@example.com ${from} mentioned you: ${Title}`);
      };
      const post = async (page: Page, title: string, text: string) => {
        await draft(page, title, text);
        await click(page, 'Post');
        expect(await page.locator('#feed h3').allTextContents()).toContain(title);
      };
      const sent = '#feed [aria-busy=false] h3';
      const bothShowAll = async () => {
        await eventually(() => rowsOf('posts')).toHaveLength(titles.length);
        const stored = (await rowsOf('posts')).map(({ title }) => title).reverse();
        expect(stored.toSorted()).toEqual(titles.toSorted());
        for (const page of [ada, bob]) await shows(page, sent, ...stored);
        return stored;
      };
      const checkRenders = async (page: Page) => {
        const renders = await page.evaluate(() => window.renders);
        expect(Math.max(...renders.map(({ feed }) => feed?.length ?? 0))).toBe(titles.length);
        expect(firstInconsistency(renders)).toBeNull();
      };

      // A visitor reads and searches what a member writes.
      await submit(ada, 'Sign up', { Name: 'ada', Email: 'ada@example.com', Password: 'short' });
      await shows(ada, '[role=alert]', 'Password too short');
      await submit(ada, 'Sign up', { Password: password });
      await post(ada, 'Green tea', 'Two minutes at 70 degrees.');
      await post(ada, '<img src=x onerror="alert(1)"> <b>bold</b>', 'Markup stays text.');
      for (const drink of ['Coffee', 'Cocoa', 'Mate', 'Water']) await post(ada, drink, 'How do you take it?');
      await bothShowAll();
      await checkRenders(bob);
      await bob.reload();
      await shows(bob, sent, ...titles.slice(0, 5));
      await bob.getByLabel('Search').pressSequentially('TEA');
      await shows(bob, '#found h3', 'Green tea');
      await submit(bob, 'Sign up', { Name: 'ada', Email: 'bob@example.com', Password: password });
      await shows(bob, '[role=alert]', expect.stringContaining('already taken'));
      await screenshot(bob, 'forum-visitor');
      await submit(bob, 'Sign up', { Name: 'bob' });
      await shows(bob, '#me .user', 'bob');
      const hashes = (await rowsOf('account')).map((account) => account.password);
      expect([...new Set(hashes)]).toEqual(Array(2).fill(expect.stringMatching(/^[0-9a-f]{32}:[0-9a-f]{128}$/)));
      const asVisitor = (name: string) =>
        statusOfPost(`/v1/call/${name}?tenantId=${tenantId}`, { 'content-type': 'application/json' }, '{"name":"ada"}');
      expect(await Promise.all(['me', 'post', 'authRead', 'sendMail'].map(asVisitor))).toEqual([200, 401, 401, 401]);

      // The primary dies with a mail, two posts and a page of the feed on their way.
      await eventually(() => rowsOf('$actions')).toEqual([]);
      mailLink.cut();
      await post(ada, 'Teapots', 'Clay or glass, @bob?');
      await Promise.all([draft(ada, 'Kettles', 'Still there, @bob?'), draft(bob, 'Clay', 'For black tea, @ada.')]);
      const buttons = await Promise.all([ada.$('[type=submit]'), bob.$('[type=submit]'), bob.$('#feed button')]);
      await eventually(() => rowsOf('$actions')).toMatchObject([{ state: 'running' }]);
      const primary = await cluster.primary();
      await cluster.signal(primary, 'SIGSTOP');
      mailLink.restore();
      await Promise.all(buttons.map((button) => button.dispatchEvent('click')));
      await cluster.signal(primary, 'SIGKILL');
      await bothShowAll();
      cluster.start(primary);

      // Both write while one is offline, and a webhook arrives.
      await tabs[1].setOffline(true);
      const away = sleep(offlineMs);
      await post(bob, 'On the train', 'No signal, @ada.');
      await post(bob, 'In a tunnel', 'The tea is cold, @ada.');
      await post(ada, 'Iced tea', 'Try this, @bob.');
      await shows(ada, `${sent} >> nth=0`, 'Iced tea');
      await cluster.converged();
      const donate = (key: string, seconds = Math.floor(Date.now() / 1000)) => {
        const signature = createHmac('sha256', key).update(`${seconds}.name=ada`).digest('hex');
        return statusOfPost('/hooks/donated', { 'x-timestamp': seconds, 'x-signature': signature }, 'name=ada');
      };
      expect([await donate('another secret'), await donate(secret, 1)]).toEqual([401, 401]);
      expect((await rowsOf('user')).map(({ isSupporter }) => isSupporter)).toEqual([false, false]);
      expect([await donate(secret), await donate(secret)]).toEqual([200, 200]);
      mails.push('ada@example.com Thank you for your support');
      await away;
      await shows(bob, '[role=status]', 'offline, 2 to send');
      await shows(bob, '#feed [aria-busy=true] h3', 'In a tunnel', 'On the train');
      await shows(bob, '#members li', 'ada 8', 'bob 3');
      await screenshot(bob, 'forum-offline');
      await tabs[1].setOffline(false);
      expect((await bothShowAll()).slice(0, 3)).toEqual(['In a tunnel', 'On the train', 'Iced tea']);
      await shows(bob, '#members li', 'ada ★ 9', 'bob 3');
      expect(await bob.locator('#found article').count()).toBe(5);
      await screenshot(bob, 'forum-online');

      await click(ada, 'Sign out');
      await click(ada, 'I have an account');
      await submit(ada, 'Sign in', { Email: 'ada@example.com', Password: 'wrong horse' });
      await shows(ada, '[role=alert]', 'Invalid email or password');
      await submit(ada, 'Sign in', { Password: password });
      await shows(ada, '#me > p', 'ada ★ · posts: 9');

      await eventually(() => rowsOf('$actions')).toEqual([]);
      await eventually(() => delivered().sort()).toEqual(mails.sort());
      for (const page of [ada, bob]) await checkRenders(page);

      // A session survives a reload but not its revocation, and a failed live query shows its error.
      await bob.reload();
      await shows(bob, '#me .user', 'bob');
      const json = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
      await bob.evaluate((init) => fetch('/api/auth/revoke-sessions', init), json);
      await shows(bob, 'form h2', 'Join to post');
      await tenant.dropTable('posts');
      await shows(ada, 'main > [role=alert]', expect.any(String));
      const isExpected = (line: string) =>
        /WebSocket connection to .* failed|Failed to load resource|^request: https:[/\d.:]+(main\.js|api\/auth\/.*)?$/.test(
          line,
        );
      expect(tabs.flatMap(({ complaints }) => complaints).filter((line) => !isExpected(line))).toEqual([]);
    },
    300_000 + offlineMs,
  );
}
