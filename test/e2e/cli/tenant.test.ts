import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createToken } from '@kimberlite/auth';
import { protocolVersion } from '@kimberlite/base';
import { clusterStatus, connect } from '@kimberlite/client';
import { moveTenant } from '@kimberlite/kernel';
import { checkSecurityFiles, startNode } from '@kimberlite/node';
import { configOfFile } from '@kimberlite/operations';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { MoveDriver } from '../../../packages/backup/src/move/move-driver.ts';
import { TenantParts } from '../../../packages/backup/src/move/tenant-parts.ts';
import { cliInProcess } from '../../support/cli.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { formatSmall, randomId } from '../../support/nodes.ts';
import { freeBasePort } from '../../support/ports.ts';
import { createNotes } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

const directory = temporaryDirectory();
const read = (name) => readFileSync(join(directory.path, name), 'utf8');
const hosts = ['--hosts', '127.0.0.1,127.0.0.1,127.0.0.1'];
let a;
let b;
let app;

async function run(...args) {
  const { code, out } = await cliInProcess([...args.map(String), '--json'], { directory: directory.path });
  return { exit: code, ...JSON.parse(out) };
}

async function start(config) {
  const node = await startNode({ config, journal: { write: () => {} }, processMetrics: false });
  await node.opened;
  return node;
}

async function createCluster(name, settings, ...flags) {
  const { clusterId, endpoints } = await run(
    'init',
    ...hosts,
    '--base-port',
    await freeBasePort(3),
    '--out',
    name,
    ...flags,
  );
  const configs = [0, 1, 2].map((n) => ({
    ...configOfFile(join(directory.path, name, `node-${n}.yaml`)),
    ...settings,
  }));
  for (const config of configs) await formatSmall(config);
  const nodes = await Promise.all(configs.map(start));
  const login = { token: () => read(`${name}/admin.token`).trim(), tls: { ca: () => read(`${name}/ca.pem`) } };
  const rows = async () => (await clusterStatus(endpoints, login)).replicas;
  const settled = () =>
    until(
      'it is settled',
      async () =>
        (await rows()).filter((row) => row.versionInForce === protocolVersion && row.health?.isCaughtUp).length === 3,
    );
  await settled();
  const db = await connect({ endpoints, ...login });
  return { name, peer: { cluster: clusterId, endpoints }, endpoints, configs, nodes, login, db, rows, settled };
}

const tenant = ({ name, endpoints }, ...args) =>
  run('tenant', ...args, '--endpoints', endpoints, '--ca', 'a/ca.pem', '--token-file', `${name}/admin.token`);
const tokenOf = ({ name }) => ['--to-token-file', `${name}/admin.token`];
const to = (cluster) => ['--to', cluster.endpoints, ...tokenOf(cluster)];
const listed = async (cluster, id) => (await tenant(cluster, 'list')).tenants.find(({ tenantId }) => tenantId === id);
const failure = (code, text = '') => ({ exit: 1, error: { code, message: expect.stringContaining(text) } });

async function fill(tenantId, count = 10) {
  const notes = await createNotes(app, tenantId);
  for (let from = 0; from < count; from += 500)
    await notes.insertMany(
      Array.from({ length: Math.min(500, count) }, (_, i) => ({ id: from + i, text: 'x'.repeat(200) })),
    );
  return notes;
}

/** Moves a tenant from a to b, and awaits `before` ahead of each step. */
function drive(tenantId, before, stop = new AbortController().signal) {
  const client = ({ db }) => ({
    query: (...args) => db.query(...args),
    exec: async (command, options) => {
      await before(command.step);
      return db.exec(command, options);
    },
  });
  const driver = new MoveDriver({
    tenantId,
    clients: { source: client(a), target: client(b) },
    parts: new TenantParts({ urls: a.endpoints, ...a.login }, a.peer.cluster, tenantId),
    reporter: { note() {}, progress() {}, endProgress() {} },
    stop,
    insist: stop,
  });
  return driver.run(moveTenant({ tenantId, move: randomId(), source: a.peer, target: b.peer }));
}

async function killedBefore(tenantId, last) {
  const notes = await fill(tenantId);
  await expect(drive(tenantId, (step) => step === last && Promise.reject(new Error('killed')))).rejects.toThrow(
    'killed',
  );
  return notes;
}

