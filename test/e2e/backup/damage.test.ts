import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ArchiveWriter } from '../../../packages/backup/src/network/archive-writer.ts';
import { readCatalog, writeCatalog } from '../../../packages/backup/src/archive/catalog.ts';
import { prune } from '../../../packages/backup/src/network/retention.ts';
import { restoreOne, singleNode, startArchiver, statusOf, workspace } from './fixture.ts';

const flipped = (bytes: Buffer, at: number): Buffer => Buffer.from(bytes).fill(bytes.readUInt8(at) ^ 1, at, at + 1);

/** Flips and cuts across a file, and its removal. */
function damagesOf(bytes: Buffer): (Buffer | null)[] {
  const places = Array.from({ length: 24 }, (_, i) => Math.floor((i * (bytes.length - 2)) / 23));
  const cuts = places.filter((_, i) => i % 4 === 0).map((at) => bytes.subarray(0, at));
  return [...places.map((at) => flipped(bytes, at)), ...cuts, bytes.subarray(0, -2), null];
}

test('verify finds damage in every file, and no restore yields another state', async () => {
  const space = workspace();
  const node = await singleNode(space);
  await node.insert(2);
  await node.checkpoint();
  await node.insert(2);
  const archiver = startArchiver(space, [node], '--base-every', '1s');
  await archiver.command.prints('verified the base');
  await archiver.command.prints(`verified the base at op ${await node.checkpoint()}:`);
  const position = await node.insert(2);
  const { op, stateHash } = await statusOf(node);
  await archiver.reaches(op);
  await archiver.stop();
  await node.running.stop();
  const files = readdirSync(space.path('archive'));
  const withDamage = async (file: string, bytes: Buffer | null, check: () => Promise<unknown>): Promise<void> => {
    rmSync(space.path('copy'), { recursive: true, force: true });
    cpSync(space.path('archive'), space.path('copy'), { recursive: true });
    if (bytes === null) rmSync(space.path('copy', file));
    else writeFileSync(space.path('copy', file), bytes);
    await check();
  };
  const contentOf = (file: string): Buffer => readFileSync(space.path('archive', file));

  for (const file of files.filter((each) => contentOf(each).length > 0)) {
    for (const bytes of damagesOf(contentOf(file))) {
      await withDamage(file, bytes, async () => {
        const verdict = await space.json('verify', 'copy');
        // A crash can leave one copy of the catalog.
        if (bytes === null && file.endsWith('.json')) expect(verdict).toMatchObject({ ok: true, stateHash });
        else expect(verdict, file).toMatchObject({ ok: false, problems: [{ file }] });
      });
    }
  }

  const restore = async () => (await restoreOne(space, 'copy')).answer;
  const intact = (await restoreOne(space, 'archive')).answer;
  const newestBase = files.findLast((file) => file.startsWith('base-')) ?? '';
  const log = files.findLast((file) => file.startsWith('log-') && contentOf(file).length > 0) ?? '';
  const middleOf = (file: string): Buffer => flipped(contentOf(file), contentOf(file).length >> 1);
  for (const file of ['archive.json', newestBase]) {
    await withDamage(file, middleOf(file), async () => {
      expect(await restore()).toMatchObject({ position, op: intact.op });
    });
  }
  await withDamage(log, contentOf(log).subarray(0, -1), async () =>
    expect((await restore()).error.code).toBe('BackupDamaged'),
  );
  await withDamage(newestBase, middleOf(newestBase), async () => {
    const writer = await ArchiveWriter.resume(space.path('copy'), expect.unreachable);
    await expect(prune(writer, Number.MAX_SAFE_INTEGER)).rejects.toThrow('damaged');
    expect(readdirSync(space.path('copy'))).toEqual(files);
  });

  const { catalog } = readCatalog(space.path('archive'));
  catalog.ranges[0].logs.at(-1).state.stateHash = 'another';
  writeCatalog(space.path('archive'), catalog);
  expect((await space.json('verify', 'archive')).problems).toMatchObject([
    { message: expect.stringContaining('but the cluster had another') },
  ]);
});

test('an interrupted backup cannot be restored, and a backup overwrites no other files', async () => {
  const space = workspace();
  const node = await singleNode(space);
  const backup = (name: string) => space.json('backup', name, '--endpoints', node.endpoint);
  await backup('interrupted');
  expect((await backup('interrupted')).error.code).toBe('BackupExists');
  for (const file of ['archive.json', 'archive.copy.json']) rmSync(space.path('interrupted', file));
  const remains = readdirSync(space.path('interrupted'));
  expect((await backup('interrupted')).error.code).toBe('BackupExists');
  expect(readdirSync(space.path('interrupted'))).toEqual(remains);

  writeFileSync(space.path('interrupted', 'unfinished-backup'), '');
  expect((await space.json('verify', 'interrupted')).error.code).toBe('BackupIncomplete');
  expect((await restoreOne(space, 'interrupted')).answer.error.code).toBe('BackupIncomplete');
  expect((await backup('interrupted')).ok).toBe(true);

  expect((await backup(node.config.dataDir)).error.code).toBe('BackupExists');
  mkdirSync(space.path('empty'));
  await node.running.stop();
  for (const name of ['new', 'empty']) expect((await backup(name)).error.code).toBe('ConnectFailed');
  expect(readdirSync(space.path())).toEqual(expect.not.arrayContaining(['new']));
  expect(readdirSync(space.path('empty'))).toEqual([]);
});
