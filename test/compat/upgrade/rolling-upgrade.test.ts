import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ownVersions } from '@kimberlite/base';
import { connect } from '@kimberlite/client';
import { type NodeStatus, waitFor } from '@kimberlite/drill';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { bin, cli } from '../../support/cli.ts';
import { startCluster, type TestCluster } from '../../support/cluster.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { until } from '../../support/wait.ts';
import { otherRelease } from './other-release.ts';

// Upgrades a cluster node by node under load, and then tries the mistakes that an operator can make. The other releases
// are copies of this build with other protocol versions.

vi.setConfig({ testTimeout: 240_000 });

const { oldest, newest: current } = ownVersions;
const next = current + 1;
const newerRange = `${oldest} to ${next}`;
const skippingRange = `${next + 1} to ${next + 2}`;

/** Without a pause, the load would take all cores for as long as the upgrade lasts. */
const writerPauseMs = 20;

const directory = temporaryDirectory();
let cluster: TestCluster;
let newer: string;
/** Shares no version with the others: the operator skipped a release. */
let skipping: string;

beforeAll(async () => {
  newer = otherRelease(join(directory.path, 'newer'), { oldest, newest: next });
  skipping = otherRelease(join(directory.path, 'skipping'), { oldest: next + 1, newest: next + 2 });
  const settings = { checkpointInterval: 64, logLevel: 'info' };
  cluster = await startCluster({ settings });
  await using db = await connect({ endpoints: cluster.endpoints });
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
}, 240_000);
afterAll(async () => {
  await cluster?.destroy();
  directory.remove();
});

const inForce = (rows: readonly (NodeStatus | undefined)[]): (number | null)[] =>
  rows.map((row) => row?.versionInForce ?? null);
const untilInForce = (version: number) =>
  until(
    `version ${version} is in force everywhere`,
    async () => inForce(await cluster.statuses()).every((each) => each === version),
    60_000,
  );
const dataDir = (replica: number): string => cluster.member(replica).dataDir;
const configOf = (replica: number): string => cluster.member(replica).config;

/** Runs a command with a release's CLI. */
async function run(release: string, ...args: string[]): Promise<{ code: number | null; text: string }> {
  const { code, out, err } = await cli(args, { bin: release });
  return { code, text: out + err };
}
const query = (release: string) =>
  run(release, 'query', '{"tenantId":1,"table":"t","where":{"id":0}}', '--endpoints', cluster.endpoints.join(','));

/** Inserts rows until it is stopped, and records the acknowledged ids. */
async function load(): Promise<{ readonly acknowledged: number[]; readonly stop: () => Promise<void> }> {
  const db = await connect({ endpoints: cluster.endpoints });
  const table = db.tenant(1).table('t');
  const acknowledged: number[] = [];
  let stopped = false;
  const writer = async (first: number): Promise<void> => {
    for (let id = first; !stopped; id += 4) {
      await table.insert({ id }, { timeoutMs: 60_000 });
      acknowledged.push(id);
      await sleep(writerPauseMs);
    }
  };
  const writers = Promise.all([0, 1, 2, 3].map(writer));
  const stop = async (): Promise<void> => {
    stopped = true;
    await writers;
    await db.close();
  };
  return { acknowledged, stop };
}

/** Reads all ids, page by page. */
async function ids(): Promise<readonly unknown[]> {
  await using db = await connect({ endpoints: cluster.endpoints });
  const table = db.tenant(1).table('t');
  const found: unknown[] = [];
  for (let cursor: string | null | undefined; cursor !== null;) {
    const page = await table.query({ select: ['id'], orderBy: ['id'], ...(cursor === undefined ? {} : { cursor }) });
    for (const { id } of page.rows) found.push(id);
    cursor = page.cursor ?? null;
  }
  return found;
}

const writes = (acknowledged: readonly number[], more: number) => {
  const wanted = acknowledged.length + more;
  return waitFor(`${more} more writes`, async () => (acknowledged.length >= wanted ? true : undefined), {
    timeoutMs: 60_000,
  });
};

/** Waits for a node to exit by itself. */
const ended = (replica: number) =>
  waitFor(`the end of node ${replica}`, async () => (cluster.pid(replica) === undefined ? true : undefined), {
    timeoutMs: 60_000,
  });