beforeAll(async () => {
  a = await createCluster('a', { publicTenants: [3] });
  b = await createCluster('b', {}, '--fleet', 'a');
  const token = () => createToken({ key: read('a/signing-key.pem'), role: 'admin', tenantId: 'all' });
  app = await connect({ endpoints: a.endpoints, tls: a.login.tls, token });
});

afterAll(async () => {
  await Promise.all([app, a?.db, b?.db].map((db) => db?.close()));
  await Promise.all([a, b].flatMap((cluster) => cluster?.nodes.map((node) => node.stop())));
  directory.remove();
});

test('a tenant moves there and back under writes, and loses none', async () => {
  const notes = await fill(1, 3000);
  let [rows, isDone] = [3000, false];
  const write = async () => {
    for (; !isDone; rows++) await notes.insert({ id: rows });
  };
  const move = async () => {
    expect(await tenant(a, 'move', 1, ...to(b))).toMatchObject({ exit: 0, outcome: 'moved', endpoints: b.endpoints });
    expect(await listed(a, 1)).toMatchObject({ phase: 'moved', rows: 0, destination: b.endpoints });
    expect(await tenant(a, 'move', 1, ...to(b))).toMatchObject({ exit: 0, bytes: 0 });
    expect(await tenant(b, 'move', 1, ...to(a))).toMatchObject({ exit: 0, outcome: 'moved' });
  };
  await Promise.all([write(), move().finally(() => (isDone = true))]);
  expect(rows).toBeGreaterThan(3000);
  expect(await listed(a, 1)).toMatchObject({ phase: 'serving', rows });
});

test('a frozen tenant moves, and its redirect can be changed and forgotten', async () => {
  const notes = await fill(2);
  await tenant(a, 'freeze', 2);
  expect(await tenant(a, 'forget', 2)).toMatchObject(failure('NoMove'));
  await tenant(a, 'move', 2, ...to(b));
  expect(await listed(b, 2)).toMatchObject({ frozen: true, rows: 10 });
  await expect(notes.insert({ id: -1 })).rejects.toMatchObject({ code: 'TenantFrozen' });
  await tenant(b, 'unfreeze', 2);
  await notes.insert({ id: -1 });
  expect(await tenant(a, 'redirect', 2, ...to(a))).toMatchObject(failure('TenantNotFound'));
  await tenant(a, 'redirect', 2, ...to(b), '--advertise', b.endpoints[1]);
  expect(await listed(a, 2)).toMatchObject({ destination: [b.endpoints[1]] });
  await tenant(a, 'forget', 2);
  expect(await listed(a, 2)).toBeUndefined();
});

test('without --json, it reports each stage and lists a table', async () => {
  await fill(5);
  const env = {
    KIMBERLITE_ENDPOINTS: a.endpoints.join(),
    KIMBERLITE_CA: 'a/ca.pem',
    KIMBERLITE_TOKEN: a.login.token(),
  };
  const plain = (...args) => cliInProcess(['tenant', ...args.map(String)], { env, directory: directory.path });
  const { out, err } = await plain('move', 5, ...to(b));
  expect(err).toContain('Copying.\nCatching up with changes.\nSwitching.\n');
  expect(out).toContain(`Tenant 5 has moved to ${b.endpoints}.\n10 rows in `);
  expect((await plain('list')).out).toMatch(/5 .* moved .*wss:/);
});

test('a move that cannot work is refused before it begins', async () => {
  await Promise.all([fill(3), fill(4), createNotes(b.db, 4)]);
  for (const [args, ...expected] of [
    [[3, ...to(a)], 'SameCluster'],
    [[3, '--to', b.endpoints], 'Unauthenticated', '--to-token-file'],
    [[3, '--to', b.endpoints[0].replace('wss', 'ws')], 'InsecureTarget'],
    [[3, ...to(b), '--resume'], 'NoMove'],
    [[3, ...to(b), '--advertise', a.endpoints], 'TargetNotReady', '--skip-check endpoints,visitors'],
    [[4, ...to(b)], 'TenantAlreadyExists'],
    [[99, ...to(b)], 'TenantNotFound'],
  ])
    expect(await tenant(a, 'move', ...args)).toMatchObject(failure(...expected));
  expect([await listed(a, 3), await listed(b, 3)]).toMatchObject([{ phase: 'serving' }, undefined]);
  expect(await tenant(a, 'move', 3, ...to(b), '--skip-check', 'visitors')).toMatchObject({ outcome: 'moved' });
});

