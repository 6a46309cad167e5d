import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { explainProblems, loadConfig, type RunningNode, startNode } from '@kimberlite/node';
import { afterEach, expect, it } from 'vitest';
import { freePorts } from '../../../test/support/ports.ts';
import { run } from './harness.ts';

const closing: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close();
});

/** Reserves a directory and ports for the nodes of a new cluster. */
async function planned(count: number): Promise<(replica: number, listed: number) => string> {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-members-'));
  closing.push(() => rmSync(directory, { recursive: true, force: true }));
  const replicas = (await freePorts(count)).map((port) => `127.0.0.1:${port}`);
  const clusterId = randomBytes(16).toString('hex');
  /** Writes one replica's configuration, which lists the first `listed` members. */
  return (replica, listed) => {
    const file = join(directory, `node-${replica}.json`);
    const own = {
      clusterId,
      replica,
      replicas: replicas.slice(0, listed),
      dataDir: join(directory, `node-${replica}`),
    };
    writeFileSync(file, JSON.stringify({ ...own, client: '127.0.0.1:0', admin: '127.0.0.1:0' }));
    return file;
  };
}

async function start(file: string): Promise<RunningNode> {
  const loaded = loadConfig({ file });
  if (!loaded.ok) throw new Error(explainProblems(loaded.error));
  const node = await startNode({ config: loaded.value.config, journal: { write: () => {} } });
  closing.push(() => node.stop());
  return node;
}

const ask = async (...args: string[]): Promise<unknown> => JSON.parse((await run([...args, '--json'])).out);

it('recover replaces the founding node although its configuration lists only itself', async () => {
  const configOf = await planned(3);
  const nodes: RunningNode[] = [];
  // Replica 0 is lost.
  for (const replica of [1, 2]) {
    const config = configOf(replica, 3);
    expect(await ask('format', '--config', config)).toMatchObject({ ok: true });
    nodes.push(await start(config));
  }
  const endpoints = nodes.map(({ endpoint }) => endpoint).join(',');
  const recovered = ask('recover', '--config', configOf(0, 1), '--old-machine-is-gone', '--endpoints', endpoints);
  expect(await recovered).toMatchObject({ ok: true, replica: 0, incarnation: 1 });
}, 60_000);

it('transfer to a non-voter is refused without a view change', async () => {
  const configOf = await planned(2);
  await ask('format', '--config', configOf(0, 1));
  const { endpoint } = await start(configOf(0, 1));
  await ask('member', 'add', '--config', configOf(1, 2), '--endpoints', endpoint);
  await start(configOf(1, 2));
  const { error } = (await ask('transfer', '--to', '1', '--endpoints', endpoint)) as { error: { message: string } };
  expect(error.message).toMatch(/is not a voter.*member promote 1/s);
}, 60_000);

it('reports the failures tolerated while a voter is down', async () => {
  const configOf = await planned(4);
  const nodes: RunningNode[] = [];
  for (const replica of [0, 1, 2]) {
    await ask('format', '--config', configOf(replica, 3));
    nodes.push(await start(configOf(replica, 3)));
  }
  const on = ['--endpoints', nodes.map(({ endpoint }) => endpoint).join()];
  const patiently = { timeout: 30_000 };
  await expect.poll(() => ask('member', 'list', ...on), patiently).toMatchObject({ canLoseNow: 1, impaired: [] });
  const { primary } = (await ask('status', ...on)) as { primary: number };
  const down = (primary + 2) % 3;
  await nodes[down]?.stop();
  const impaired = [{ replica: down, problem: 'does not answer' }];
  const added = await ask('member', 'add', '--config', configOf(3, 4), ...on);
  expect(added).toMatchObject({ ok: true, epoch: 1, canLose: 1, canLoseNow: 0, impaired });
  const standby = await start(configOf(3, 4));

  const reduced = `tolerates no voter failure now, and 1 once all voters are healthy.\nReplica ${down} does not answer.`;
  expect((await run(['member', 'promote', '3', ...on])).out).toContain(reduced);
  expect((await run(['member', 'list', ...on])).out).toContain(reduced);
  await expect
    .poll(async () => (await run(['member', 'remove', String(down), '--dry-run', ...on])).out, patiently)
    .toContain('The cluster would tolerate 1 voter failure.');
  const { out } = await run(['status', ...on]);
  expect(out).toMatch(/^cluster \w+, epoch 2, view \d+\n.*States agree at op/s);
  expect(out).not.toMatch(/\b\d{11}\b/);
  const dataDir = join(configOf(3, 4), '..', 'node-3');
  await standby.stop();
  for (const command of [['verify'], ['inspect', 'wal'], ['inspect', 'superblock']]) {
    const shown = (await run([...command, dataDir])).out;
    expect(shown).toContain('epoch');
    expect(shown).not.toMatch(/\b\d0000000\d{3}\b/);
  }
}, 120_000);
