import { join } from 'node:path';
import type { Database } from '@kimberlite/client';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { Browser, pixelsOf, requireBrowser } from '../../support/browser.ts';
import { cli } from '../../support/cli.ts';
import { clusterForTest, startCluster, type TestCluster } from '../../support/cluster.ts';
import { writeModules } from '../machine/modules.ts';

// The dashboard of real nodes in a real browser. The last test stops the cluster.

vi.setConfig({ testTimeout: 120_000 });

const markup = '<img src=x onerror=alert(1)></script>';
const patiently = { timeout: 30_000 };
const browser = new Browser();
let cluster: TestCluster;
let db: Database;

async function createData(): Promise<void> {
  await db.createTenant({ tenantId: 1, name: markup });
  const columns = { id: 'int', name: 'text?', big: 'int?', photo: 'bytes?', chart: 'json?', at: 'timestamp?' } as const;
  const wide = Object.fromEntries(Array.from({ length: 40 }, (_, i) => [`column_${'n'.repeat(50)}${i}`, 'int?']));
  await db.tenant(1).createTable('patients', { columns: { ...columns, ...wide }, primaryKey: ['id'] });
  await db.tenant(1).createIndex('patients', 'by_name', { columns: ['big'] });
  const patients = db.tenant(1).table('patients');
  await patients.insert({
    id: 0,
    name: markup,
    big: 2n ** 63n - 1n,
    photo: new Uint8Array(2048),
    chart: { markup },
    at: 1,
  });
  await patients.insert({ id: 1, name: `\u202e${'x'.repeat(50_000)}end` });
  await Promise.all(Array.from({ length: 60 }, (_, i) => patients.insert({ id: i + 2, name: 'before' })));
  await patients.update({ id: 55 }, { name: markup });
}

beforeAll(async () => {
  cluster = await startCluster({ settings: { logLevel: 'warn' } });
  await browser.start();
  db = await cluster.connect();
  await createData();
}, 90_000);
beforeEach(requireBrowser);
afterAll(async () => {
  await browser.stop();
  await cluster?.destroy();
});

const adminUrl = (replica: number): string => cluster.adminUrl(replica);

/** Fails the test if the page throws, breaks its content security policy or asks anything but a node. */
async function visit(fragment: string, ready: string, replica = 0): Promise<Page> {
  const { page, complaints } = await browser.visit(`${adminUrl(replica)}/${fragment}`, ready);
  onTestFinished(async () => {
    await page.close();
    const isOfNode = (line: string): boolean => [0, 1, 2].some((each) => line.includes(`${adminUrl(each)}/`));
    const strays = complaints.filter((line) => line.startsWith('request') && !isOfNode(line));
    expect([...strays, ...complaints.filter((line) => /^uncaught|Security Policy/.test(line))]).toEqual([]);
  });
  return page;
}

const card = (page: Page, name: string) => page.getByRole('region', { name });
const overflowPx = (page: Page): Promise<number> =>
  page.evaluate(() => document.documentElement.scrollWidth - innerWidth);

/** Reaches a control with the Tab key alone, and presses Enter on it. */
async function pressByKeyboard(
  page: Page,
  role: 'link' | 'button' | 'textbox',
  name: string,
  text = '',
): Promise<void> {
  const control = await page.getByRole(role, { name, exact: true }).elementHandle();
  for (let tabs = 0; !(await control?.evaluate((element) => element === document.activeElement)); tabs++) {
    expect(tabs, `Tab reaches ${name}`).toBeLessThan(100);
    await page.keyboard.press('Tab');
  }
  await page.keyboard.type(text);
  await page.keyboard.press('Enter');
}

