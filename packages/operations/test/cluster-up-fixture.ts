import { appendFileSync, cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { randomInt, seedRandom } from '@kimberlite/base';
import { reportOf } from '@kimberlite/tooling';
import { describe, expect, it, onTestFinished } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { clusterUp, type UpOptions } from '../src/cluster/up.ts';
import { configIn, FakeHosts } from './fake-hosts.ts';

export const three = ['db-0', 'db-1', 'db-2'];
export const needsRestart = 'settings: { clientsMax: 100 }\n';
export const reloads = 'settings: { logLevel: debug }\n';
export const renew = { requests: { renewCertificates: true } };

export function setUp(names = three) {
  const root = directoryForTest();
  const directory = join(root, 'cluster');
  const random = seedRandom(1);
  const world = new FakeHosts(names, (count) => randomInt(random, 0, count - 1));
  onTestFinished(() => expect(world.breaches).toEqual([]));
  const copy = (from: string, to: string): void => {
    rmSync(to, { recursive: true, force: true });
    if (existsSync(from)) cpSync(from, to, { recursive: true });
  };
  const run = (options: Partial<UpOptions> = {}) =>
    clusterUp({
      directory,
      env: {},
      messages: { info: () => {}, warn: () => {} },
      flags: [{ flag: '--hosts', path: ['hosts'], value: names }],
      confirm: async () => true,
      features: [],
      ports: world.ports(),
      ...options,
    });
  return {
    world,
    directory,
    run,
    /** The outcome, or the code of the failure. */
    up: (options?: Partial<UpOptions>) =>
      run(options).then(
        ({ outcome }) => outcome,
        (error) => (reportOf(error).code === 'Unexpected' ? Promise.reject(error) : reportOf(error).code),
      ),
    edit: (text: string) => appendFileSync(join(directory, 'cluster.yaml'), text),
    keepCopy: () => copy(directory, join(root, 'copy')),
    useCopy: () => copy(join(root, 'copy'), directory),
    inForce: (key: string, by = 'started') =>
      Object.values(world.hosts).map(({ process }) => configIn(process[by])[key]),
    hasLoadedCertificate: (replica: number) =>
      world.hosts[names[replica]].process.loaded[`/etc/kimberlite/node-${replica}.pem`] ===
      readFileSync(join(directory, `node-${replica}.pem`), 'utf8'),
  };
}

export async function created(names = three) {
  const cluster = setUp(names);
  expect(await cluster.up()).toBe('changed');
  cluster.world.actions = [];
  return cluster;
}

/** Kills a run at its remote operations in turn, always from the present state. */
async function afterEachKill(
  cluster: ReturnType<typeof setUp>,
  stride: number,
  check: () => Promise<void>,
  options = {},
) {
  const { world, up, keepCopy, useCopy } = cluster;
  const { hosts, hasRun, primary } = world;
  keepCopy();
  for (let operation = 0; ; operation += stride) {
    Object.assign(world, { hosts: structuredClone(hosts), hasRun, primary });
    useCopy();
    if ((await up({ ...options, ports: world.ports(operation) })) !== 'Killed')
      return expect(operation).toBeGreaterThan(20);
    await check();
  }
}

/** Declares tests that kill a run at every `stride`th remote operation. */
export const describeKills = (stride: number) =>
  describe('a run that is killed at any remote operation', { timeout: 180_000 }, () => {
    it('leaves a creation that the next run completes', async () => {
      const cluster = setUp();
      await afterEachKill(cluster, stride, async () => {
        await cluster.run();
        expect(cluster.inForce('replica')).toEqual(['0', '1', '2']);
        expect(new Set(cluster.inForce('clusterId')).size).toBe(1);
      });
    });

    it('keeps the quorum in a rolling restart, which the next run completes', async () => {
      const cluster = await created();
      cluster.edit(needsRestart);
      await afterEachKill(cluster, stride, async () => {
        await cluster.run();
        expect(cluster.inForce('clientsMax')).toEqual(['100', '100', '100']);
      });
    });

    it('leaves no file written but not loaded', async () => {
      const cluster = await created();
      cluster.edit(reloads);
      const check = async (): Promise<void> => {
        await cluster.run();
        expect(cluster.inForce('logLevel', 'loaded')).toEqual(['debug', 'debug', 'debug']);
        expect([0, 1, 2].every(cluster.hasLoadedCertificate)).toBe(true);
      };
      await afterEachKill(cluster, stride, check, renew);
      expect(cluster.world.actions.filter((action) => !action.startsWith('reload'))).toEqual([]);
    });

    it('still has the former files of a node that does not start', async () => {
      const cluster = await created();
      cluster.world.fault = (files) => (configIn(files)['clientsMax'] ? 'start' : undefined);
      cluster.edit(needsRestart);
      await afterEachKill(cluster, stride, async () => {
        expect(await cluster.up()).toBe('ServiceFailed');
        expect(cluster.inForce('clientsMax')).toEqual([undefined, undefined, undefined]);
      });
    });
  });
