import { mkdirSync, readdirSync, readlinkSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import https from 'node:https';
import { dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { brotliDecompressSync, gunzipSync } from 'node:zlib';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Browser, requireBrowser, trustFlag } from '../../support/browser.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { spawnCli } from '../../support/cli.ts';
import { repository } from '../../support/files.ts';
import { RawClient } from '../../support/raw-client.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';

// A secure cluster serves a site to visitors. Each node has its own copy of the files.

const module = `import { defineFunctions, mutation, route, z } from 'kimberlite/functions';
export default defineFunctions({
  add: mutation(z.object({ id: z.int() }), ({ tx }, { id }) => (tx.table('notes').insert({ id }), id), { public: true }),
  taken: route('GET /taken.txt', () => new Response('route'), { public: true }),
  members: route('GET /members/*', () => new Response(null, { status: 401 }), { public: true }),
  form: route('POST /form', () => new Response('posted'), { public: true }),
  avatar: route('GET /:user/avatar', () => new Response('route'), { public: true }),
});`;
const index = '<!doctype html><link rel="icon" href="data:,"><script type="module" src="/main.js"></script>';
const script = `// ${'a line of a script '.repeat(10_000)}`;
const video = Buffer.alloc(16_000_000, 'a frame');
const html = { accept: 'text/html,*/*;q=0.8' };
const nodes = [];
let cluster;
let identity;

function write(name, content, replicas = cluster.replicas) {
  for (const replica of replicas) {
    const path = cluster.path(`site-${replica}/${name}`);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
    utimesSync(path, replica, replica);
  }
}

const begin = (path, headers = {}, { replica = 0, method = 'GET' } = {}) =>
  new Promise((resolve, reject) => {
    const target = { host: '127.0.0.1', servername: '', port: cluster.basePort + replica, ca: cluster.ca };
    https
      .request({ ...target, agent: false, path, method, headers }, resolve)
      .on('error', reject)
      .end();
  });

async function get(...request) {
  const response = await begin(...request);
  const bytes = await buffer(response);
  return { ...response.headers, status: response.statusCode, bytes, text: bytes.toString() };
}

beforeAll(async () => {
  cluster = await SecureCluster.format(3);
  identity = await cluster.issue();
  cluster.write('app.js', module);
  write('index.html', index);
  write('assets/app-B3xK_9aZ.js', script);
  write('video.mp4', video, [0]);
  for (const name of ['taken.txt', 'own/avatar', 'docs/index.html', 'about.html', '.env', '.well-known/id', 'é 1%.txt'])
    write(name, name);
  write('members/x.pdf', 'private');
  // The link stands in for a disk that ignores case.
  if (process.platform === 'linux') symlinkSync('members', cluster.path('site-0/MEMBERS'));
  symlinkSync(cluster.path('ca.pem'), cluster.path('site-0/link.pem'));
  for (const replica of cluster.replicas) {
    cluster.install(replica, identity);
    const site = { site: `site-${replica}`, allowedHosts: ['app.example'] };
    cluster.config(replica, { ...site, functions: 'app.js', publicTenants: ['1'] });
    nodes.push(spawnCli(['start', '--config', cluster.path(`node-${cluster.basePort + replica}.json`)]));
  }
  for (const node of nodes) await node.prints('is up');
  await cluster.settled();
  await createNotes(await cluster.connect(), 1);
}, 180_000);
afterAll(async () => {
  await Promise.all(nodes.map((node) => node.kill()));
  await cluster?.close();
});

test('every node accepts the ETag of another, until the file changes', async () => {
  write('style.css', 'p {}');
  const { etag, ...first } = await get('/style.css');
  expect(first).toMatchObject({ 'content-type': 'text/css; charset=utf-8', 'cache-control': 'no-cache', text: 'p {}' });
  expect(await get('/style.css', { 'if-none-match': etag }, { replica: 1 })).toMatchObject({ status: 304, etag });
  expect(await get('/style.css', {}, { method: 'HEAD' })).toMatchObject({ 'content-length': '4', text: '' });
  write('style.css', '');
  expect(await get('/style.css', { 'if-none-match': etag })).toMatchObject({ status: 200, text: '' });
  expect(await get('/style.css', { 'if-match': etag })).toMatchObject({ status: 412 });
});

test.each([
  ['gzip, br', 'br', brotliDecompressSync],
  ['gzip, br;q=0', 'gzip', gunzipSync],
  ['', undefined, String],
])('a script is encoded for "%s"', async (accepted, encoding, decode) => {
  const got = await get('/assets/app-B3xK_9aZ.js', { 'accept-encoding': accepted });
  expect([got['content-encoding'], String(decode(got.bytes)), got.vary]).toEqual([encoding, script, 'accept-encoding']);
  expect(got['cache-control']).toContain('immutable');
  expect(await get('/assets/app-B3xK_9aZ.js', { 'if-none-match': got.etag })).toMatchObject({ status: 304 });
});

test('a range counts the bytes of the uncompressed file', async () => {
  const part = (range, more) => get('/assets/app-B3xK_9aZ.js', { range, 'accept-encoding': 'br', ...more });
  const range = { 'content-range': `bytes 5-99999/${script.length}` };
  expect(await part('bytes=5-99999')).toMatchObject({ status: 206, text: script.slice(5, 100_000), ...range });
  expect(await part('bytes=-7')).toMatchObject({ status: 206, text: 'script ' });
  expect(await part('bytes=999999-')).toMatchObject({ status: 416 });
  expect(await part('bytes=5-9', { 'if-range': '"earlier"' })).toMatchObject({ status: 200 });
});

test.each([
  ['/', {}, { text: index }],
  ['/users/jane.doe', html, { text: index }],
  ['/users/jane.doe', {}, { text: index }],
  ['/users/jane@example.pl', {}, { text: index }],
  ['/sites/example.com', {}, { text: index }],
  ['/wiki/.NET', html, { text: index }],
  ['/tags/node.js', { 'sec-fetch-dest': 'document', ...html }, { text: index }],
  ['/tags/node.js', { 'upgrade-insecure-requests': '1', ...html }, { text: index }],
  ['/tags/a%2Fb', html, { text: index }],
  ['/members/x.pdf', {}, { status: 401 }],
  ['/%6dembers/x.pdf', {}, { status: 401 }],
  ['/members%2Fx.pdf', {}, { status: 404 }],
  ['/members%2fx.pdf', html, { text: index }],
  ['/members//x.pdf', html, { text: index }],
  ['/MEMBERS/x.pdf', {}, { status: 404 }],
  ['/own%2Favatar?q', {}, { status: 307, location: '/own/avatar?q' }],
  ['/gone.parquet', {}, { status: 404 }],
  ['/posts/7', {}, { text: index }],
  ['/about', {}, { text: 'about.html' }],
  ['/docs?q=1', {}, { status: 307, location: '/docs/?q=1' }],
  ['/docs/', {}, { text: 'docs/index.html' }],
  ['/%C3%A9%201%25.txt', {}, { text: 'é 1%.txt' }],
  ['/.well-known/id', {}, { status: 200 }],
  ['/gone.js', html, { status: 404, 'cache-control': 'no-store' }],
  ['/gone.png', {}, { status: 404 }],
  ['/api/typo', { accept: '*/*', 'sec-fetch-dest': 'empty' }, { status: 404 }],
  ['/taken.txt', {}, { text: 'route' }],
  ['/own/avatar', {}, { text: 'own/avatar' }],
  ['/jane/avatar', html, { text: 'route' }],
  ['/form', {}, { status: 405 }],
  ['/form', html, { text: index }],
  ['/v1/query', html, { status: 405 }],
  ['/', { host: 'other.example' }, { status: 403 }],
])('GET %s with %j', async (path, headers, expected) => {
  expect(await get(path, headers)).toMatchObject(expected);
});

test('hidden files and files outside the site are not served', async () => {
  const paths = [
    '/.env',
    '/%2eenv',
    '/../ca.pem',
    '/..%2fca.pem',
    '/docs%5c..%5c.env',
    '/link.pem',
    '//docs',
    '/%',
    '/%00',
  ];
  for (const path of [...paths, `/${'a'.repeat(5000)}.png`]) expect((await get(path)).status, path).toBe(404);
});

test('pipelined requests are answered in order', async () => {
  const paths = ['/assets/app-B3xK_9aZ.js', '/gone.js', ...Array(80).fill('/about'), '/taken.txt'];
  const socket = connect({ host: '127.0.0.1', port: cluster.basePort, ca: cluster.ca });
  socket.write(
    `${paths.map((path) => `GET ${path} HTTP/1.1\r\nhost: localhost`).join('\r\n\r\n')}\r\nconnection: close\r\n\r\n`,
  );
  const statuses = String(await buffer(socket)).match(/(?<=HTTP\/1.1 )\d+/g);
  expect(statuses).toEqual(paths.map((path) => (path === '/gone.js' ? '404' : '200')));
});

test('stalled downloads hold no files and delay no other, and never mix two versions', async () => {
  const stalled = await Promise.all(Array.from({ length: 12 }, () => begin('/video.mp4')));
  cleanUp(() => stalled.forEach((response) => response.destroy()));
  expect((await get('/video.mp4')).bytes.equals(video)).toBe(true);
  const open = `/proc/${nodes[0].pid}/fd`;
  const isOpen = () => readdirSync(open).some((fd) => readlinkSync(join(open, fd)).endsWith('video.mp4'));
  if (process.platform === 'linux') await expect.poll(isOpen, { timeout: 30_000 }).toBe(false);
  expect((await buffer(stalled[0])).equals(video)).toBe(true);
  write('video.mp4', Buffer.alloc(video.length + 1), [0]);
  await expect(buffer(stalled[1]).then(({ length }) => length)).rejects.toThrow('aborted');
});

test("a page may connect under the cluster's other names, but not from another port or without TLS", async () => {
  const open = async (origin) => (await RawClient.open(cluster.endpoint(), { origin }, { ca: cluster.ca })).close();
  await open(`https://app.example:${cluster.basePort}`);
  for (const origin of ['https://app.example:1', `http://app.example:${cluster.basePort}`])
    await expect(open(origin)).rejects.toThrow('403');
});

test('a page with 200 scripts loads, and goes on writing after its node is killed', async ({ skip }) => {
  requireBrowser({ skip });
  const parts = Array.from({ length: 200 }, (_, i) => `/parts/${i}.js`);
  for (const part of parts) write(part, `window.parts = (window.parts ?? 0) + 1; ${script.slice(0, 2000)}`, [0]);
  const contents = `${parts.map((part) => `import '${part}';`).join('')}
    import { connectFunctions } from 'kimberlite/functions-client';
    window.client = await connectFunctions({ endpoints: [location.origin.replace('http', 'ws')], tenantId: 1 });
    document.body.innerHTML = '<p>ready';`;
  const outfile = cluster.path('site-0/main.js');
  await build({
    stdin: { contents, resolveDir: repository },
    external: ['/parts/*'],
    bundle: true,
    format: 'esm',
    outfile,
  });
  const browser = new Browser();
  cleanUp(() => browser.stop());
  await browser.start('light', [trustFlag(identity.cert)]);
  const { page } = await browser.visit(`${cluster.endpoint(0, 'https')}/posts/7`, 'p');
  expect(await page.evaluate('parts')).toBe(200);
  expect(await page.evaluate('client.api.add({ id: 1 })')).toMatchObject({ result: 1 });
  await nodes[0].kill();
  expect(await page.evaluate('client.api.add({ id: 2 })')).toMatchObject({ result: 2 });
});
