import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { packRelease, releasesKept, shortId } from '@kimberlite/node';
import { connectTo } from '@kimberlite/tooling';
import { expect, onTestFinished, test, vi } from 'vitest';
import { deployEndpoints } from '../../../packages/cli/src/cluster-access.ts';
import { switchRelease } from '../../../packages/cli/src/deploy/switch-release.ts';
import { cronInMonths } from '../../support/calendar.ts';
import { cli } from '../../support/cli.ts';
import { until } from '../../support/wait.ts';
import { HostedCluster } from '../security/hosted-cluster.ts';

const fetchFrom = (cluster: HostedCluster, replica: number, path: string): Promise<string> =>
  new Promise((resolve, reject) => {
    const url = `https://127.0.0.1:${cluster.basePort + replica}${path}`;
    get(url, { ca: cluster.read('ca.pem'), agent: false }, async (response) =>
      resolve(`${response.statusCode} ${await text(response)}`),
    ).on('error', reject);
  });

const onAll = async (cluster: HostedCluster, path: string): Promise<string> =>
  [...new Set(await Promise.all([0, 1, 2].map((replica) => fetchFrom(cluster, replica, path))))].join(' | ');

const app = (version: number, top = ''): string => `
import { defineCrons, defineFunctions, defineTable, mutation, query, route, z } from 'kimberlite/functions';
import { label } from '@/label';
${top}
const columns = { id: { type: 'int', generated: 'id' }, ${[2, 3].flatMap((n) => (n <= version ? `v${n}: 'int?'` : []))} };
export const tables = [defineTable('visits', { columns, primaryKey: ['id'] })];
export const migration = { steps: ${version} > 1 ? [{ name: 'fill', table: 'visits', backfill: { v2: ({ id }) => 2 * id } }] : [] };
const app = defineFunctions({
  version: query(z.object({}), () => ${version}, { public: true }),
  visit: mutation(z.object({}), ({ tx }) => void tx.table('visits').insert({}), { public: true }),
  page: route('GET /visit', async ({ call }) => (await call('visit', {}), new Response(label(${version}))), { public: true }),
});
export default app;
export const crons = defineCrons(app, { job${version}: { cron: '${cronInMonths(6)}', mutation: 'visit', input: {} } });`;

