import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { protocolVersion } from '@kimberlite/base';
import { connect } from '@kimberlite/client';
import { checkConfig, explainProblems, type NodeConfig, type RunningNode, startNode } from '@kimberlite/node';
import { expect, onTestFinished } from 'vitest';
import { run } from '../../../packages/cli/test/harness.ts';
import { Fixtures } from '../../compat/release/fixtures.ts';
import { releases } from '../../compat/release/releases.ts';
import { freeBasePort, temporaryDirectory, until } from '../../support/dev-cluster.ts';

/** Skips `unfinished-segment` files: a running node may be filling one with zeros, and then renames it. */
export const filesHolding = (directory: string, text: string): readonly string[] =>
  readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.name.startsWith('unfinished-segment'))
    .map(({ name }) => name)
    .filter((name) => readFileSync(join(directory, name)).includes(text));

export async function cliJson(...args: string[]) {
  const { out } = await run([...args, '--json']);
  expect(JSON.parse(out), out).toMatchObject({ ok: true });
  return JSON.parse(out);
}

/** Nodes in this process, which are stopped when the calling test ends. */
export async function planNodes(count: number) {
  const { path, remove } = temporaryDirectory();
  const base = await freeBasePort(count + 1);
  const ids = Array.from({ length: count }, (_, id) => id);
  const running = new Map<number, RunningNode>();
  const erased = ids.map(() => 0);
  onTestFinished(async () => {
    await Promise.all([...running.values()].map((node) => node.stop()));
    remove();
  });
  const dataDir = (id: number): string => join(path, `node-${id}`);
  const settings = (id: number) => ({
    clusterId: new Fixtures(releases[0]).clusterId,
    replica: String(id),
    dataDir: dataDir(id),
    replicas: [...new Set([...ids, id])].map((other) => `127.0.0.1:${base + 10 + other}`),
    client: `127.0.0.1:${base + id}`,
    admin: `127.0.0.1:${base + 20 + id}`,
  });
  const config = (id: number): NodeConfig => {
    const checked = checkConfig(settings(id));
    if (!checked.ok) throw new Error(explainProblems(checked.error));
    return checked.value.config;
  };
  const start = async (id: number): Promise<void> => {
    const write = (_level: string, message: string, fields: Readonly<Record<string, unknown>>): void => {
      if (message === 'erasure complete') erased[id] = Number(fields['op']);
    };
    running.set(id, await startNode({ config: config(id), journal: { write } }));
  };
  const stop = async (id: number): Promise<void> => {
    await running.get(id)?.stop();
    running.delete(id);
  };
  const endpoints = ids.map((id) => `ws://127.0.0.1:${base + id}`);
  const client = async () => {
    const status = (): Promise<string> => fetch(`http://127.0.0.1:${base + 20}/status`).then((answer) => answer.text());
    const isUpgraded = async () => new RegExp(`"versionInForce":\\s*${protocolVersion}\\b`).test(await status());
    await until('the newest version is in force', isUpgraded, 120_000);
    const db = await connect({ endpoints, connectTimeoutMs: 120_000, timeoutMs: 120_000 });
    onTestFinished(() => db.close());
    return db;
  };
  const hasErased = (id: number, op: number) => until(`node ${id} has erased`, () => (erased[id] ?? 0) >= op, 120_000);
  const addStandby = async (): Promise<number> => {
    const file = join(path, 'standby.json');
    writeFileSync(file, JSON.stringify(settings(count)));
    await cliJson('member', 'add', '--config', file, '--endpoints', endpoints.join());
    await start(count);
    return count;
  };
  return { path, ids, addStandby, dataDir, config, start, stop, client, hasErased };
}