const says = (replica: number, text: RegExp) =>
  until(
    `node ${replica} says ${text}`,
    async () => {
      if (cluster.pid(replica) === undefined) throw new Error(`node ${replica} ended:\n${cluster.logTail(replica)}`);
      return text.test(cluster.log(replica));
    },
    60_000,
  );

describe('a rolling upgrade', { concurrent: false }, () => {
  test('activates the newer version once all nodes support it, and loses no write', async () => {
    await untilInForce(current);
    const { acknowledged, stop } = await load();
    await writes(acknowledged, 50);
    // A newer client works with the older nodes.
    expect(await query(newer)).toMatchObject({ code: 0 });
    for (const replica of [2, 1, 0]) {
      await cluster.signal(replica, 'SIGTERM');
      await writes(acknowledged, 20);
      expect(inForce(await cluster.statuses()).filter((version) => version !== null)).toEqual([current, current]);
      cluster.start(replica, newer);
      await waitFor(
        `node ${replica} with the newer release, and up to date`,
        async () => {
          const rows = await cluster.statuses();
          const row = rows[replica];
          const commit = Math.max(...rows.map((other) => other?.commit ?? 0));
          return row?.status === 'normal' && row.versionNewest === next && row.commit + 64 > commit ? true : undefined;
        },
        { timeoutMs: 60_000 },
      );
      await writes(acknowledged, 50);
    }
    await untilInForce(next);
    // Write past several more checkpoints, which must match on all nodes.
    await writes(acknowledged, 300);
    await stop();
    await cluster.converged();
    // Compare as one string, to avoid a diff of thousands of lines.
    const wanted = [...acknowledged].sort((a, b) => a - b);
    expect((await ids()).join()).toBe(wanted.join());
    expect(await query(bin)).toMatchObject({ code: 0 });
  });

  test('cannot be undone: the older release stops and says what to install', async () => {
    await cluster.signal(1, 'SIGTERM');
    cluster.start(1);
    await ended(1);
    // The directory is intact, and only the newer release can replay it.
    expect(await run(newer, 'verify', dataDir(1))).toMatchObject({ code: 0 });
    const { code, text } = await run(bin, 'verify', dataDir(1));
    expect(code).not.toBe(0);
    expect(text).toMatch(/install a newer release/);
    expect(cluster.logTail(1)).toMatch(
      new RegExp(`protocol version ${next} is in force in this cluster.*install a newer release`),
    );
  });

  test('makes the peers refuse an older release with an empty directory', async () => {
    renameSync(dataDir(1), `${dataDir(1)}.kept`);
    expect((await run(bin, 'format', '--config', configOf(1))).code).toBe(0);
    cluster.start(1);
    const refusal = new RegExp(`protocol ${next} is in force.*install a newer release on replica 1`);
    await says(1, refusal);
    await says(0, refusal);
    await cluster.signal(1, 'SIGKILL');
  });

  test('refuses a release that skips versions, and its clients', async () => {
    rmSync(dataDir(1), { recursive: true });
    expect((await run(skipping, 'format', '--config', configOf(1))).code).toBe(0);
    cluster.start(1, skipping);
    const refusal = new RegExp(
      `versions (${skippingRange} vs versions ${newerRange}|${newerRange} vs versions ${skippingRange}).*or intermediate release`,
    );
    await says(1, refusal);
    await says(0, refusal);
    await cluster.signal(1, 'SIGKILL');
    const asked = await query(skipping);
    expect(asked.code).not.toBe(0);
    expect(asked.text).toMatch(
      new RegExp(`supports protocol versions ${newerRange}, the client versions ${skippingRange}: use an older client`),
    );

    // On the node's real directory, that release does not start at all.
    rmSync(dataDir(1), { recursive: true });
    renameSync(`${dataDir(1)}.kept`, dataDir(1));
    cluster.start(1, skipping);
    await ended(1);
    expect(cluster.logTail(1)).toMatch(
      new RegExp(`protocol version ${next} is in force.*first install an intermediate release`),
    );
  });

  test('lets the node rejoin with the newer release', async () => {
    cluster.start(1, newer);
    await cluster.converged();
    expect(inForce(await cluster.statuses())).toEqual([next, next, next]);
  });
});
