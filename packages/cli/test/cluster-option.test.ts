import { writeFileSync } from 'node:fs';
import { readUnverifiedToken } from '@kimberlite/auth';
import { DirectoryLogin } from '@kimberlite/operations';
import type { Command } from 'commander';
import { expect, test, vi } from 'vitest';
import { cleanUp } from '../../../test/support/cleanup.ts';
import { directoryForTest } from '../../../test/support/files.ts';
import { backupLocation } from '../src/backup-location.ts';
import { buildProgram } from '../src/program.ts';
import { run } from './harness.ts';
import { init } from './init-directory.ts';

/** These work on one node's files, create something new, or take the directory as an argument. */
const local = /^(new|dev|init|start|format|config|sim|kubernetes|token keygen|cert ca)\b/;

const leavesOf = (command: Command, path: string): [string, Command][] =>
  command.commands.length === 0
    ? [[path, command]]
    : command.commands.flatMap((each) => leavesOf(each, `${path} ${each.name()}`));

test('every command that needs a cluster or its keys takes --cluster', { timeout: 120_000 }, async () => {
  const names = (await buildProgram({}, [])).commands.map((each) => each.name());
  for (const name of names.filter((each) => !local.test(each))) {
    const command = (await buildProgram({}, [name])).commands.find((each) => each.name() === name);
    for (const [path, { options }] of leavesOf(command, name))
      if (!local.test(path))
        expect(
          options.map(({ long }) => long),
          path,
        ).toContain('--cluster');
  }
});

test("a running command's token never runs out", async () => {
  const directory = directoryForTest();
  const { endpoints } = await DirectoryLogin.open({ directory, env: {} }, await init(directory, 'a'), {}, 'admin');
  const laterMs = Date.now() + 90 * 86_400_000;
  const clock = vi.spyOn(Date, 'now').mockReturnValue(laterMs);
  cleanUp(() => clock.mockRestore());
  expect(readUnverifiedToken(endpoints.token()).expiresAtMs).toBeGreaterThan(laterMs);
});

test('the directory gives the archive and its key, and its credentials only for its own bucket', async () => {
  const directory = directoryForTest();
  const cluster = await init(directory, 'a');
  const locate = (given?: string) => backupLocation({ directory, env: {} }, given, { cluster: 'a' });
  await expect(locate()).rejects.toThrow('has a `backup`');
  await run(['backup', '--new-key', 'a/backup.key'], { directory });
  writeFileSync(cluster.file('cluster.yaml'), 'hosts: [db-0, db-1, db-2]\nbackup: s3://backups/app');
  writeFileSync(cluster.file('backup-store.json'), '{"AWS_ACCESS_KEY_ID":"id"}');
  const access = { keys: expect.anything(), env: { AWS_ACCESS_KEY_ID: 'id' } };
  expect(await locate()).toMatchObject({ location: `s3://backups/app/${cluster.clusterId}`, access });
  expect((await locate('s3://other/app')).access.env).toEqual({});
});
