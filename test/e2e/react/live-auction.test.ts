import { cpSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import type { Page } from 'playwright-core';
import { expect, onTestFinished, test } from 'vitest';
import { Browser, requireBrowser, screenshot, trustFlag } from '../../support/browser.ts';
import { cli } from '../../support/cli.ts';
import { createCluster } from '../../support/cluster.ts';
import { linkLibraries } from '../../support/example-libraries.ts';
import { directoryForTest, repository } from '../../support/files.ts';
import { until } from '../../support/wait.ts';

// Uses docs/examples/live-auction in Chromium, as three users of a secure cluster.

const tenantId = 105;
const hourMs = 3_600_000;
const log = '[role=log] p';
const online = '#members .online';

const eventually = (read) => expect.poll(read, { timeout: 45_000 });
const textsOf = (page: Page, selector: string) => page.locator(selector).allTextContents();
const shows = (page: Page, selector: string, ...expected: unknown[]) =>
  eventually(() => textsOf(page, selector)).toEqual(expected);

async function submit(page: Page, button: string, fields: Record<string, string> = {}): Promise<void> {
  for (const [label, text] of Object.entries(fields)) await page.getByLabel(label).fill(text);
  await page.getByRole('button', { name: button, exact: true }).click();
}

async function deploy() {
  const source = directoryForTest();
  cpSync(join(repository, 'docs/examples/live-auction'), source, { recursive: true });
  linkLibraries(source);
  symlinkSync(repository, join(source, 'node_modules/kimberlite'));
  const [functions, site] = [join(source, 'server/app.ts'), join(source, 'site')];
  // Not minified, so React's development build runs StrictMode's checks. The alias gives the hooks the page's React.
  await build({
    entryPoints: ['web/main.tsx'],
    absWorkingDir: source,
    alias: { react: 'react' },
    outdir: site,
    bundle: true,
    format: 'esm',
    jsx: 'automatic',
  });
  const cluster = await createCluster({
    secure: true,
    settings: { functions, site, publicTenants: [tenantId], authSigningKey: 'credentials/signing-key.pem' },
  });
  onTestFinished(cluster.destroy);
  cluster.startAll();
  await cluster.converged(180_000);
  expect(await cli(['migrate', functions, '--tenant', String(tenantId), ...cluster.flags])).toMatchObject({ code: 0 });
  return cluster;
}

/** Each user has a browser, because tabs share their cookies. The device's clock is wrong by `skewMs`. */
async function signUp(certificate: string, url: string, Name: string, skewMs: number) {
  const browser = new Browser();
  browser.cachesPages = true;
  onTestFinished(() => browser.stop());
  await browser.start('light', [trustFlag(certificate)]);
  const { page, complaints } = await browser.visit('data:text/html,<p>blank', 'p');
  await page.addInitScript((skewMs) => {
    const now = Date.now;
    window.Date = new Proxy(Object.assign(Date, { now: () => now() + skewMs }), {
      construct: (Real, args) => new Real(...(args.length > 0 ? args : [Real.now()])),
    });
  }, skewMs);
  /** Each frame that the page has received, and the port to which it last sent its cursor. */
  const wire = { received: [] as string[], cursorPort: '' };
  page.on('websocket', (socket) => {
    socket.on('framereceived', ({ payload }) => wire.received.push(String(payload)));
    socket.on('framesent', ({ payload }) => {
      if (String(payload).includes('cursor')) wire.cursorPort = new URL(socket.url()).port;
    });
  });
  await page.goto(url);
  await submit(page, 'Sign up', { Name, Email: `${Name}@example.com`, Password: 'correct horse' });
  await page.getByText(`Sign out ${Name}`).waitFor();
  return { page, complaints, wire };
}

/** Starts to note each change of the texts that `selector` finds. Returns a function that reads the notes. */
async function record(page: Page, selector: string): Promise<() => Promise<string[]>> {
  const notes = await page.evaluateHandle((selector) => {
    const notes = [];
    const note = () => {
      const text = [...document.querySelectorAll(selector)]
        .map((each) => each.textContent)
        .sort()
        .join();
      if (notes.at(-1) !== text) notes.push(text);
    };
    new MutationObserver(note).observe(document, { subtree: true, childList: true, attributes: true });
    note();
    return notes;
  }, selector);
  return () => notes.jsonValue();
}

/** Moves the mouse to these percentages of the stage. */
async function point(page: Page, x: number, y: number): Promise<void> {
  const box = await page.locator('#stage').boundingBox();
  await page.mouse.move(box.x + (box.width * x) / 100, box.y + (box.height * y) / 100);
}

const showsCursors = (page: Page, ...expected: string[]) =>
  eventually(() =>
    page.$$eval('.cursor', (all) =>
      all
        .map(({ textContent, style }) =>
          [textContent, ...[style.left, style.top].map((at) => Math.round(parseFloat(at)))].join(' '),
        )
        .sort(),
    ),
  ).toEqual(expected);

test('three users bid, chat and point through a killed primary and a removal', async ({ skip }) => {
  requireBrowser({ skip });
  const cluster = await deploy();
  const certificate = readFileSync(join(cluster.directory, 'credentials/node-0.pem'), 'utf8');
  const urlOf = (replica: number) => cluster.endpoints[replica].replace('wss', 'https');
  const first = await cluster.primary();
  const users = await Promise.all([
    signUp(certificate, urlOf(first), 'Ada', 0),
    signUp(certificate, urlOf((first + 1) % 3), 'Bob', 5 * hourMs),
    signUp(certificate, urlOf((first + 2) % 3), 'Cy', -7 * hourMs),
  ]);
  const pages = users.map(({ page }) => page);
  const [ada, bob, cy] = pages;
  const showsOnline = (page: Page, ...names: string[]) =>
    eventually(async () => (await textsOf(page, online)).sort()).toEqual(names);

  // Only a member sees the room.
  await submit(ada, 'Sell', { Title: 'A Ming teapot', seconds: '3000' });
  // A page may subscribe on any node. Ada's must use the one that will be killed.
  await until('Ada subscribes on the primary', async () => {
    await showsOnline(ada, 'Ada');
    const url = new URL('/?lot=1', urlOf(await cluster.primary()));
    if (users[0].wire.cursorPort === url.port) return true;
    await ada.goto(url.href);
    return false;
  });
  await cy.goto(`${cy.url()}?lot=1`);
  await shows(cy, '[role=alert]', 'Join this lot from the list first.');
  await cy.getByText('Live auction').click();
  await cy.getByText('A Ming teapot').waitFor();
  await screenshot(cy, 'live-auction-lobby');
  await Promise.all([bob, cy].map((page) => submit(page, 'Join')));
  for (const page of pages) await showsOnline(page, 'Ada', 'Bob', 'Cy');
  const presences = await Promise.all(pages.map((page) => record(page, online)));
  const notices = await Promise.all(pages.map((page) => record(page, '#notice')));

  // The countdown follows the cluster's clock, also on a device whose own is hours wrong.
  const tenant = (await cluster.connect(cluster.access)).tenant(tenantId);
  const closesAtMs = (await tenant.table('lots').get({ id: 1 })).closesAt / 1_000;
  const skewHours = await Promise.all(
    pages.map(async (page) => ((await page.evaluate('+new Date()')) - Date.now()) / hourMs),
  );
  expect(skewHours.map((hours) => Math.abs(Math.round(hours)))).toEqual([0, 5, 7]);
  for (const page of pages)
    await eventually(async () => {
      const [minutes, seconds] = (await page.locator('time').textContent()).split(':').map(Number);
      return Math.abs(minutes * 60 + seconds - (closesAtMs - Date.now()) / 1_000);
    }).toBeLessThan(10);

  // Bids, chat and cursors.
  const lines = ['Bob bids $10', 'Cy bids $25', 'Ada <b>No</b> cracks, I promise.'];
  await submit(bob, 'Bid', { Price: '10' });
  await shows(cy, 'output', '$10');
  await submit(cy, 'Bid', { Price: '10' });
  await shows(cy, '[role=alert]', 'Bid more than the current price.');
  await submit(cy, 'Bid', { Price: '25' });
  await shows(bob, '#notice', 'You were outbid: A Ming teapot is at $25.');
  await submit(ada, 'Send', { Message: '<b>No</b> cracks, I promise.' });
  for (const page of pages) await shows(page, log, ...lines);
  await Promise.all([point(ada, 20, 30), point(bob, 50, 90), point(cy, 75, 60)]);
  await showsCursors(bob, 'Ada 20 30', 'Cy 75 60');
  await showsCursors(ada, 'Bob 50 90', 'Cy 75 60');
  await screenshot(bob, 'live-auction-outbid');

  // The primary dies while everyone writes.
  const primary = await cluster.primary();
  const write = (page: Page, from: number) =>
    page.getByLabel('Message').evaluate((input, from) => {
      for (let n = from; n < from + 5; n++) Object.assign(input, { value: `#${n}` }).form.requestSubmit();
    }, from);
  await Promise.all(pages.map((page) => write(page, 0)));
  await cluster.signal(primary, 'SIGSTOP');
  await Promise.all(pages.map((page) => write(page, 5)));
  await cluster.signal(primary, 'SIGKILL');
  await Promise.all(pages.map((page) => write(page, 10)));
  await submit(bob, 'Bid', { Price: '40' });
  await eventually(() => textsOf(ada, log)).toHaveLength(lines.length + 46);
  lines.push(...(await textsOf(ada, log)).slice(lines.length));
  for (const name of ['Ada', 'Bob', 'Cy'])
    expect(lines.filter((line) => line.startsWith(`${name} #`))).toEqual(
      Array.from({ length: 15 }, (_, n) => `${name} #${n}`),
    );
  for (const page of pages) await shows(page, log, ...lines);
  await shows(cy, '#notice', 'You were outbid: A Ming teapot is at $40.');
  await Promise.all([point(ada, 10, 10), point(bob, 30, 80), point(cy, 80, 20)]);
  await showsCursors(cy, 'Ada 10 10', 'Bob 30 80');
  await showsCursors(ada, 'Bob 30 80', 'Cy 80 20');
  expect(await presences[2]()).toEqual(['Ada,Bob,Cy']);
  await screenshot(ada, 'live-auction-seller');

  // The seller removes a member, whose connection then gets nothing more of the room.
  await ada.locator('#members form', { hasText: 'Cy' }).getByText('Remove').click();
  await submit(ada, 'Send', { Message: 'Between us: it leaks.' });
  lines.push('Cy was removed', 'Ada Between us: it leaks.');
  for (const page of [ada, bob]) await shows(page, log, ...lines);
  await shows(cy, '[role=alert]', 'The seller has removed you from this room.');
  await showsCursors(ada, 'Bob 30 80');
  await screenshot(cy, 'live-auction-removed');
  expect(await Promise.all(notices.map((read) => read()))).toEqual([
    [''],
    ['', 'You were outbid: A Ming teapot is at $25.'],
    ['', 'You were outbid: A Ming teapot is at $40.'],
  ]);
  // After a view change, the killed node may be the one that served Cy's page.
  await cy.goto(urlOf((primary + 1) % 3));
  await submit(cy, 'Join');
  await shows(cy, '[role=alert]', 'The seller has removed you from this room.');
  const got = (text: string) => users.map(({ wire }) => wire.received.some((frame) => frame.includes(text)));
  expect(['I promise', 'was removed', 'it leaks', '@example.com'].map(got)).toEqual([
    [true, true, true],
    [true, true, false],
    [true, true, false],
    [false, false, false],
  ]);
  expect(await presences[1]()).toEqual(['Ada,Bob,Cy', 'Ada,Bob']);

  // A tab that closes or navigates leaves at once: before one whose connection broke earlier, and which may return.
  const [closing, leaving] = [await bob.context().newPage(), await bob.context().newPage()];
  const liveUrl = `${urlOf((primary + 1) % 3)}/?lot=1`;
  for (const [index, tab] of [closing, leaving].entries()) {
    await tab.goto(liveUrl);
    await point(tab, 60 + 10 * index, 50);
  }
  await showsCursors(ada, 'Bob 30 80', 'Bob 60 50', 'Bob 70 50');
  await bob.evaluate('WebSocket.prototype.send = function () { this.close(4000); }; 0');
  await point(bob, 1, 1);
  await Promise.all([closing.close(), leaving.evaluate('location.assign("/")')]);
  await showsCursors(ada, 'Bob 30 80');
  await leaving.getByText('A Ming teapot').waitFor();
  await leaving.evaluate('history.back()');

  // A timer closes a lot.
  await cy.goto(urlOf((primary + 1) % 3));
  await submit(cy, 'Sell', { Title: 'A chipped cup', seconds: '1' });
  await shows(cy, 'time', 'Not sold');

  // The page that the browser kept has returned with its cursor, and the broken tab has left. The dead node's entries
  // expire about now, which must not show either.
  await showsCursors(ada, 'Bob 70 50');
  expect(await presences[0]()).toEqual(['Ada,Bob,Cy', 'Ada,Bob']);

  const isExpected = (line: string) => /WebSocket connection to .* failed|^request: https:\/\/127\.0\.0\.1:/.test(line);
  expect(users.flatMap(({ complaints }) => complaints).filter((line) => !isExpected(line))).toEqual([]);
}, 300_000);
