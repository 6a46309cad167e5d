import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { protocolVersion } from '@kimberlite/base';
import type { RunningNode } from '@kimberlite/node';
import { expect } from 'vitest';
import { Fixtures } from '../../compat/release/fixtures.ts';
import { releases } from '../../compat/release/releases.ts';
import { cliInProcess } from '../../support/cli.ts';
import { directoryForTest } from '../../support/files.ts';
import { clientOf, createLayout, type PlannedNode, planNode, serve } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';

/** Skips `unfinished-segment` files: a running node may be filling one with zeros, and then renames it. */
export const filesHolding = (directory: string, text: string): readonly string[] =>
  readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.name.startsWith('unfinished-segment'))
    .map(({ name }) => name)
    .filter((name) => readFileSync(join(directory, name)).includes(text));

export async function cliJson(...args: string[]) {
  const { out } = await cliInProcess([...args, '--json']);
  expect(JSON.parse(out), out).toMatchObject({ ok: true });
  return JSON.parse(out);
}

/** Plans voters and a standby that run in this process, under the cluster id of the first release's fixtures. */
export async function planErasure(count: number) {
  const path = directoryForTest();
  const layout = { ...(await createLayout(path, count, 1)), clusterId: new Fixtures(releases[0]).clusterId };
  const ids = Array.from({ length: count }, (_, id) => id);
  const voters = ids.map((id) => planNode(layout, id));
  const standby = planNode({ ...layout, count: count + 1 }, count);
  const node = (id: number): PlannedNode => voters[id] ?? standby;
  const running: RunningNode[] = [];
  const erased: number[] = [];
  const start = async (id: number): Promise<void> => {
    running[id] = await serve(node(id), (_level, message, fields) => {
      if (message === 'erasure complete') erased[id] = Number(fields['op']);
    });
  };
  const client = async () => {
    const status = (): Promise<string> => fetch(`${node(0).admin}/status`).then((answer) => answer.text());
    const isUpgraded = async () => new RegExp(`"versionInForce":\\s*${protocolVersion}\\b`).test(await status());
    await until('the newest version is in force', isUpgraded, 120_000);
    return clientOf(voters, { connectTimeoutMs: 120_000, timeoutMs: 120_000 });
  };
  const addStandby = async (): Promise<number> => {
    await cliJson('member', 'add', '--config', standby.file, '--endpoints', voters.map((each) => each.endpoint).join());
    await start(count);
    return count;
  };
  return {
    path,
    ids,
    addStandby,
    start,
    client,
    stop: (id: number) => running[id]?.stop(),
    config: (id: number) => node(id).config,
    dataDir: (id: number) => node(id).config.dataDir,
    hasErased: (id: number, op: number) => until(`node ${id} has erased`, () => (erased[id] ?? 0) >= op, 120_000),
  };
}
