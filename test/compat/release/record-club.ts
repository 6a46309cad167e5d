import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ProcessCluster } from '@kimberlite/drill';
import { onTestFinished } from 'vitest';
import { startCli } from '../../support/cli.ts';
import { until } from '../../support/wait.ts';
import { Club, clubRecordedAtMs, clubSettings, type Members } from './club.ts';
import { leaveDues, readDues } from './dues.ts';
import { packDirectory } from './fixtures.ts';
import { LeasedArchive } from './leased-archive.ts';
import type { Recorder } from './recorder.ts';
import { clockFrom } from './released-node.ts';

/**
 * Records a node and its archive. The checkpoint, and the log after it, each hold a release, accounts and sign-outs.
 * From protocol version 6 they also hold dues, and a second archiver is killed while it has the lease on a bucket.
 */
export async function recordClub(recorder: Recorder, directory: string): Promise<void> {
  const { build, fixtures, release } = recorder;
  const env = clockFrom(clubRecordedAtMs);
  const settings = { clusterId: fixtures.clusterId, ...clubSettings(build, directory) };
  const node = await ProcessCluster.create({ bin: build.bin, nodes: 1, directory, settings, environment: () => env });
  onTestFinished(() => node.close());
  const club = new Club(release, node, directory, env);
  await club.createOperator(build);
  await recorder.start(node);
  const paths = { directory: node.member(0).dataDir, archive: join(directory, 'archive') };
  const verify = (path: string): Promise<string> => club.cli(build, ['verify', path, '--json']);

  // Bundled, `kimberlite/better-auth` would add megabytes to the fixtures. The upgrade test bundles it.
  const deploy = (revision: number): Promise<void> => club.deploy(build, revision, '--external', 'kimberlite');
  const groups: Record<string, Members> = {};
  const paid: Record<string, unknown> = {};
  const addGroup = async (group: string): Promise<void> => {
    groups[group] = await club.enrol(group);
    await club.expectMembers(group, groups[group]);
    if (club.hasEdition) paid[group] = await leaveDues(club, build, group, groups[group]);
  };

  if (club.hasEdition) await deploy(0);
  await deploy(1);
  if (club.hasEdition) await club.cli(build, ['deploy', '--withdraw', 'all', ...node.flags]);
  await addGroup('checkpoint');
  await recorder.checkpoint(node);
  const archiver = startCli(['backup', '--follow', paths.archive, ...node.flags], { bin: build.bin, env });
  await archiver.prints('verified the base');
  const leased = club.hasEdition ? await LeasedArchive.serve(club, fixtures) : undefined;
  const holder = leased?.follow(build, 'released');
  await holder?.prints('verified the base');
  await deploy(2);
  await club.expectRevision(2);
  await addGroup('log');
  const dues = club.hasEdition ? { paid, timers: await readDues(club, build) } : undefined;
  if (leased !== undefined) {
    await club.expectWithdrawn();
    await leased.verifyCurrent(build);
    await holder?.kill('SIGKILL');
    recorder.write('club-bucket.txt', packDirectory(join(directory, 'bucket')));
  }
  await until(
    'everything is archived',
    async () => JSON.parse(await verify(paths.archive)).stateHash === (await node.status(0))?.stateHash,
  );
  archiver.child.kill('SIGINT');
  await archiver.ended;
  await node.signal(0, 'SIGKILL');

  // In the edition, the secret that signs the cookies is derived from the private key.
  const privateKey = club.hasEdition ? readFileSync(settings.authSigningKey, 'utf8') : undefined;
  const logins = { publicKey: readFileSync(settings.authKeys, 'utf8'), privateKey, groups, dues };
  recorder.writeLines('club-logins.txt', [JSON.stringify(logins, null, 2)]);
  for (const [name, path] of Object.entries(paths)) {
    recorder.write(`club-${name}.txt`, packDirectory(path));
    recorder.write(`club-${name}-verify.txt`, await verify(path));
  }
}
