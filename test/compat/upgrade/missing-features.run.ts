import { protocolVersion, releaseOfVersion } from '@kimberlite/base';
import type { CommandInput, Database, QueryInput } from '@kimberlite/client';
import { ProcessCluster } from '@kimberlite/drill';
import { afterAll, beforeAll, expect } from 'vitest';
import { newerWrites } from '../../../packages/wire/test/newer-writes.ts';
import { cli } from '../../support/cli.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { type Build, buildRelease, currentBuild } from '../release/build.ts';
import { connectShop } from '../release/machine.ts';
import { releases } from '../release/releases.ts';
import { install, makePrimary, replicas, stepsOn, timeoutMs, untilInForce } from './steps.ts';

// The current SDK and CLI use newer features on a cluster of 0.1.0, and then on one that mixes 0.1.0, 0.2.0 and this
// build, which then passes through each release.

const at = { tenantId: 1, table: 't' } as const;
const needs = expect.stringContaining('needs protocol version 2 (release 0.2.0 or later)');
const publish = { type: 'Publish', tenantId: 1, topic: 'news', message: 1 } as const;

/** The first and the last four of `newerWrites` are valid in version 1 once the SDK has normalized them. */
const commands = [
  ...newerWrites.slice(1, -4),
  publish,
  { type: 'Send', tenantId: 1, inbox: 'ada', message: 1 },
  { type: 'Schedule', tenantId: 1, timer: 'a', afterMs: 1, commands: [publish] },
  { type: 'Cancel', tenantId: 1, timer: 'a' },
  { type: 'RevokeTokens', subject: 'ada' },
  { type: 'SetQuota', tenantId: 1, idempotencyWindow: 10 },
  { type: 'SetRetention', tenantId: 1, retainBytes: 1e12 },
  // The SDK rewrites `nulls` into conditions that version 1 has.
].filter((command) => !JSON.stringify(command).includes('"nulls"')) as CommandInput[];

const queries: readonly (readonly [code: string, QueryInput])[] = [
  ['InvalidCommand', { ...at, where: { name: { contains: 'a' } } }],
  ['InvalidCommand', { ...at, where: { name: { eq: 'a', ignoreCase: true } } }],
  ['InvalidCommand', { ...at, where: { 'doc.tags[0]': 1 } }],
  ['InvalidCommand', { ...at, select: ['*'] }],
  ['InvalidCommand', { ...at, aggregates: { n: { count: 'name' } } }],
  ['InvalidCommand', { ...at, aggregates: { n: { countDistinct: 'name' } } }],
  ['InvalidCommand', { tenantId: 1, table: '$timers' }],
  ['InvalidTenantId', { tenantId: 0, table: '$revocations' }],
  ['ColumnNotFound', { ...at, where: { 'doc.city': 'Oslo' } }],
  ['ColumnNotFound', { tenantId: 0, table: '$tenants', select: ['historyFrom'] }],
  ['TypeMismatch', { ...at, where: { id: { lt: 2.5 } } }],
];

const scratch = temporaryDirectory();
let builds: readonly [Build, Build];
let cluster: ProcessCluster;
let db: Database;
let nextId = 0;
const step = stepsOn(() => cluster);

beforeAll(async () => {
  builds = [buildRelease(releases[0]), buildRelease(releases[1])];
  cluster = await ProcessCluster.create({ bin: builds[0].bin, nodes: 3, directory: scratch.path });
  cluster.startAll();
  await cluster.converged(timeoutMs);
  db = await currentBuild
    .load('client/index')
    .connect({ endpoints: cluster.endpoints, timeoutMs, connectTimeoutMs: timeoutMs });
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.exec({
    type: 'CreateTable',
    ...at,
    columns: { id: 'int', name: 'text?', doc: 'json?' },
    primaryKey: ['id'],
  });
});
afterAll(async () => {
  await db?.close();
  await cluster?.close();
  scratch.remove();
});

/** Sends each newer command between two inserts, all together. The inserts must succeed. */
async function expectCommandsExplained(): Promise<void> {
  const insert = (): CommandInput => ({ type: 'Insert', ...at, row: { id: nextId++ } });
  const cases = [
    ...commands.map((command) => ['InvalidCommand', command] as const),
    ...queries.map(
      ([code, query]) =>
        [code.replace('InvalidTenantId', 'InvalidCommand'), { type: 'Query', query } as const] as const,
    ),
  ];
  const [first, ...results] = await db.exec([insert(), ...cases.flatMap(([, command]) => [command, insert()])]);
  expect(first).toMatchObject({ ok: true });
  cases.forEach(([code, command], i) => {
    const error = { code, message: needs, outcome: 'not-applied', details: { neededRelease: '0.2.0' } };
    expect(results.slice(2 * i, 2 * i + 2), JSON.stringify(command)).toMatchObject([{ error }, { ok: true }]);
  });
}

