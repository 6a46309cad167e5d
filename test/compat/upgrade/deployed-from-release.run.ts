import { protocolVersion } from '@kimberlite/base';
import { ProcessCluster } from '@kimberlite/drill';
import { afterAll, beforeAll, describe } from 'vitest';
import { temporaryDirectory } from '../../support/files.ts';
import { type Build, buildRelease, currentBuild } from '../release/build.ts';
import { Club, clubSettings, type Members } from '../release/club.ts';
import { releases } from '../release/releases.ts';
import { install, makePrimary, operate, replicas, stepsOn, timeoutMs, untilInForce } from './steps.ts';

// Upgrades three nodes that serve a deployed application with accounts, takes them back under a held version, and
// upgrades them for good.

describe.each(releases.filter(({ protocol }) => protocol >= 5))('an application deployed on $name', (released) => {
  const scratch = temporaryDirectory();
  const groups = new Map<string, Members>();
  let environment: Record<string, string> = { KIMBERLITE_PROTOCOL_VERSION_MAX: String(released.protocol) };
  let release: Build;
  let cluster: ProcessCluster;
  let club: Club;
  const step = stepsOn(() => cluster);

  beforeAll(async () => {
    release = buildRelease(released);
    const options = {
      bin: release.bin,
      nodes: 3,
      directory: scratch.path,
      settings: clubSettings(release, scratch.path),
    };
    cluster = await ProcessCluster.create({ ...options, environment: () => environment });
    club = new Club(released, cluster, scratch.path);
    await club.createOperator(release);
    cluster.startAll();
    await untilInForce(cluster, released.protocol);
  });
  afterAll(async () => {
    await cluster?.close();
    scratch.remove();
  });

  /** Adds a group of users, and checks it and those of all earlier steps. */
  async function expectServing(revision: number, versionInForce = released.protocol): Promise<void> {
    await untilInForce(cluster, versionInForce);
    await club.expectRevision(revision);
    const added = `group${groups.size}`;
    groups.set(added, await club.enrol(added));
    await cluster.converged(timeoutMs);
    for (const [group, members] of groups) await club.expectMembers(group, members);
  }

  step('mixed nodes serve what the release deployed', async () => {
    await club.deploy(release, 1);
    await expectServing(1);
    await install(cluster, 0, currentBuild);
    await makePrimary(cluster, 1);
    await expectServing(1);
  });

  step('upgraded nodes that hold the version take a deploy of this build', async () => {
    for (const replica of [1, 2]) await install(cluster, replica, currentBuild);
    await club.deploy(currentBuild, 2);
    await expectServing(2);
    await operate(cluster, currentBuild, 'exec', '{"type":"Checkpoint"}');
  });

  step('every node goes back to the release, which serves that deploy', async () => {
    for (const replica of replicas) await install(cluster, replica, release);
    await expectServing(2);
  });

  step(`under protocol version ${protocolVersion}, the released CLI rolls the deploy back`, async () => {
    environment = {};
    for (const replica of replicas) await install(cluster, replica, currentBuild);
    await untilInForce(cluster, protocolVersion);
    await club.cli(release, ['deploy', '--rollback', ...cluster.flags]);
    await expectServing(1, protocolVersion);
  });
});
