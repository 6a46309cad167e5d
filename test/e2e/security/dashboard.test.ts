import { sign } from 'node:crypto';
import { startNode } from '@kimberlite/node';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { dashboardPage } from '../../../packages/dashboard/src/page.ts';
import { Browser, requireBrowser } from '../../support/browser.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';

const browser = new Browser();
let cluster;
let db;

beforeAll(async () => {
  cluster = await SecureCluster.format(3);
  for (const replica of cluster.replicas) {
    // These nodes advertise http:// and ws://, as during a migration.
    const config = cluster.config(replica, { tlsMode: 'prefer' });
    cluster.nodes.push(await startNode({ config, journal: { write() {} }, pages: { '/': dashboardPage } }));
  }
  await Promise.all([cluster.settled(), browser.start('light', ['--ignore-certificate-errors'])]);
  db = await cluster.connect();
  for (const id of [1, 2]) await (await createNotes(db, id)).insert({ id, text: `secret of ${id}` });
});
beforeEach(requireBrowser);
afterAll(async () => {
  await browser.stop();
  await cluster?.close();
});

/** Fails the test if the page throws, connects without TLS or puts a token in a URL. */
async function visit() {
  const origin = `https://127.0.0.1:${cluster.basePort + 20}`;
  const { page, complaints } = await browser.visit(`${origin}/`, '[type=password]');
  page.on('websocket', (socket) => complaints.push(`socket: ${socket.url()}`));
  onTestFinished(async () => {
    await page.close();
    expect([...complaints, page.url()].filter((line) => /uncaught|http:|ws:|eyJ/.test(line))).toEqual([]);
  });
  const shows = (text) => page.getByText(text).first().waitFor();
  const enter = async (token, expected) => {
    await page.getByLabel('Access token').fill(token);
    await page.keyboard.press('Enter');
    await shows(expected);
  };
  const stored = () => page.evaluate(() => sessionStorage.length + localStorage.length);
  return { page, complaints, origin, shows, enter, stored };
}

test('the dashboard asks for a token and keeps it until the user signs out', async () => {
  const { page, shows, enter, stored } = await visit();
  await enter('“quoted”', 'That is not a token');
  await enter(`${await cluster.token()}x`, 'The token was refused');
  await enter(` ${await cluster.token({ role: 'read' })} `, '3 of 3 are normal');
  await page.reload();
  await shows('3 of 3 are normal');
  await page.getByText('Sign out').click();
  await shows('requires a token');
  expect(await stored()).toBe(0);
});

test('the Cluster page shows when the certificates expire, and how far the archive lags', async () => {
  const { page, enter, shows } = await visit();
  await enter(await cluster.token({ role: 'read' }), '3 of 3 are normal');
  expect(await page.locator('td[data-label="Certificate"]').allInnerTexts()).toEqual(Array(3).fill('729 days left'));
  expect(await page.getByText('Archive lag').count()).toBe(0);
  await cluster.http('POST', '/backup/report?archiveAgeMs=9000000', await cluster.token(), 1);
  await shows('≤ 3 hours');
});

test("a tenant's token shows only that tenant's data, until it is revoked", async () => {
  const { page, complaints, origin, shows, enter, stored } = await visit();
  const token = await cluster.token({ role: 'read', tenantId: 1, subject: 'ada' });
  complaints.length = 0;
  await enter(token, 'notes');
  expect(await page.getByRole('link', { name: /Cluster|Tenants/ }).count()).toBe(0);
  await page.goto(`${origin}/#data?tenant=2&table=notes`);
  await shows('limited to tenant 1');
  await page.goto(`${origin}/#data?tenant=1&table=notes`);
  await shows('secret of 1');
  expect(complaints.filter((line) => /\/(overview|status|events)/.test(line))).toEqual([]);
  const get = (path, bearer) => cluster.http('GET', path, bearer);
  expect([(await get('/overview', token)).status, (await get('/endpoints')).status]).toEqual([403, 401]);
  const fields = Object.keys(JSON.parse((await get('/endpoints', token)).body));
  expect(fields).toEqual(['cluster', 'replica', 'epoch', 'members', 'hasTables', 'scope']);

  await db.exec({ type: 'RevokeTokens', subject: 'ada' });
  await shows('The token was refused: the token was revoked');
  expect([await page.getByText('secret').count(), await stored()]).toEqual([0, 0]);
});

test("a table's token shows a row's history, and an expired token the login", async () => {
  const { page, shows, enter } = await visit();
  const expiring = await cluster.token({ role: 'read', ttlMs: 1000 });
  await enter(await cluster.token({ role: 'read', tenantId: 2, tables: ['notes'] }), 'Named by your token');
  await page.getByRole('link', { name: 'notes' }).click();
  await page.getByRole('link', { name: '2', exact: true }).click();
  await shows('Inserted');
  await page.getByText('Sign out').click();
  const status = async () => (await cluster.http('GET', '/status', expiring)).status;
  await expect.poll(status, { timeout: 30_000 }).toBe(401);
  await enter(expiring, /The token was refused: .*expired/);
});

test('the node reports the scope of a token whose claim the page cannot read', async () => {
  const { page, enter } = await visit();
  const [header, payload] = (await cluster.token({ role: 'read', tenantId: 1 })).split('.');
  const claims = JSON.parse(Buffer.from(payload, 'base64url').toString());
  const asText = JSON.stringify({ ...claims, kimberlite: JSON.stringify(claims.kimberlite) });
  const signed = `${header}.${Buffer.from(asText).toString('base64url')}`;
  const signature = sign('sha256', Buffer.from(signed), {
    key: cluster.signingKey.privateKey,
    dsaEncoding: 'ieee-p1363',
  });
  await enter(`${signed}.${signature.toString('base64url')}`, 'notes');
  expect(await page.getByRole('link', { name: /Cluster|Tenants/ }).count()).toBe(0);
});

test("a projection's token shows its groups without access to the table", async () => {
  const projection = { projection: 'texts', table: 'notes', groupBy: ['text'], aggregates: { n: 'count' } };
  await db.exec({ type: 'CreateProjection', tenantId: 2, ...projection });
  const { page, shows, enter } = await visit();
  await enter(await cluster.token({ role: 'read', tenantId: 2, tables: ['texts'] }), 'Named by your token');
  await page.getByRole('link', { name: 'texts' }).click();
  await shows('secret of 2');
});
