import { appendFileSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, defineTable } from '@kimberlite/client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { cli, spawnCli } from '../../support/cli.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { freeBasePort } from '../../support/ports.ts';
import type { TestProcess } from '../../support/process.ts';
import { until } from '../../support/wait.ts';

// A secure cluster with one of its three nodes down. Everything that must stay private contains "planted".

const directory = temporaryDirectory();
const pathOf = (name: string): string => join(directory.path, name);
const textOf = (name: string): string => readFileSync(pathOf(name), 'utf8');
const configOf = (replica: number): string[] => ['--config', pathOf(`node-${replica}.yaml`)];
const env = { KIMBERLITE_PEER_SECRET: 'planted-peer-secret-0123456789', OTHER_PASSWORD: 'planted' };
const nodes: TestProcess[] = [];
let endpoint = '';
let dumps = 0;

async function plantRows(): Promise<void> {
  const db = await connect({
    endpoints: [endpoint],
    token: textOf('admin.token').trim(),
    tls: { ca: textOf('ca.pem') },
  });
  try {
    const table = defineTable('planted_table', { columns: { planted_key: 'text' }, primaryKey: ['planted_key'] });
    await db.createTenant({ tenantId: 1, name: 'planted tenant' });
    await db.tenant(1).migrate([table]);
    await db.tenant(1).table(table).insert({ planted_key: 'planted row' });
  } finally {
    await db.close();
  }
}

beforeAll(async () => {
  const port = await freeBasePort();
  endpoint = `wss://127.0.0.1:${port}`;
  await cli(['init', '--hosts', '127.0.0.1,127.0.0.1,127.0.0.1', '--base-port', `${port}`, '--out', directory.path]);
  const provider = 'authJwksUrl: https://127.0.0.1:1/planted?key=planted\nauthIssuer: planted\nauthAudience: planted\n';
  appendFileSync(pathOf('node-2.yaml'), provider);
  await Promise.all([0, 1, 2].map((replica) => cli(['format', ...configOf(replica)], { env })));
  writeFileSync(pathOf('data/node-0/planted.csv'), 'planted');
  nodes.push(...[0, 1].map((replica) => spawnCli(['start', ...configOf(replica)], { env })));
  await until('both nodes are normal', () => nodes.every(({ err }) => err.includes('replica is normal')), 60_000);
  await plantRows();
}, 120_000);

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.kill()));
  directory.remove();
});

/** Runs the command, and checks that neither its output nor its file holds anything private. */
async function sysdump(...flags: string[]) {
  const name = `dump-${++dumps}.json`;
  const { code, out, err } = await cli(['sysdump', ...flags, '-o', pathOf(name)], { env });
  expect(code, err).toBe(0);
  const everything = textOf(name) + out + err;
  expect(everything).not.toMatch(/planted|PRIVATE KEY/i);
  for (const secret of [textOf('admin.token').trim().split('.')[2], textOf('node-0-key.pem').split('\n')[1]]) {
    expect(everything).not.toContain(secret);
  }
  expect(statSync(pathOf(name)).mode & 0o777).toBe(0o600);
  return JSON.parse(textOf(name));
}

test('a dump describes the running nodes and the stopped one', { timeout: 60_000 }, async () => {
  const log = nodes.map(({ err }) => err).join('');
  expect(log).toContain('planted');
  writeFileSync(pathOf('nodes.log'), log);
  const login = ['--endpoints', endpoint, '--ca', pathOf('ca.pem'), '--token-file', pathOf('admin.token')];
  const dump = await sysdump(...login, ...configOf(2), '--log', pathOf('nodes.log'));
  expect(dump.status.replicas).toMatchObject([{ reachable: true }, { reachable: true }, { reachable: false }]);
  expect(dump.problems).toContainEqual(expect.stringContaining('no status from replica 2'));
  const superblock = expect.arrayContaining([expect.objectContaining({ name: 'superblock' })]);
  expect(dump.nodes[0]).toMatchObject({
    livez: ['[+]process ok'],
    metrics: expect.arrayContaining(['kimberlite_replica_up 1']),
    events: expect.arrayContaining([expect.objectContaining({ kind: 'view' })]),
    diagnostics: {
      system: { node: process.versions.node },
      config: { replica: 0, peerSecret: '(set)', clientsMax: 16_384 },
      dataDirectory: { files: superblock, otherFiles: 1 },
    },
  });
  expect(dump.local).toMatchObject({
    config: { replica: 2, authJwksUrl: 'https://127.0.0.1:1' },
    dataDirectory: { files: superblock },
  });
  const messages = dump.logs[0].events.map(({ msg }: { msg: string }) => msg);
  expect(messages).toEqual(expect.arrayContaining(['replica 0 of 3 is starting', 'replica is normal']));
});

test('without a token, a dump has only what the admin port serves to everyone', { timeout: 60_000 }, async () => {
  const { status, nodes: reports, problems } = await sysdump(...configOf(0));
  expect(status).toBeNull();
  expect(Object.keys(reports[0])).toEqual(['replica', 'livez', 'readyz', 'metrics']);
  expect(problems).toContainEqual(expect.stringMatching(/^\/diagnostics, \/events at .*the token is missing/));
});

test('a broken configuration is reported without its text', { timeout: 60_000 }, async () => {
  writeFileSync(pathOf('broken.yaml'), 'replica: planted\nplanted: 1\n');
  const { problems, local } = await sysdump('--config', pathOf('broken.yaml'));
  expect(local).toBeNull();
  expect(problems).toContain('no node was asked; pass --endpoints');
  expect(problems).toContainEqual(expect.stringContaining('an error in replica'));
});

test('a missing log and an existing output file are errors', { timeout: 60_000 }, async () => {
  const [missing, existing] = await Promise.all([
    cli(['sysdump', '--endpoints', endpoint, '--log', pathOf('none.log'), '-o', pathOf('none.json')]),
    cli(['sysdump', '--endpoints', endpoint, '-o', pathOf('ca.pem')]),
  ]);
  expect(missing).toMatchObject({ code: 2, err: expect.stringMatching(/Cannot read --log .*ENOENT/) });
  expect(existing).toMatchObject({ code: 1, err: expect.stringContaining('Refusing to overwrite') });
});
