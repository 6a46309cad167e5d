import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { trackConcurrentTests } from '../../support/cleanup.ts';
import { until } from '../../support/wait.ts';
import { followHere, metricOf, restoreOne, singleNode, statusOf, workspace } from './fixture.ts';
import { archiveTo, storeWorkspace } from './store-fixture.ts';

trackConcurrentTests();

function damage(directory: string, names: RegExp): void {
  for (const name of readdirSync(directory).filter((each) => names.test(each))) {
    try {
      const bytes = readFileSync(`${directory}/${name}`);
      bytes[bytes.length - 20] ^= 1;
      writeFileSync(`${directory}/${name}`, bytes, { flag: 'r+' });
    } catch (error) {
      // The running archiver deletes the pieces of the log that it has merged.
      if (error.code !== 'ENOENT') throw error;
    }
  }
}

test.concurrent('damage that only the store has is found, and repaired from the spool', async () => {
  const space = storeWorkspace({});
  await space.cli('backup', '--new-key', 'key');
  space.env['KIMBERLITE_BACKUP_KEY_FILE'] = space.path('key');
  const node = await singleNode(space);
  await node.insert(5, 'x'.repeat(20_000)).then(node.checkpoint);
  await node.insert(3);
  const { command } = archiveTo(space, 'archive', ['--endpoints', node.endpoint, '--verify-every', '1s']);
  await command.prints('verified the archive');
  damage(space.path('archive'), /^(pack|base|log)-/);
  await until('it finds the damage', () => command.err.includes('The archive is damaged'));
  const seen = command.out.length;
  await until('a later pass finds none', () => command.out.includes('verified the archive', seen));
  expect(await space.json('verify', 'archive')).toMatchObject({ ok: true, gaps: [] });
});

test.concurrent('lasting damage brings a new base, and a warning until it is pruned', async () => {
  const space = workspace();
  const node = await singleNode(space);
  const isWarning = async () => (await statusOf(node)).warnings.some(({ code }) => code === 'archive-damaged');
  await node.insert(3).then(node.checkpoint);
  const first = followHere(space, node, { verifyEveryMs: 200 });
  await until('it has verified', () => first.saw('verified'));
  const op = await node.insert(3).then(node.checkpoint);
  damage(space.path('archive'), /^base-/);
  await until('the node warns', isWarning);
  await until('there is a new base', () => first.events.some(({ baseOp }) => baseOp >= op));
  await first.stop();
  expect(await metricOf(node, 'archive_last_verification_timestamp_seconds')).toBeGreaterThan(0);
  expect((await restoreOne(space, 'archive')).answer).toMatchObject({ ok: true });
  expect(await isWarning()).toBe(true);

  followHere(space, node, { verifyEveryMs: 86_400_000, retainMs: 1, baseEveryMs: 500 });
  await until('the warning ends', async () => !(await isWarning()));
});
