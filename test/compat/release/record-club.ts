import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ProcessCluster } from '@kimberlite/drill';
import { onTestFinished } from 'vitest';
import { startCli } from '../../support/cli.ts';
import { until } from '../../support/wait.ts';
import { Club, clubRecordedAtMs, clubSettings } from './club.ts';
import { packDirectory } from './fixtures.ts';
import type { Recorder } from './recorder.ts';
import { clockFrom } from './released-node.ts';

/**
 * Records a node and its archive. The checkpoint, and the log after it, each hold a release, accounts and sign-outs.
 */
export async function recordClub(recorder: Recorder, directory: string): Promise<void> {
  const { build, fixtures } = recorder;
  const env = clockFrom(clubRecordedAtMs);
  const settings = { clusterId: fixtures.clusterId, ...clubSettings(build, directory) };
  const node = await ProcessCluster.create({ bin: build.bin, nodes: 1, directory, settings, environment: () => env });
  onTestFinished(() => node.close());
  const club = new Club(node, directory, env);
  await club.createOperator(build);
  await recorder.start(node);
  const paths = { directory: node.member(0).dataDir, archive: join(directory, 'archive') };
  const verify = (path: string): Promise<string> => club.cli(build, ['verify', path, '--json']);

  // Bundled, `kimberlite/better-auth` would add megabytes to the fixtures. The upgrade test bundles it.
  await club.deploy(build, 1, '--external', 'kimberlite');
  const checkpoint = await club.enrol('checkpoint');
  await recorder.checkpoint(node);
  const archiver = startCli(['backup', '--follow', paths.archive, ...node.flags], { bin: build.bin, env });
  await archiver.prints('verified the base');
  await club.deploy(build, 2, '--external', 'kimberlite');
  await club.expectRevision(2);
  const groups = { checkpoint, log: await club.enrol('log') };
  for (const [group, members] of Object.entries(groups)) await club.expectMembers(group, members);
  await until(
    'everything is archived',
    async () => JSON.parse(await verify(paths.archive)).stateHash === (await node.status(0))?.stateHash,
  );
  archiver.child.kill('SIGINT');
  await archiver.ended;
  await node.signal(0, 'SIGKILL');

  const logins = { publicKey: readFileSync(settings.authKeys, 'utf8'), groups };
  recorder.writeLines('club-logins.txt', [JSON.stringify(logins, null, 2)]);
  for (const [name, path] of Object.entries(paths)) {
    recorder.write(`club-${name}.txt`, packDirectory(path));
    recorder.write(`club-${name}-verify.txt`, await verify(path));
  }
}