test.each([
  ['release', '--resume', 10, { outcome: 'moved' }, 'moved'],
  ['activate', '--resume', 11, { outcome: 'moved' }, 'moved'],
  ['release', '--abort', 12, { outcome: 'aborted' }, 'serving'],
  ['activate', '--abort', 13, { outcome: 'aborted' }, 'serving'],
  ['finish', '--abort --target-lost', 14, failure('TenantMoved'), 'moved'],
])('a move that was killed before %s ends with %s', async (step, flags, id, result, phase) => {
  const notes = await killedBefore(id, step);
  expect(await tenant(a, 'move', id, ...flags.split(' '), ...tokenOf(b))).toMatchObject(result);
  await notes.insert({ id: -1 });
  expect([await listed(a, id), await listed(b, id)]).toMatchObject([
    { phase },
    phase === 'moved' ? { rows: 11 } : { phase: 'discarded' },
  ]);
});

test('the clusters end a switch whose command has died', async () => {
  const tables = [
    await killedBefore(50, 'activate'),
    await killedBefore(51, 'finish'),
    await killedBefore(52, 'activate'),
  ];
  // An abort has died after its first step.
  const [{ move }] = (await b.db.query({ tenantId: 0, table: '$moves', where: { tenantId: 52 } })).rows;
  await b.db.exec({ type: 'MoveTenant', tenantId: 52, move, step: 'discard' });
  const phases = () => Promise.all([50, 51, 52].map(async (id) => (await listed(a, id)).phase));
  await expect.poll(phases, { timeout: 90_000, interval: 1000 }).toEqual(['moved', 'moved', 'serving']);
  for (const notes of tables) await notes.insert({ id: -1 });
  expect([await listed(b, 50), await listed(b, 51), await listed(a, 52)]).toMatchObject(Array(3).fill({ rows: 11 }));
});

test('clients are not sent to an endpoint of another cluster, or to endpoints that are all down', async () => {
  await fill(40);
  const down = `wss://127.0.0.1:${await freeBasePort(1)}`;
  const advertising = (command, urls, ...flags) => tenant(a, command, 40, ...to(b), '--advertise', urls, ...flags);
  for (const command of ['move', 'redirect']) {
    expect(await advertising(command, [b.endpoints[0], a.endpoints[1]])).toMatchObject(
      failure('TargetNotReady', a.endpoints[1]),
    );
    expect(await advertising(command, [down])).toMatchObject(failure('TargetNotReady', '--skip-check endpoints'));
    expect(await advertising(command, [down, b.endpoints[0]])).toMatchObject({ exit: 0 });
  }
  expect(await advertising('redirect', [down], '--skip-check', 'endpoints')).toMatchObject({ endpoints: [down] });
});

test('the list shows a redirect that an aborted move has left, until it is forgotten', async () => {
  await killedBefore(41, 'fence');
  await tenant(a, 'move', 41, '--abort', ...tokenOf(b));
  expect(await listed(b, 41)).toMatchObject({ phase: 'discarded', rows: 0, destination: a.endpoints });
  await tenant(b, 'forget', 41);
  expect(await listed(b, 41)).toBeUndefined();
});

test('an abort can be repeated, but fails for a tenant that does not exist', async () => {
  await fill(42);
  expect(await tenant(a, 'move', 42, ...to(b), '--abort')).toMatchObject({ outcome: 'aborted' });
  expect(await tenant(a, 'move', 98, ...to(b), '--abort')).toMatchObject(failure('NoMove', 'Tenant 98'));
});