test('an application is deployed, changed and rolled back, and survives the loss of nodes', async () => {
  const cluster = await (await HostedCluster.init('--deploys')).startAll();
  const write = (files: Record<string, string>): void => {
    for (const [name, contents] of Object.entries(files)) {
      mkdirSync(dirname(cluster.path(`app/${name}`)), { recursive: true });
      writeFileSync(cluster.path(`app/${name}`), contents);
    }
  };
  const run = (...flags: string[]) =>
    cli(['deploy', '--cluster', '..', ...flags], { cwd: cluster.path('app'), env: { MAIL_KEY: '' } });
  const deploy = async (...flags: string[]) => {
    const { code, out, err } = await run('--json', ...flags);
    expect(code, out + err).toBe(0);
    return JSON.parse(out);
  };
  vi.stubEnv('MAIL_KEY', 'only the nodes have it');
  onTestFinished(() => void vi.unstubAllEnvs());
  write({
    'tsconfig.json': '{ "compilerOptions": { "paths": { "@/*": ["./shared/*"] } } }',
    'shared/label.ts': "import prefix from 'prefix'; export const label = (n: number) => prefix + n;",
    'node_modules/prefix/index.js': "module.exports = 'v';",
    'server/app.ts': app(1, "if (!process.env.MAIL_KEY) throw new Error('MAIL_KEY is not set');"),
    'web/dist/index.html': 'one',
    'web/dist/one.js': 'first script',
    'web/dist/large.txt': Array.from({ length: 100_000 }, (_, i) => i).join(),
  });
  expect((await run('--token-file', '../admin.token')).err).toContain('needs a token with the deploy right');
  const first = await deploy();
  expect([await onAll(cluster, '/'), await onAll(cluster, '/visit')]).toEqual(['200 one', '200 v1']);

  const seen = new Set<string>();
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const visitors = (async () => {
    for (let i = 0; !stop.signal.aborted; i++) seen.add(await fetchFrom(cluster, i % 3, '/visit').catch(String));
  })();
  rmSync(cluster.path('app/web/dist/one.js'));
  write({ 'server/app.ts': app(2), 'web/dist/index.html': 'two', 'web/dist/two.js': 'second script' });
  expect((await deploy()).uploadedBytes).toBeLessThan(10_000);
  expect([await onAll(cluster, '/'), await onAll(cluster, '/one.js')]).toEqual(['200 two', '200 first script']);

  write({ 'server/app.ts': app(3, "if (import.meta.url.includes('host-2')) throw new Error('not here');") });
  expect((await run()).err).toMatch(/Node 2 cannot load .* not here \(server\/app.ts:4\)/);
  expect(await onAll(cluster, '/visit')).toBe('200 v2');
  const db = await cluster.connect();
  expect((await db.query({ tenantId: 1, table: 'visits', limit: 1 })).rows).toEqual([{ id: 1, v2: 2 }]);
  stop.abort();
  await visitors;
  expect([...seen]).toEqual(['200 v1', '200 v2']);

  await db.exec({ type: 'Checkpoint' });
  await cluster.stop(1);
  expect(await deploy('--rollback')).toMatchObject({ release: first.release, down: [1] });
  await cluster.start(1);
  expect(await onAll(cluster, '/visit')).toBe('200 v1');
  expect((await db.query({ tenantId: 1, table: '$timers' })).rows).toMatchObject([{ timer: 'kimberlite.cron:job1' }]);
  expect((await run('--rollback')).err).toContain('no earlier release');

  const config = (replica: number): string[] => ['--config', join(cluster.host(replica), `node-${replica}.yaml`)];
  await cluster.stop(2);
  rmSync(join(cluster.host(2), 'data'), { recursive: true });
  await cluster.settled(2);
  await cluster.json('recover', '--old-machine-is-gone', ...config(2), ...cluster.login());
  await cluster.start(2);
  await cluster.nodes[0]?.reload();
  expect(await onAll(cluster, '/two.js')).toBe('200 second script');
  expect(await onAll(cluster, '/large.txt')).toBe(`200 ${cluster.read('app/web/dist/large.txt')}`);
  expect([await onAll(cluster, '/'), await onAll(cluster, '/visit')]).toEqual(['200 one', '200 v1']);

  await cluster.json('backup', cluster.path('backup'), ...cluster.login());
  for (const replica of [0, 1, 2]) await cluster.stop(replica);
  for (const replica of [0, 1, 2]) {
    rmSync(join(cluster.host(replica), 'data'), { recursive: true });
    const renamed = cluster
      .read(`node-${replica}.yaml`)
      .replace(/clusterId: (.*)/, `clusterId: ${'a'.repeat(32)}\ntlsPeerName: urn:kimberlite:cluster:$1`);
    writeFileSync(config(replica)[1], renamed);
    await cluster.json('restore', cluster.path('backup'), ...config(replica));
    await cluster.start(replica);
  }
  expect([await onAll(cluster, '/'), await onAll(cluster, '/visit')]).toEqual(['200 one', '200 v1']);
}, 180_000);

function releaseOf(version: number, top = '', page = 'site/index.html') {
  const code = `import { defineFunctions, query, z } from 'kimberlite/functions'; ${top}
    export default defineFunctions({ version: query(z.object({}), () => ${version}) });`;
  const files = new Map([
    ['code/app.js', Buffer.from(code)],
    [page, Buffer.from(`${version}`)],
  ]);
  // More rows than one command takes.
  for (let i = 0; i < 65; i++) files.set(`site/${i}.js`, Buffer.from(`${version} ${i}`));
  return packRelease({ entry: 'app.js', imports: [] }, files);
}

async function deployer(cluster: HostedCluster) {
  const endpoints = await deployEndpoints({ directory: cluster.path(), env: {} }, { cluster: '.' });
  const client = await connectTo(endpoints);
  onTestFinished(() => client.close());
  const deploy = (release, more = {}) =>
    switchRelease({ client, endpoints, release, migrate: async () => async () => {}, report: () => {}, ...more });
  return { client, deploy };
}

