import { join } from 'node:path';
import { protocolVersion } from '@kimberlite/base';
import { ProcessCluster } from '@kimberlite/drill';
import { expect, onTestFinished, test, vi } from 'vitest';
import { spawnCli } from '../../support/cli.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { type Build, buildRelease, currentBuild } from '../release/build.ts';
import { releases } from '../release/releases.ts';
import { install, makePrimary, operate, replicas, run, timeoutMs, untilInForce } from './steps.ts';

/** Earlier releases have no encrypted archives. */
const withArchiver = releases.filter(({ protocol }) => protocol >= 3);

test.each(withArchiver)(
  'from $name, the archiver is upgraded first, and nodes that hold the version can all roll back',
  async (released) => {
    const release = buildRelease(released);
    const scratch = temporaryDirectory();
    let environment = {};
    const options = { bin: release.bin, nodes: 3, directory: join(scratch.path, 'nodes') };
    const cluster = await ProcessCluster.create({ ...options, environment: () => environment });
    const [archive, key, spool] = ['archive', 'key', 'spool'].map((name) => join(scratch.path, name));
    const stored = [archive, '--key-file', key, '--spool-dir', spool];
    const follow = ({ bin }: Build, ...flags: string[]) =>
      spawnCli(['backup', ...stored, '--follow', ...cluster.flags, ...flags], { bin });
    let archiver: ReturnType<typeof follow> | undefined;
    onTestFinished(async () => {
      await archiver?.kill();
      await cluster.close();
      scratch.remove();
    });
    let tenantId = 0;
    const write = () =>
      operate(
        cluster,
        currentBuild,
        'exec',
        JSON.stringify({ type: 'CreateTenant', tenantId: ++tenantId, name: 't' + tenantId }),
      );
    const installAll = async (build: Build): Promise<void> => {
      for (const replica of replicas) await install(cluster, replica, build, write);
      await makePrimary(cluster, 0);
      await write();
    };
    const archiveIsCurrent = () =>
      vi.waitFor(
        async () => {
          const { stateHash } = (await cluster.status(0)) ?? {};
          expect(await run(currentBuild, 'verify', ...stored)).toMatchObject({ ok: true, gaps: [], stateHash });
        },
        { timeout: timeoutMs },
      );

    cluster.startAll();
    await untilInForce(cluster, released.protocol);
    await run(release, 'backup', '--new-key', key);
    archiver = follow(release, '--upload-every', '1h');
    await archiver.prints('verified the base');
    await write();
    // It leaves its plain spool to the new release.
    await archiver.kill();
    archiver = follow(currentBuild, '--base-every', '1s');
    await archiver.prints('verified the base');

    environment = { KIMBERLITE_PROTOCOL_VERSION_MAX: String(released.protocol) };
    await installAll(currentBuild);
    await untilInForce(cluster, released.protocol);
    environment = {};
    // A node of the old release starts only if the version has not risen.
    await installAll(release);
    await archiveIsCurrent();
    await run(release, 'verify', ...stored);

    await installAll(currentBuild);
    await untilInForce(cluster, protocolVersion);
    await write();
    await archiveIsCurrent();
    await expect(run(release, 'verify', ...stored)).rejects.toThrow('install a newer release');
  },
);
