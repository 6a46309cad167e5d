import { join } from 'node:path';
import { protocolVersion } from '@kimberlite/base';
import type { MachineClient } from '@kimberlite/client/machine';
import { ProcessCluster } from '@kimberlite/drill';
import { afterAll, beforeAll, describe, expect } from 'vitest';
import { temporaryDirectory } from '../../support/files.ts';
import { until } from '../../support/wait.ts';
import { type Build, buildRelease, currentBuild } from '../release/build.ts';
import { connectShop, type Shop, take, writeShop } from '../release/machine.ts';
import { releases } from '../release/releases.ts';
import { expectNeverDiverged, install, makePrimary, replicas, run, stepsOn, timeoutMs, untilInForce } from './steps.ts';

// Upgrades three nodes that run an application's machine, while the clients of both releases stay connected.

const callsPerPhase = 40;

describe.each(releases.filter(({ protocol }) => protocol >= 2))('a machine on release $name', (released) => {
  const scratch = temporaryDirectory();
  const moduleOf = (replica: number): string => join(scratch.path, `shop-${replica}.mjs`);
  const clients: MachineClient<Shop>[] = [];
  const sold: Record<string, number> = {};
  let release: Build;
  let cluster: ProcessCluster;
  let sales = 0;
  const step = stepsOn(() => cluster);

  beforeAll(async () => {
    release = buildRelease(released);
    cluster = await ProcessCluster.create({
      bin: release.bin,
      nodes: 3,
      directory: scratch.path,
      settings: { checkpointInterval: 32, machine: writeShop(join(scratch.path, 'shop.mjs'), release, 1) },
      environment: (replica) => ({ KIMBERLITE_MACHINE: moduleOf(replica) }),
    });
    for (const replica of replicas) writeShop(moduleOf(replica), release, 1);
    cluster.startAll();
    await untilInForce(cluster, released.protocol);
    for (const build of [release, currentBuild]) clients.push(await connectShop(build, cluster.endpoints));
  });
  afterAll(async () => {
    await Promise.all(clients.map((client) => client.close()));
    await cluster?.close();
    scratch.remove();
  });

  /** Each client sells directly and through a timer, and then sees every sale so far. */
  async function sell(): Promise<void> {
    await Promise.all(
      clients.map(async (client, i) => {
        const item = `item ${i}`;
        await client.call('reserve', { item, afterMs: 20 });
        for (let call = 0; call < callsPerPhase; call++) await client.call('sell', { item, count: 1 });
        const expected = (sold[item] ?? 0) + callsPerPhase + 1;
        sold[item] = expected;
        sales += callsPerPhase + 1;
        await until('the timer fires', async () => (await client.query('sold')).value[item] === expected, timeoutMs);
      }),
    );
    for (const client of clients) expect((await client.query('sold')).value).toEqual(sold);
  }

  const deploy = (replica: number, build: Build, machineVersion: 1 | 2 = 1): Promise<void> =>
    install(cluster, replica, build, () => {
      writeShop(moduleOf(replica), build, machineVersion);
      return sell();
    });

  step('an upgraded backup follows a released primary, and released backups an upgraded primary', async () => {
    await deploy(1, currentBuild);
    for (const primary of [0, 1]) {
      await makePrimary(cluster, primary);
      await sell();
    }
  });

  step('an upgraded node rolls back to the release', async () => {
    await deploy(1, release);
    await sell();
    await untilInForce(cluster, released.protocol);
  });

  step(`protocol version ${protocolVersion} comes into force after the last node is upgraded`, async () => {
    for (const replica of replicas) await deploy(replica, currentBuild);
    await untilInForce(cluster, protocolVersion);
    await sell();
  });

  step('the machine itself is upgraded afterwards', async () => {
    for (const replica of replicas) await deploy(replica, currentBuild, 2);
    await until('the migration', async () => (await clients[0]?.version()) === 2, timeoutMs);
    await sell();
  });

  step('both clients receive every sale, the nodes agree, and every directory verifies', async () => {
    const [first, second] = await Promise.all(
      clients.map((client) => take(client.subscribe('sales', { from: 0 }), sales)),
    );
    expect(new Set(first).size).toBe(sales);
    expect(second).toEqual(first);
    await cluster.converged(timeoutMs);
    for (const replica of replicas) await expectNeverDiverged(cluster, replica);
    await Promise.all(replicas.map((replica) => cluster.signal(replica, 'SIGTERM')));
    for (const replica of replicas) {
      await run(currentBuild, 'verify', cluster.member(replica).dataDir, '--machine', moduleOf(replica));
    }
  });
});
