import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { Fixtures, unpackDirectory } from '../../compat/release/fixtures.ts';
import { releases } from '../../compat/release/releases.ts';
import { trackConcurrentTests } from '../../support/cleanup.ts';
import { restoreOne, singleNode, statusOf } from './fixture.ts';
import { archiveTo, storeWorkspace } from './store-fixture.ts';

trackConcurrentTests();

async function encrypted() {
  const space = storeWorkspace({});
  await space.cli('backup', '--new-key', 'key');
  space.env['KIMBERLITE_BACKUP_KEY_FILE'] = space.path('key');
  const node = await singleNode(space);
  await node.insert(2);
  await node.checkpoint();
  const named = (name: string, prefix: string): string[] =>
    readdirSync(space.path(name))
      .filter((each) => each.startsWith(prefix))
      .sort();
  return { space, node, named };
}

test.concurrent('an archive without its catalog is restored to its last op, and an archiver continues it', async () => {
  const { space, node, named } = await encrypted();
  const start = () => archiveTo(space, 'archive', ['--endpoints', node.endpoint]);
  const first = start();
  await first.reaches((await statusOf(node)).op);
  cpSync(space.path('archive'), space.path('early'), { recursive: true });
  for (let piece = 0; piece < 3; piece++) {
    await node.insert(1);
    await first.reaches((await statusOf(node)).op);
  }
  await first.stop();
  const second = start();
  await second.command.prints('following');
  await node.checkpoint();
  const position = await node.insert(1);
  await second.reaches((await statusOf(node)).op);
  await second.stop();
  // A killed archiver leaves objects that its catalog has dropped.
  cpSync(space.path('early'), space.path('archive'), { recursive: true });
  rmSync(space.path('archive/catalog'));

  const verified = await space.cli('verify', 'archive', '--json');
  expect(JSON.parse(verified.out)).toMatchObject({ ok: true, stateHash: (await statusOf(node)).stateHash });
  expect(verified.err).toContain('rebuilt from the other objects');
  expect((await restoreOne(space, 'archive')).answer.position).toBe(position);
  expect((await space.json('backup', 'archive', '--endpoints', node.endpoint)).error.code).toBe('BackupExists');

  cpSync(space.path('archive'), space.path('holed'), { recursive: true });
  rmSync(space.path('holed', named('holed', 'log-').at(-2)));
  expect((await space.cli('verify', 'holed')).err).toMatch(/later pieces of the log/);
  for (const name of named('holed', 'index')) rmSync(space.path('holed', name));
  expect((await space.json('verify', 'holed')).error.code).toBe('BackupDamaged');

  await node.insert(1);
  const third = start();
  await third.reaches((await statusOf(node)).op);
  await third.stop();
  const continued = await space.cli('verify', 'archive', '--json');
  expect(JSON.parse(continued.out)).toMatchObject({ ok: true, gaps: [], stateHash: (await statusOf(node)).stateHash });
  expect(continued.err).toBe('');
});

test.concurrent('a single backup and a copy outlast a lost or damaged catalog, and still need their key', async () => {
  const { space, node } = await encrypted();
  await node.insert(1);
  const { stateHash } = await space.json('backup', 'once', '--endpoints', node.endpoint);
  await space.cli('backup', node.config.dataDir, 'copy');
  await space.cli('backup', '--new-key', 'other-key');
  for (const name of ['once', 'copy']) {
    writeFileSync(space.path(name, 'catalog'), 'age-encryption.org/v1\n');
    expect((await restoreOne(space, name)).answer).toMatchObject({ ok: true });
    expect((await space.cli('verify', name)).err).toContain('is damaged, and was rebuilt');
    rmSync(space.path(name, 'catalog'));
    expect(await space.json('verify', name)).toMatchObject({ ok: true, stateHash });
    expect((await space.json('verify', name, '--key-file', 'other-key')).error.code).toBe('WrongKey');
    expect((await storeWorkspace({}).json('verify', space.path(name))).error.code).toBe('KeyRequired');
  }
});

test.concurrent('an encrypted archive of release 0.3.0 outlasts a lost catalog', async () => {
  const [space, fixtures] = [storeWorkspace({}), new Fixtures(releases[2])];
  unpackDirectory(fixtures.text('encrypted.txt'), space.path('archive'));
  rmSync(space.path('archive/catalog'));
  const { stateHash } = JSON.parse(fixtures.text('encrypted-verify.txt'));
  expect(await space.json('verify', 'archive', ...fixtures.flagsFor('encrypted'))).toMatchObject({
    ok: true,
    stateHash,
  });
});
