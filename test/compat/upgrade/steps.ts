import type { ProcessCluster } from '@kimberlite/drill';
import { expect, test, vi } from 'vitest';
import { spawnCli } from '../../support/cli.ts';
import { until } from '../../support/wait.ts';
import { type Build, currentBuild } from '../release/build.ts';

// What the upgrades of real releases have in common.

export const timeoutMs = 120_000;
export const replicas = [0, 1, 2];

/** Returns a `test` for steps that build on each other: a failure prints the node logs and skips the rest. */
export function stepsOn(cluster: () => ProcessCluster): (name: string, work: () => Promise<void>) => void {
  let failed = false;
  return (name, work) =>
    test(name, async ({ skip, onTestFailed }) => {
      skip(failed);
      onTestFailed(() => {
        failed = true;
        for (const replica of replicas) console.error(`node ${replica}:\n${cluster().logTail(replica)}`);
      });
      await work();
    });
}

export async function run(build: Build, ...args: string[]): Promise<unknown> {
  const child = spawnCli([...args, '--json'], { bin: build.bin });
  expect((await child.ended).code, child.out + child.err).toBe(0);
  return JSON.parse(child.out);
}

/** Retries, because on a loaded machine a node can miss the CLI's short status timeout. */
export const operate = (cluster: ProcessCluster, build: Build, ...args: string[]) =>
  vi.waitFor(() => run(build, ...args, ...cluster.flags), { timeout: timeoutMs });

export const makePrimary = (cluster: ProcessCluster, replica: number, build = currentBuild) =>
  operate(cluster, build, 'transfer', '--to', String(replica));

export const untilInForce = (cluster: ProcessCluster, version: number) =>
  until(
    `version ${version} is in force`,
    async () => (await cluster.statuses()).every((row) => row?.versionInForce === version),
    timeoutMs,
  );

/** A diverged node rebuilds its state by itself, so equal hashes at the end would not prove that none diverged. */
export async function expectNeverDiverged(cluster: ProcessCluster, replica: number): Promise<void> {
  const { token } = cluster.access;
  const headers = token && { authorization: `Bearer ${token()}` };
  const response = await fetch(`${cluster.adminUrl(replica)}/metrics`, { ...(headers && { headers }) });
  expect(
    /^kimberlite_divergences_total (\d+)$/m.exec(await response.text())?.[1],
    `divergences of node ${replica}`,
  ).toBe('0');
}

/** Restarts a node with `build`, and waits until it has caught up. */
export async function install(
  cluster: ProcessCluster,
  replica: number,
  build: Build,
  whileStopped?: () => Promise<unknown>,
): Promise<void> {
  await expectNeverDiverged(cluster, replica);
  await cluster.signal(replica, 'SIGTERM');
  await whileStopped?.();
  const commit = Math.max(...(await cluster.statuses()).map((row) => row?.commit ?? 0));
  cluster.start(replica, build.bin);
  const hasCaughtUp = async (): Promise<boolean> => {
    const row = await cluster.status(replica);
    return row?.status === 'normal' && row.stateHashOp >= commit;
  };
  await until(`node ${replica} catches up`, hasCaughtUp, timeoutMs);
}