async function expectQueriesExplained(): Promise<void> {
  for (const [code, query] of queries) {
    await expect(db.query(query), JSON.stringify(query)).rejects.toMatchObject({ code, message: needs });
  }
}

step('a cluster of 0.1.0: commands, queries, watches and machines name the release', async () => {
  await expectCommandsExplained();
  await expectQueriesExplained();
  const watch = db.watch({ ...at, where: { name: { contains: 'a' } } });
  await expect(watch[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: 'InvalidCommand', message: needs });
  for (const subscription of [db.tenant(1).subscribe('news'), db.watch({ tenantId: 1, table: null, inbox: 'ada' })]) {
    await expect(subscription[Symbol.asyncIterator]().next()).rejects.toMatchObject({
      code: 'ProtocolError',
      message: needs,
    });
  }
  await expect(connectShop(currentBuild, cluster.endpoints)).rejects.toMatchObject({
    code: 'ConnectFailed',
    message: needs,
  });
});

step('a cluster of 0.1.0: the CLI names the release', async () => {
  for (const args of [
    ['exec', JSON.stringify(publish)],
    ['query', '{"tenantId":1,"table":"$timers"}'],
    ['subscribe', 'news', '--tenant', '1'],
    ['token', 'revoke', '--subject', 'ada'],
  ]) {
    const { code, out } = await cli([...args, '--json', ...cluster.flags]);
    expect({ code, out }, args.join(' ')).toEqual({ code: 1, out: needs });
  }
  const backup = await cli(['backup', `${scratch.path}/backup`, '--json', ...cluster.flags]);
  expect(backup.out).toContain('network backups need release 0.2.0');
});

step('nodes of three releases: every primary gives the same explanation', async () => {
  await install(cluster, 1, builds[1]);
  await install(cluster, 2, currentBuild);
  for (const primary of replicas) {
    await makePrimary(cluster, primary);
    await expectCommandsExplained();
    if (primary === 0) await expectQueriesExplained();
  }
  // A client that was given only the old node finds one that has the operator for its watch.
  await using client = await currentBuild
    .load('client/index')
    .connect({ endpoints: cluster.endpoints.slice(0, 1), timeoutMs });
  const changes = client.watch({ ...at, where: { name: { contains: 'd' } } })[Symbol.asyncIterator]();
  await client.exec({ type: 'Insert', ...at, row: { id: nextId++, name: 'Ada' } });
  expect((await changes.next()).value).toMatchObject({ after: { name: 'Ada' } });
});

/** A command that each protocol version from 3 added. */
const added: Readonly<Record<number, CommandInput>> = {
  3: { type: 'ClaimKey', tenantId: 1, idempotencyId: 'list', fingerprint: 'f' },
  4: { type: 'FreezeTenant', tenantId: 1, frozen: false },
  5: { type: 'RevokeTokens', subject: 'ada', forTenant: 1 },
  6: { type: 'HoldWork', tenantId: 1, held: false } as unknown as CommandInput,
};

async function expectFeaturesOf(inForce: number): Promise<void> {
  await untilInForce(cluster, inForce);
  await db.exec(publish);
  for (const [, query] of queries) await db.exec({ type: 'Query', query });
  for (const [version, command] of Object.entries(added)) {
    const missing = {
      error: { code: 'InvalidCommand', details: { neededRelease: releaseOfVersion[Number(version)] } },
    };
    expect(await db.exec([command]), command.type).toMatchObject([Number(version) <= inForce ? { ok: true } : missing]);
  }
}

for (const release of releases.slice(1)) {
  step(`beside a node of this build, release ${release.name} has its features and names the later ones`, async () => {
    for (const replica of release.protocol === 2 ? [0] : [0, 1]) await install(cluster, replica, buildRelease(release));
    for (const primary of [2, 0]) {
      await makePrimary(cluster, primary);
      await expectFeaturesOf(release.protocol);
    }
  });
}

step('the cluster reaches the newest version, and all features work', async () => {
  for (const replica of [0, 1]) await install(cluster, replica, currentBuild);
  await expectFeaturesOf(protocolVersion);
  await cluster.converged(timeoutMs);
  expect((await db.query({ ...at, aggregates: { n: 'count' } })).rows).toEqual([{ n: nextId }]);
});
