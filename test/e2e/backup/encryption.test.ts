import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { trackConcurrentTests } from '../../support/cleanup.ts';
import { startCli } from '../../support/cli.ts';
import { upLine } from '../../support/dev.ts';
import { freeBasePort } from '../../support/ports.ts';
import { age } from '../../support/programs.ts';
import { singleNode, statusOf } from './fixture.ts';
import { archiveTo, storeWorkspace } from './store-fixture.ts';

trackConcurrentTests();

const key = ['--key-file', 'key'];

async function nodeWithSecret() {
  const space = storeWorkspace({});
  const node = await singleNode(space);
  await node.insert(1, 'secret-row');
  await node.checkpoint();
  await node.insert(1, 'secret-row');
  await space.cli('backup', '--new-key', 'key');
  const backup = (name: string, ...flags: string[]) =>
    space.json('backup', name, '--endpoints', node.endpoint, ...flags);
  return { space, node, backup };
}

test.concurrent('an encrypted backup needs its key, and never mixes with a plain one', async () => {
  const { space, node, backup } = await nodeWithSecret();
  expect(statSync(space.path('key')).mode & 0o777).toBe(0o600);
  expect((await space.json('backup', '--new-key', 'key')).error.code).toBe('FileExists');
  await space.cli('backup', '--new-key', 'other-key');
  const { stateHash } = await backup('archive', ...key);
  await space.cli('backup', node.config.dataDir, 'copy', ...key);
  for (const file of readdirSync(space.path('copy')))
    expect(readFileSync(space.path('copy', file)).toString('latin1', 0, 18)).toBe('age-encryption.org');
  for (const name of ['archive', 'copy']) {
    expect(space.filesWith(name, 'secret-row')).toEqual([]);
    expect(await space.json('verify', name, ...key)).toMatchObject({ ok: true, stateHash });
    expect((await space.json('verify', name)).error.code).toBe('KeyRequired');
    expect((await space.json('verify', name, '--key-file', 'other-key')).error.code).toBe('WrongKey');
  }
  expect((await backup('archive', '--follow')).error.code).toBe('KeyRequired');
  expect((await backup('archive', '--follow', '--key-file', 'other-key')).error.code).toBe('WrongKey');
  expect((await backup('new', '--key-file', 'missing')).error.code).toBe('KeyInvalid');
  expect((await backup('new', ...key, '--spool-dir', 'new')).error.code).toBe('WrongUsage');
  expect((await backup(node.config.dataDir, ...key)).error.code).toBe('BackupExists');
  expect([existsSync(space.path('new')), space.spooled()]).toEqual([false, []]);

  await backup('plain');
  expect(space.filesWith('plain', 'secret-row')).toHaveLength(2);
  expect((await backup('plain', '--follow', ...key)).error.code).toBe('NotEncrypted');
  expect(await space.cli('verify', 'plain', ...key)).toMatchObject({
    code: 0,
    err: expect.stringContaining('not encrypted'),
  });

  for (const file of readdirSync(space.path('archive'))) {
    cpSync(space.path('archive'), space.path('damaged'), { recursive: true });
    writeFileSync(space.path('damaged', file), readFileSync(space.path('archive', file)).subarray(0, -1));
    const { error, problems } = await space.json('verify', 'damaged', ...key);
    expect(error?.message ?? problems[0].message, file).toContain('fails to decrypt');
  }
});

test.concurrent('the age tool decrypts every object to a backup that needs no key', async (context) => {
  const program = age.require(context);
  const { space, backup } = await nodeWithSecret();
  const { stateHash } = await backup('archive', ...key);
  mkdirSync(space.path('plain'));
  for (const file of readdirSync(space.path('archive')))
    execFileSync(program, ['-d', '-i', 'key', '-o', `plain/${file}`, `archive/${file}`], { cwd: space.path() });
  expect(await space.json('verify', 'plain')).toMatchObject({ ok: true, stateHash });
  expect((await backup('plain', '--follow', ...key)).error.code).toBe('NotEncrypted');
});

test.concurrent('an archiver replaces a damaged object, moves to a new key, and can be forked', async () => {
  const { space, node, backup } = await nodeWithSecret();
  await backup('archive', ...key);
  const log = space.path('archive', readdirSync(space.path('archive')).find((name) => name.startsWith('log-')) ?? '');
  writeFileSync(log, readFileSync(log).subarray(0, -1));
  await space.cli('backup', '--new-key', 'new-key');
  writeFileSync(space.path('both'), ['key', 'new-key'].map((name) => readFileSync(space.path(name))).join(''));
  const position = await node.insert(1);
  const archiver = archiveTo(space, 'archive', ['--endpoints', node.endpoint, '--key-file', 'both', '--retain', '1s']);
  await archiver.command.prints(`verified the base at op ${await node.checkpoint()}:`);
  await archiver.command.prints('pruned to');
  await archiver.stop();
  expect(archiver.command.err).toContain('has lost data');
  const { stateHash } = await statusOf(node);
  expect(await space.json('verify', 'archive', '--key-file', 'new-key')).toMatchObject({
    ok: true,
    stateHash,
    gaps: [],
  });

  const argv = ['fork', 'archive', '--key-file', 'new-key', '--base-port', String(await freeBasePort())];
  const fork = startCli(argv, { cwd: space.path() });
  await fork.prints(upLine).finally(() => fork.kill('SIGINT'));
  expect(Number(/as of position (\d+)/.exec(fork.err)?.[1])).toBeGreaterThanOrEqual(position);
});
