import https from 'node:https';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { cli, spawnCli, startCli } from '../../support/cli.ts';
import { SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

const module = `import { action, defineFunctions, mutation, query, route, z } from 'kimberlite/functions';
export default defineFunctions({
  write: mutation(z.string(), (_, text) => console.log(text)),
  read: query(z.string(), (_, text) => console.error(text)),
  act: action(z.string(), async (_, text) => console.log(text)),
  broken: mutation(z.string(), (_, text) => { throw new Error(text); }),
  forgets: action(z.string(), async (_, text) => void Promise.reject(new Error(text))),
  flood: action(z.int(), async (_, count) => { while (count-- > 0) console.log('flood'); }),
  say: route('GET /say/:text', ({ params }) => (console.log(params.text), new Response()), { public: true }),
});`;
const nodes = [];
let cluster;
let db;
let api;
let flags;

function start(replica) {
  cluster.config(replica, { functions: 'app.js', publicTenants: ['1'] });
  nodes[replica] = spawnCli(['start', '--config', cluster.path(`node-${cluster.basePort + replica}.json`)]);
  return nodes[replica].prints('is up');
}

const say = (replica, text) =>
  new Promise((resolve, reject) => {
    const url = `${cluster.endpoint(replica, 'https')}/say/${text}`;
    https.get(url, { ca: cluster.ca, agent: false }, (response) => resolve(response.resume())).on('error', reject);
  });

beforeAll(async () => {
  cluster = await SecureCluster.format(3);
  cluster.write('app.js', module);
  cluster.write('token', await cluster.token({ deploy: true, subject: 'ada' }));
  flags = [
    'logs',
    '--endpoints',
    cluster.endpoint(),
    '--ca',
    cluster.path('ca.pem'),
    '--token-file',
    cluster.path('token'),
  ];
  await Promise.all(cluster.replicas.map(start));
  await cluster.settled();
  db = await cluster.connect();
  await db.createTenant({ tenantId: 1, name: 'one' });
  api = db.tenant(1).functions();
}, 180_000);
afterAll(async () => {
  await cluster?.close();
  await Promise.all(nodes.map((node) => node.kill()));
});

test('prints the recent output and errors of every kind of handler, from all nodes', async () => {
  for (const name of ['write', 'read', 'act']) await api[name](`in ${name}`);
  await api.broken('thrown').catch(() => {});
  await api.forgets('forgotten');
  // The rejection is reported after the action's result.
  await expect.poll(async () => (await cli([...flags, '--no-follow'])).out, { timeout: 60_000 }).toContain('forgotten');
  for (const replica of [2, 1, 0]) await say(replica, `on${replica}`);
  const { out, err, code } = await cli([...flags, '--no-follow', '--json']);
  expect([code, err]).toEqual([0, '']);
  expect(
    out
      .trim()
      .split('\n')
      .map((text) => JSON.parse(text)),
  ).toMatchObject([
    { stream: 'stdout', function: 'write', text: 'in write' },
    { stream: 'stderr', function: 'read', text: 'in read' },
    { stream: 'stdout', text: 'in act' },
    { stream: 'error', function: 'broken', tenantId: 1, text: expect.stringMatching(/thrown\nat .*app\.js:6/) },
    { stream: 'error', text: expect.stringContaining('forgotten') },
    ...[2, 1, 0].map((replica) => ({ replica, text: `on${replica}` })),
  ]);
  expect(nodes[1].out).toContain('on1\n');
});

test('follows through the death and return of its only endpoint, and shows escapes as text', async () => {
  const logs = startCli([...flags, '--lines', '1']);
  await logs.prints('node 0 on0');
  await nodes[0].kill();
  await say(1, encodeURIComponent('a\u001b[31m\rb\nc'));
  await logs.prints('node 1 a');
  await start(0);
  await cluster.settled();
  await say(0, 'again');
  await logs.prints('again');
  expect(logs.out.replace(/^\S+Z /gm, '')).toBe('node 0 on0\nnode 1 a\\u001b[31m\\u000db\n    c\nnode 0 again\n');
  expect(logs.err).toMatch(/node 0 cannot be read[^]*node 0 is back/);
  expect((await logs.kill('SIGINT')).code).toBe(0);
});

test('a stalled reader delays no handler, and a revoked one gets nothing more', async () => {
  const logs = startCli(flags);
  await logs.prints('again');
  logs.child.kill('SIGSTOP');
  await api.flood(10_000);
  logs.child.kill('SIGCONT');
  await logs.prints('lines came too fast');
  await db.exec({ type: 'RevokeTokens', subject: 'ada' });
  await api.write('secret');
  await until('the command ends', () => logs.child.exitCode !== null);
  expect((await logs.ended).code).not.toBe(0);
  expect(logs.err).toContain('revoked');
  expect(logs.out).not.toContain('secret');
});
