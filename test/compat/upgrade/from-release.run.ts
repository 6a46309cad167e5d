import { join } from 'node:path';
import { protocolVersion } from '@kimberlite/base';
import { ProcessCluster } from '@kimberlite/drill';
import { afterAll, beforeAll, describe, expect } from 'vitest';
import { temporaryDirectory } from '../../support/files.ts';
import { until } from '../../support/wait.ts';
import { writeBank } from '../release/bank.ts';
import { type Build, buildRelease, currentBuild } from '../release/build.ts';
import { releases } from '../release/releases.ts';
import { Application } from './application.ts';
import {
  expectNeverDiverged,
  install,
  makePrimary,
  operate,
  replicas,
  run,
  stepsOn,
  timeoutMs,
  untilInForce,
} from './steps.ts';

// `npm run test:upgrade`: upgrades three nodes from each release while its SDK and the current one stay connected.

const checkpointInterval = 32;
/** Enough ops for two checkpoints and a hash comparison. */
const rowsPerPhase = 100;

describe.each(releases)('from release $name', (released) => {
  const scratch = temporaryDirectory();
  const applications: Application[] = [];
  let release: Build;
  let cluster: ProcessCluster;
  const step = stepsOn(() => cluster);

  beforeAll(async () => {
    release = buildRelease(released);
    cluster = await ProcessCluster.create({
      bin: release.bin,
      nodes: 3,
      directory: scratch.path,
      settings: {
        checkpointInterval,
        ...(released.protocol >= 3 && { functions: writeBank(join(scratch.path, 'bank.mjs'), released.protocol) }),
      },
    });
    cluster.startAll();
    await cluster.converged(timeoutMs);
    await untilInForce(cluster, released.protocol);
    applications.push(await Application.start(release, cluster.endpoints, 1, released.protocol));
    applications.push(await Application.start(currentBuild, cluster.endpoints, 2, released.protocol));
  });
  afterAll(async () => {
    await Promise.all(applications.map((application) => application.close()));
    await cluster?.close();
    scratch.remove();
  });

  const progress = () => Promise.all(applications.map((application) => application.progress(rowsPerPhase)));
  const deploy = (replica: number, build: Build) => install(cluster, replica, build, progress);

  /** Both SDKs make progress, and both can read the status of every node. */
  async function expectServing(versionInForce: number): Promise<void> {
    await progress();
    const expected = { replicas: replicas.map((replica) => ({ replica, reachable: true, versionInForce })) };
    for (const build of [release, currentBuild]) {
      const status = () => build.load('client/index').clusterStatus(cluster.endpoints);
      await expect.poll(status, { timeout: timeoutMs }).toMatchObject(expected);
    }
    for (const replica of replicas) await expectNeverDiverged(cluster, replica);
  }

  step('released nodes serve both SDKs and the current CLI', async () => {
    await expectServing(released.protocol);
    await operate(cluster, currentBuild, 'status');
  });

  step('an upgraded backup follows a released primary', async () => {
    await deploy(1, currentBuild);
    await makePrimary(cluster, 0);
    await expectServing(released.protocol);
  });

  step('released backups follow an upgraded primary', async () => {
    await makePrimary(cluster, 1);
    await expectServing(released.protocol);
  });

  step('two upgraded nodes keep the released protocol version', async () => {
    await deploy(2, currentBuild);
    await makePrimary(cluster, 2, release);
    await expectServing(released.protocol);
  });

  step('an upgraded node rolls back to the release', async () => {
    await deploy(1, release);
    await expectServing(released.protocol);
  });

  step(`protocol version ${protocolVersion} comes into force after the last node is upgraded`, async () => {
    await deploy(1, currentBuild);
    await deploy(0, currentBuild);
    await expectServing(protocolVersion);
    await operate(cluster, release, 'status');
  });

  step('both SDKs survive a restart of the primary in the new version', async () => {
    await deploy(await cluster.primary(), currentBuild);
    await expectServing(protocolVersion);
  });

  step('tables and watches hold every acknowledged write once, and the nodes agree', async () => {
    await Promise.all(applications.map((application) => application.stopAndCheck()));
    await cluster.converged(timeoutMs);
    for (const replica of replicas) await expectNeverDiverged(cluster, replica);
    const [older, current] = applications.map(({ acknowledged }) => acknowledged.size);
    console.log(`rows checked: ${older} from the released SDK, ${current} from the current SDK`);
  });

  step('the release refuses an upgraded directory, and every directory verifies', async () => {
    await Promise.all(replicas.map((replica) => cluster.signal(replica, 'SIGTERM')));
    cluster.start(0, release.bin);
    await until('the released node stops', () => cluster.pid(0) === undefined, timeoutMs);
    expect(cluster.logTail(0)).toContain('install a newer release');
    for (const replica of replicas) await run(currentBuild, 'verify', join(scratch.path, `node-${replica}`));
  });
});
