import { join } from 'node:path';
import { formatNode } from '@kimberlite/node';
import { expect, test } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { until } from '../../support/wait.ts';
import { fill, Mounts, whyNoMounts } from '../disk/mounts.ts';
import { followHere, metricOf, singleNode, statusOf, workspace } from './fixture.ts';

test.skipIf(whyNoMounts() !== null)(
  'the log that is held for an archiver gives way to writes',
  { timeout: 600_000 },
  async () => {
    const mounts = new Mounts();
    cleanUp(() => mounts.remove());
    const space = workspace();
    const disk = mounts.small('disk', 2048);
    const dataDir = join(disk, 'node');
    // The amounts below assume log files of the default size.
    const node = await singleNode(space, { dataDir, checkpointInterval: '32', failureTimeoutMs: '5000' }, formatNode);
    const archiver = followHere(space, node);
    await until('there is a base', () => archiver.saw('base'));
    await archiver.stop();

    const table = node.db.tenant(1).table('t');
    const fillLogFile = async () => {
      for (let i = 0; i < 440; i++) await table.upsert({ id: 0, text: `${i}`.padEnd(200_000, 'x') });
    };
    await fillLogFile();
    await until('a log file is held', async () => (await metricOf(node, 'archive_held_bytes')) > 0);

    // Enough for the node's reserve, but not for a held file as well.
    fill(disk, 400 * 2 ** 20);
    await fillLogFile();
    await until('the held files are deleted', async () => (await metricOf(node, 'archive_held_bytes')) === 0);
    // Together, these are more than the disk has free.
    for (let file = 0; file < 5; file++) await fillLogFile();
    expect(await statusOf(node)).toMatchObject({ diskRoom: 'enough', warnings: [{ code: 'archiver-stopped' }] });
    expect(await metricOf(node, 'disk_refusals_total')).toBeFalsy();
  },
);