test('the page loads nothing external, and carries the licences of its libraries', async () => {
  const html = await (await fetch(adminUrl(0))).text();
  expect(html).not.toMatch(/(src|href)="(https?:)?\/\//);
  for (const part of ['lang="en"', 'name="viewport"', 'Jason Miller', 'Leon Sorokin']) expect(html).toContain(part);
});

test('shows the verdict, links, load, capacity and past events, also on a dark phone', async () => {
  const page = await visit('', '#summary.good');
  await expect
    .poll(() => card(page, 'Verdict').textContent(), patiently)
    .toMatch(/is primary in view \d+; 3 of 3 are normal.*Can commitYesCan lose1 nodeStatesAgree/);
  expect(await page.locator('#replicas tr').count()).toBe(3);
  expect(await page.locator('#replicas').locator('..').locator('th[scope=col]').count()).toBe(11);
  await expect.poll(() => page.locator('.matrix td', { hasText: /\d m?s/ }).count(), patiently).toBe(6);
  await card(page, 'Capacity')
    .locator('[data-label=State]', { hasText: /iB of \d+ .iB/ })
    .first()
    .waitFor();
  expect(await page.locator('[data-label=Cache]').first().textContent()).toMatch(/B of [\d.]+ .iB/);
  expect(await page.locator('[data-label=Misses]').first().textContent()).toMatch(/^\d/);
  await page.locator('#events', { hasText: 'Replica 2 started' }).waitFor();

  await page.getByText('No network backup reported').waitFor();
  await cli(['backup', '--endpoints', cluster.endpoints.join(), join(cluster.directory, 'backup')]);
  await page.getByText('Last backup: ').waitFor();

  await page.locator('#replicas th span').first().selectText();
  const selected = () => page.evaluate(() => getSelection()?.toString());
  const address = await selected();
  expect(address).toContain('ws://');
  const writeAndRead = async (): Promise<string | null> => {
    await db.tenant(1).table('patients').update({ id: 2 }, { big: 1 });
    return page.locator('.pair').first().textContent();
  };
  await expect.poll(writeAndRead, patiently).toMatch(/Commands [1-9].*Write p99 [\d.]+ m?s.*Sync p99 [\d.]+ m?s/);
  expect(await selected(), 'a selection survives the updates').toBe(address);

  await page.setViewportSize({ width: 375, height: 700 });
  await page.emulateMedia({ colorScheme: 'dark' });
  expect(await page.evaluate(() => getComputedStyle(document.body).backgroundColor)).toBe('rgb(15, 18, 21)');
  await expect.poll(async () => (await pixelsOf(page, '--first')).length, patiently).toBeGreaterThan(0);
  expect(await overflowPx(page)).toBe(0);
});

test('shows a node without the newer routes, and its warning as text', async () => {
  const page = await visit('', '#summary.good');
  const headers = { 'access-control-allow-origin': adminUrl(0) };
  const { health: _, ...row } = await (await fetch(`${adminUrl(1)}/status`)).json();
  const json = { ...row, stateHash: '', warnings: [{ code: 'Test', message: markup }] };
  await page.route(`${adminUrl(1)}/**`, (route) =>
    route.fulfill(route.request().url().endsWith('/status') ? { headers, json } : { headers, status: 404 }),
  );
  await page.locator('#warnings', { hasText: `Warning from replica 1 (Test): ${markup}` }).waitFor();
  expect(await page.locator('#replicas tr').nth(1).textContent()).toContain('normal');
  await expect.poll(() => page.locator('.matrix td.unknown').count(), patiently).toBe(2);
  expect(await page.locator('img').count()).toBe(0);
});

test('shows epoch and view apart, and a state that differs at a common op', async () => {
  const page = await visit('', '#summary.good');
  await page.locator('#states', { hasText: /^States agree at op \d+: hash \w{8} on replicas 0, 1, 2\.$/ }).waitFor();
  for (const replica of [0, 1, 2]) {
    const overview = await (await fetch(`${adminUrl(replica)}/overview`)).json();
    const recentHashes = [{ op: 64, hash: replica === 1 ? 'bb' : 'aa' }];
    const status = { ...overview.status, view: 50_000_000_002, stateHashOp: 70 + replica, recentHashes };
    const headers = { 'access-control-allow-origin': adminUrl(0) };
    await page.route(`${adminUrl(replica)}/overview*`, (route) =>
      route.fulfill({ headers, json: { ...overview, status } }),
    );
  }
  const differs = 'States differ at op 64: hash aa on replicas 0, 2; bb on replica 1.';
  await page.locator('#summary.bad', { hasText: differs }).waitFor();
  const column = (label: string) => page.locator(`#replicas [data-label=${label}]`).allTextContents();
  expect(await column('State')).toEqual(['agrees', 'differs', 'agrees']);
  expect([await column('Epoch'), await column('View')]).toEqual([Array(3).fill('5'), Array(3).fill('2')]);
});

test('sums the runs of each function over the nodes, and warns of differing modules', async () => {
  const page = await visit('', '#summary.good');
  expect(await card(page, 'Functions').count()).toBe(0);
  for (const replica of [0, 1, 2]) {
    const overview = await (await fetch(`${adminUrl(replica)}/overview`)).json();
    const status = { ...overview.status, functionsHash: replica === 1 ? 'bb' : 'aa' };
    const functions = [{ name: 'order', kind: 'mutation', ok: 4, rejected: 3, refused: 2, failed: 1, tookMs: 5 }];
    const headers = { 'access-control-allow-origin': adminUrl(0) };
    await page.route(`${adminUrl(replica)}/overview*`, (route) =>
      route.fulfill({ headers, json: { ...overview, status, functions } }),
    );
  }
  await card(page, 'Functions').getByText('aa on replicas 0, 2; bb on replica 1').waitFor();
  const cells = await card(page, 'Functions').locator('td').allTextContents();
  expect(cells).toEqual(['mutation', '30', '9', '6', '3', '0.5 ms', '15 ms']);
});

test('shows references, checks and allowed values, and finds a row by a decimal', async () => {
  await db.exec({
    type: 'CreateTable',
    tenantId: 1,
    table: 'fees',
    columns: { amount: 'decimal', patientId: 'int?', kind: { type: 'text?', values: ['visit', markup] } },
    primaryKey: ['amount'],
    references: { patient: { columns: ['patientId'], table: 'patients', onDelete: 'cascade' } },
    checks: { named: { kind: { ne: markup } } },
  });
  await db.tenant(1).table('fees').insert({ amount: '19.9', kind: 'visit' });
  const page = await visit('#data?tenant=1&table=fees', '.rows');
  await page.setViewportSize({ width: 375, height: 700 });
  expect(await card(page, 'Schema').textContent()).toContain(`kindtext, nullable, one of "visit", "${markup}"`);
  expect(await card(page, 'References').locator('td').allTextContents()).toEqual(['patientId', 'patients', 'cascade']);
  expect(await card(page, 'References').getByRole('link').getAttribute('href')).toBe('#data?tenant=1&table=patients');
  expect(await card(page, 'Checks').textContent()).toContain(`named{"kind":{"ne":"${markup}"}}`);
  expect([await overflowPx(page), await page.locator('img').count()]).toEqual([0, 0]);
  await pressByKeyboard(page, 'textbox', 'amount', '19.90');
  await page.locator('#row', { hasText: 'visit' }).waitFor();
  await page.locator('#history > li', { hasText: 'Inserted' }).waitFor();
});

test('browses to a row and its history by keyboard, on a phone, without a write', async () => {
  const state = async () => {
    const { rows, position } = await db.query({ tenantId: 0, table: '$sessions', select: ['client', 'requestNumber'] });
    return { rows, position };
  };
  const before = await state();
  const page = await visit('', '#summary');
  await page.setViewportSize({ width: 375, height: 700 });
  await pressByKeyboard(page, 'link', 'Data');
  await pressByKeyboard(page, 'link', markup);
  await pressByKeyboard(page, 'link', 'patients');
  const rows = page.locator('.rows tbody tr');
  await rows.nth(49).waitFor();
  const cells = async (row: number) => (await rows.nth(row).locator('td').allTextContents()).slice(0, 6);
  const photo = expect.stringMatching(/^2 KiB A+…$/);
  const at = '1970-01-01T00:00:00.000001Z';
  expect(await cells(0)).toEqual([markup, '9223372036854775807', photo, JSON.stringify({ markup }), at, 'null']);
  expect((await cells(1))[0]).toMatch(/^\\u202ex{79}…$/);
  expect(await card(page, 'Schema').textContent()).toContain('photobytes, nullable');
  expect(await card(page, 'Indexes').textContent()).toMatch(/by_name\s*big62ready/);
  expect([await overflowPx(page), await page.locator('img').count()]).toEqual([0, 0]);

  await pressByKeyboard(page, 'button', 'Next');
  await expect.poll(() => rows.count(), patiently).toBe(12);
  await pressByKeyboard(page, 'link', '55');
  const changes = page.locator('#history > li');
  await changes.first().waitFor();
  expect(await changes.locator('b').allTextContents()).toEqual(['Updated', 'Inserted']);
  expect(await changes.first().locator('dl').textContent()).toBe(`namebefore → ${markup}`);
  expect([await overflowPx(page), await page.locator('img').count()]).toEqual([0, 0]);

  await pressByKeyboard(page, 'link', (await changes.last().getByRole('link').textContent()) ?? '');
  await pressByKeyboard(page, 'textbox', 'id', '55');
  await page.locator('#row', { hasText: 'before' }).waitFor();
  await page.goto(`${adminUrl(0)}/#data?tenant=1&table=patients&key=1`);
  await page.locator('#row').getByText('Show all 50,004 characters').click();
  await page.locator('#row', { hasText: 'xend' }).waitFor();
  expect(await state()).toEqual(before);
});

test('shows defaults, projections and past values by their own types', async () => {
  const tenantId = Number.MAX_SAFE_INTEGER;
  const [due, id, amount] = ['2030-01-01T00:00:00.000001Z', 'a\u202eb', `-${'8'.repeat(37)}.5`];
  const columns = {
    id: 'text',
    due: { type: 'timestamp', default: due },
    tags: { type: 'json', default: ['a'] },
    amount: 'decimal',
    x: 'float',
    y: 'int',
  };
  await db.createTenant({ tenantId, name: 'last' });
  for (const command of [
    { type: 'CreateTable', columns, primaryKey: ['id'] },
    { type: 'Insert', row: { id, amount, x: 1.5, y: 7 } },
    { type: 'AlterTable', drop: ['x', 'y'], rename: { due: 'until' } },
    { type: 'AlterTable', add: { x: 'timestamp?', y: 'timestamp?' } },
    { type: 'CreateIndex', index: 'by_id', columns: ['id'], ignoreCase: true },
    {
      type: 'CreateProjection',
      projection: 'p',
      groupBy: ['until'],
      aggregates: { n: 'count', last: { max: 'until' } },
    },
  ])
    await db.exec({ tenantId, table: 't', ...command });
  const page = await visit('#data', 'text=Open tenant');
  await pressByKeyboard(page, 'textbox', 'Tenant id', String(tenantId));
  await page.getByRole('link', { name: 'p', exact: true }).click();
  await page.locator('.rows').waitFor();
  expect(await page.locator('.rows bdi').allTextContents()).toEqual([due, due, '1']);

  await page.goBack();
  await page.getByRole('link', { name: 't', exact: true }).click();
  expect(await card(page, 'Schema').textContent()).toContain(`default: ${due}tagsjsondefault: ["a"]`);
  expect(await card(page, 'Indexes').textContent()).toContain('ignores case');
  expect(await page.getByText(amount).evaluate((cell) => cell.scrollWidth - cell.clientWidth)).toBe(0);

  await page.locator('.rows a').click();
  await page.locator('#history').waitFor();
  expect(await page.locator('#history dd').allTextContents()).toEqual(['a\\u202eb', due, '["a"]', amount, '1.5', '7']);
  expect(await page.locator('main').textContent()).not.toContain('\u202e');
});

test('says when history is no longer retained, and what is wrong with a link', async () => {
  await db.exec({ type: 'SetRetention', tenantId: 1, retainBytes: 1 });
  // History is trimmed in chunks, as the tenant writes.
  for (const letter of 'abc')
    await db
      .tenant(1)
      .table('patients')
      .update({ id: 1 }, { name: letter.repeat(50_000) });
  const page = await visit('#data?tenant=1&table=patients&key=55', 'text=changes to this row are no longer retained');
  const expected = {
    'tenant=1&table=patients&at=4': 'not in the retained history',
    'tenant=1&table=patients&key=999': 'No row has this key',
    'tenant=1&table=patients&key=x': 'must be a whole number',
    'tenant=1&table=other': 'no table or projection named "other"',
    'tenant=1&table=patients&at=2024-01-31': '"at" must be a whole number',
    'tenant=one': '"tenant" must be a whole number',
    'tenant=9': 'Tenant 9 does not exist',
  };
  for (const [query, text] of Object.entries(expected)) {
    await page.goto(`${adminUrl(0)}/#data?${query}`);
    await page.getByText(text).waitFor();
  }
});

test('sorts, searches and pages the tenants, with their names as text', async () => {
  const ids = Array.from({ length: 60 }, (_, i) => 1000 + i);
  await Promise.all(ids.map((tenantId) => db.createTenant({ tenantId, name: `shop ${tenantId}` })));
  await db.exec({ type: 'FreezeTenant', tenantId: 1007, frozen: true });
  const page = await visit('#tenants', '.tenants');
  const shown = () => page.getByRole('rowheader').allTextContents();
  await pressByKeyboard(page, 'button', 'Id');
  await expect.poll(() => page.locator('tbody tr').first().textContent(), patiently).toContain(markup);
  await page.getByRole('searchbox').fill('SHOP 10');
  await expect.poll(shown, patiently).toEqual(ids.slice(0, 50).map(String));
  await page.getByRole('button', { name: 'Next' }).click();
  await expect.poll(shown, patiently).toEqual(ids.slice(50).map(String));
  await page.getByRole('searchbox').fill('frozen');
  await expect.poll(shown, patiently).toEqual(['1007']);
  await page.setViewportSize({ width: 375, height: 700 });
  expect(await overflowPx(page)).toBeLessThanOrEqual(0);
});

test("sums each tenant's channels over the nodes, and names a node that it cannot count", async () => {
  expect(await (await fetch(`${adminUrl(1)}/channels`)).json()).toEqual({ replica: 1, total: 0, channels: [] });
  const page = await visit('', '#summary.good');
  const headers = { 'access-control-allow-origin': adminUrl(0) };
  const chat = { tenantId: 1, name: 'chat', subscribers: 600, present: 20 };
  const answer = (replica: number, response: object) =>
    page.route(`${adminUrl(replica)}/channels`, (route) => route.fulfill({ headers, ...response }));
  await answer(0, { json: { total: 2, channels: [{ ...chat, tenantId: 2, name: markup }, chat] } });
  await answer(1, { json: { total: 2, channels: [chat, { ...chat, tenantId: 2, subscribers: 30 }] } });
  // A node of release 0.6.0 has neither the route nor any subscriber.
  await answer(2, { status: 404 });
  await page.getByRole('link', { name: 'Tenants' }).click();
  const channels = card(page, 'Channels');
  await channels.waitFor();
  expect(await channels.locator('tbody :is(th, td)').allTextContents()).toEqual(
    [
      ['chat', '1', '1,200', '40'],
      [markup, '2', '600', '20'],
      ['chat', '2', '30', '20'],
    ].flat(),
  );
  expect(await channels.locator('.wait, img').count()).toBe(0);
  await answer(2, { status: 503, json: {} });
  await channels.getByText('subscribers of replica 2 are not counted').waitFor();
  await page.setViewportSize({ width: 375, height: 700 });
  expect(await overflowPx(page)).toBeLessThanOrEqual(0);
});

test('says that a custom state machine has no tables', async () => {
  const settings = { machine: writeModules(cluster.directory).v1, logLevel: 'warn' };
  const single = await clusterForTest({ nodes: 1, settings });
  const { page } = await browser.visit(`${single.adminUrl(0)}/`, '#summary.good');
  onTestFinished(() => page.close());
  await page.getByRole('link', { name: 'Data' }).click();
  await page.getByText('runs a custom state machine').waitFor();
});

test('keeps working when the primary that served it dies, and reports when all nodes are down', async () => {
  const primary = await cluster.primary();
  const [second = 0, third = 0] = [0, 1, 2].filter((replica) => replica !== primary);
  const page = await visit('', '#summary.good', primary);
  const summary = (text: string) => page.locator('#summary', { hasText: text }).waitFor();
  const unreachable = page.locator('#replicas tr', { hasText: 'not reachable' });
  await cluster.signal(primary, 'SIGKILL');
  await summary('2 of 3 are normal, writes will stop');
  await expect.poll(() => unreachable.allTextContents(), patiently).toEqual([expect.stringMatching(`^${primary} `)]);
  await page
    .locator('#events li', { hasText: `Lost the connection to replica ${primary}` })
    .first()
    .waitFor();
  await expect.poll(() => page.locator('.matrix td.bad').count(), patiently).toBe(2);
  await page.getByRole('link', { name: 'Data' }).click();
  await page.getByText(markup).waitFor();

  await cluster.signal(second, 'SIGKILL');
  await page.getByText('Refresh').click();
  await page.getByText('may be out of date').waitFor();
  expect(await page.getByText(markup).count()).toBe(1);

  await page.getByRole('link', { name: 'Cluster' }).click();
  await cluster.signal(third, 'SIGKILL');
  await summary('No node answers');
  await unreachable.nth(2).waitFor();
});