test('an abort says that the target serves the tenant, whichever records remain', async () => {
  const abort = (id, ...flags) => tenant(a, 'move', id, ...to(b), '--abort', ...flags);
  const step = async ({ db }, tenantId, step, { withCopy = false } = {}) => {
    const [{ move, copy }] = (await db.query({ tenantId: 0, table: '$moves', where: { tenantId } })).rows;
    await db.exec({ type: 'MoveTenant', tenantId, move, step, ...(withCopy && { copy }) });
  };
  await fill(43);
  await tenant(a, 'move', 43, ...to(b));
  for (const cluster of [a, b]) {
    await step(cluster, 43, 'forget');
    expect(await abort(43)).toMatchObject(failure('TenantMoved', `already moved to ${b.endpoints}`));
  }

  // The source serves its old copy, as it does after a restore.
  await killedBefore(44, 'finish');
  await step(a, 44, 'cancel', { withCopy: true });
  expect(await abort(44)).toMatchObject(failure('TenantMoved', 'this cluster has a copy too'));

  await killedBefore(45, 'finish');
  await step(b, 45, 'forget');
  expect(await abort(45, '--target-lost')).toMatchObject(failure('TenantMoved', 'already serves tenant 45'));
  expect(await listed(a, 45)).toMatchObject({ phase: 'released' });

  // An unrelated tenant with the same id must not keep a move from being aborted.
  await killedBefore(46, 'receive');
  await createNotes(b.db, 46);
  expect(await abort(46)).toMatchObject({ exit: 0, outcome: 'aborted' });
});

test('an unreadable file or directory is reported with its own flag', async () => {
  for (const flag of ['--to-ca', '--to-token-file'])
    expect((await tenant(a, 'move', 99, '--to', b.endpoints, flag, 'absent')).error.message).toContain(`read ${flag} `);
  for (const args of [
    ['init', ...hosts, '--out', 'c'],
    ['rotate', 'ca', '--dir', 'b'],
  ])
    expect(await run(...args, '--fleet', 'absent')).toMatchObject(failure('CannotRead', '--fleet'));
});

test('an interrupt stops the copy, but not the switch', async () => {
  await fill(20);
  const interruptAt = (at, stop = new AbortController()) =>
    drive(20, (step) => step === at && stop.abort(), stop.signal);
  await expect(interruptAt('store')).rejects.toThrow('Interrupted');
  expect(await interruptAt('release')).toEqual({ type: 'moved' });
});

test('a move continues through a failover of each cluster', async () => {
  await fill(21);
  const pending = new Map([
    ['store', a],
    ['activate', b],
  ]);
  const outcome = await drive(21, async (step) => {
    const cluster = pending.get(step);
    if (!pending.delete(step)) return;
    const { replica } = (await cluster.rows()).find(({ role }) => role === 'primary');
    await cluster.nodes[replica].stop();
    cluster.nodes[replica] = await start(cluster.configs[replica]);
  });
  expect([outcome, await listed(b, 21)]).toMatchObject([{ type: 'moved' }, { rows: 10 }]);
  await Promise.all([a.settled(), b.settled()]);
});

test("a fleet shares its keys through a rotation, but not its nodes' identity", async () => {
  const { tlsCert, tlsKey } = a.configs[0];
  expect(checkSecurityFiles({ ...b.configs[0], tlsCert, tlsKey })).toMatchObject([
    { message: expect.stringContaining(b.peer.cluster) },
  ]);
  expect(await run('init', ...hosts, '--out', 'c', '--fleet', 'a', '--cluster-id', a.peer.cluster)).toMatchObject({
    exit: 2,
  });
  const rotate = async (kind, key) => {
    const [old, follow] = [read(`a/${key}`), () => run('rotate', kind, '--dir', 'b', '--fleet', 'a')];
    expect(await follow()).toMatchObject(failure('KeyInvalid', 'already uses'));
    for (const step of [1, 2])
      expect([await run('rotate', kind, '--dir', 'a'), await follow()]).toMatchObject([{ step }, { step }]);
    expect(read(`b/${key}`)).toBe(read(`a/${key}`));
    expect(read(`b/${key}`)).not.toBe(old);
  };
  await rotate('ca', 'ca-key.pem');
  await rotate('signing-key', 'signing-key.pem');
});

test('without the target, only --target-lost takes back a released tenant', async () => {
  const tables = [await killedBefore(30, 'fence'), await killedBefore(31, 'activate')];
  await Promise.all(b.nodes.map((node) => node.stop()));
  expect(await tenant(a, 'move', 30, '--abort')).toMatchObject({ outcome: 'aborted', isCopyLeft: true });
  expect(await tenant(a, 'move', 31, '--abort')).toMatchObject(failure('TargetNeeded', '--target-lost'));
  expect(await tenant(a, 'move', 31, '--abort', '--target-lost')).toMatchObject({ outcome: 'aborted' });
  for (const notes of tables) await notes.insert({ id: -1 });
});