test('one release is in force after a deploy is interrupted or overtaken at any step', async () => {
  const cluster = await (await HostedCluster.init('--deploys')).startAll();
  const { client, deploy } = await deployer(cluster);
  // A rollback needs no tenant 1.
  for (const early of [-2, -1]) await deploy(releaseOf(early));
  const back = await cli(['deploy', '--cluster', '.', '--rollback'], { cwd: cluster.path() });
  expect(back.code, back.err).toBe(0);
  await client.createTenant({ tenantId: 1, name: 'one' });
  const api = client.tenant(1).functions();
  const expectInForce = async (version: number): Promise<void> => {
    await until(`all nodes serve ${version}`, async () => (await onAll(cluster, '/')) === `200 ${version}`);
    expect(await api.version({})).toBe(version);
  };
  let version = 0;
  await deploy(releaseOf(version));
  for (let [writesMax, isDone] = [1, false]; !isDone; writesMax++, version += 2) {
    let [writes, heads] = [0, 0];
    // Like a killed process, it sends nothing more.
    isDone = await new Promise((resolve, reject) => {
      const exec = (command) => {
        if (++writes > writesMax) return new Promise(() => resolve(false));
        if (command.put[0]?.name === 'head') heads += 1;
        return client.exec(command);
      };
      deploy(releaseOf(version + 1), { client: { exec, query: (query) => client.query(query) } }).then(
        () => resolve(true),
        reject,
      );
    });
    await expectInForce(heads === 2 ? version + 1 : version);
    await deploy(releaseOf(version + 2));
    await expectInForce(version + 2);
  }
  expect(version).toBeGreaterThan(12);

  const overtaken = deploy(releaseOf(100), { migrate: () => deploy(releaseOf(101)) });
  await expect(overtaken).rejects.toThrow('has taken over');
  await expect(deploy(releaseOf(102), { migrate: () => Promise.reject(new Error('refused')) })).rejects.toThrow(
    'refused',
  );
  await expect(deploy(releaseOf(103, '', 'site/../../x'))).rejects.toThrow('a path leaves the release');
  await expectInForce(101);

  // A node that cannot load the release in force runs no other, and a deploy repairs it.
  await cluster.stop(2);
  await deploy(releaseOf(104, "if (import.meta.url.includes('host-2')) throw new Error('not here');"));
  await cluster.start(2);
  expect(await fetchFrom(cluster, 2, '/')).toMatch(/^503 .*cannot load the release/);
  expect(await deploy(null)).toMatchObject({ release: shortId(releaseOf(101).id) });
  await expectInForce(101);

  const { rows } = await client.query({ tenantId: 0, table: '$releases', aggregates: { n: 'count' } });
  expect(rows).toEqual([{ n: 1 + releasesKept * releaseOf(0).chunks.size }]);
  await until(
    'old files are gone',
    () => readdirSync(join(cluster.host(0), 'data/node-0/releases')).length === releasesKept,
  );

  // Calls wait while a whole cluster starts.
  await deploy(releaseOf(105, 'await new Promise((resolve) => setTimeout(resolve, 700));'));
  for (const replica of [0, 1, 2]) await cluster.stop(replica);
  for (const replica of [0, 1, 2]) await cluster.start(replica);
  const fresh = (await cluster.connect()).tenant(1).functions();
  const live = fresh.version.live({})[Symbol.asyncIterator]();
  expect(await Promise.all([fresh.version({}), live.next()])).toMatchObject([105, { value: 105 }]);
}, 180_000);

test('a conflict between two releases shows in a dry run, and needs --force only in the edition', async () => {
  const cluster = await (await HostedCluster.init('--deploys')).startAll();
  const run = (...flags: string[]) => cli(['deploy', '--cluster', '.', ...flags], { cwd: cluster.path() });
  const write = (columns: string, steps: string, options: string): void =>
    writeFileSync(
      cluster.path('app.mjs'),
      `import { defineFunctions, defineTable, query, z } from 'kimberlite/functions';
      export const tables = [defineTable('t', { columns: { id: 'int', ${columns} }, primaryKey: ['id'] })];
      export const migration = { steps: [${steps}] };
      export default defineFunctions({ one: query(z.object({}), () => 1) }, { ${options} });`,
    );
  const drop = "{ name: 'no-b', table: 't', drop: ['b'] }";
  const conflict = 'Tenant 1: until the switch, the release in force expects int in t.a, not text';
  const ending = (code: number, message: string) => ({ code, err: expect.stringContaining(message) });
  write("a: 'int', b: 'int?'", '', '');
  expect(await run('app.mjs')).toMatchObject({ code: 0 });

  write("a: 'text'", drop, "edition: '0.6'");
  const dry = await run('app.mjs', '--dry-run');
  expect(dry).toMatchObject(ending(1, 'need --force'));
  expect(dry.out.trim().split(/\n */)).toEqual([
    'Before the switch:',
    'Tenant 1: change column t.a from int to text',
    'After the switch:',
    'Tenant 1: step "no-b": drop column t.b',
    'Conflicts:',
    conflict,
  ]);
  expect(await run('app.mjs', '--force')).toMatchObject(ending(0, `warning: ${conflict}`));
  expect(await run('--rollback')).toMatchObject(ending(1, 'the earlier release cannot find the column t.b'));

  write("a: 'text', c: 'int'", `${drop}, { name: 'c', table: 't', backfill: { c: 0 } }`, '');
  expect(await run('app.mjs')).toMatchObject(ending(0, 'cannot insert rows'));
});

test('nodes refuse a deploy unless their configuration allows it', async () => {
  const { deploy } = await deployer(await (await HostedCluster.init()).startAll());
  await expect(deploy(releaseOf(1))).rejects.toThrow('this node does not allow deploys');
});
