import {
  chmodSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { expect, test } from 'vitest';
import { LocalFiles } from '../../../packages/backup/src/archive/local-files.ts';
import { readKeyFile } from '../../../packages/backup/src/objects/key-file.ts';
import { joined } from '../../../packages/backup/src/objects/object-store.ts';
import { trackConcurrentTests } from '../../support/cleanup.ts';
import { until } from '../../support/wait.ts';
import { eraseLog, restoreOne, singleNode, statusOf } from './fixture.ts';
import { archiveTo, spoolReaches, storeWorkspace } from './store-fixture.ts';

trackConcurrentTests();

/** A killed archiver has left a row in its spool that its encrypted archive lacks. */
async function withUnsentRow({ hasLaterCheckpoint = false } = {}) {
  const space = storeWorkspace({});
  await space.cli('backup', '--new-key', 'key');
  space.env['KIMBERLITE_BACKUP_KEY_FILE'] = space.path('key');
  const node = await singleNode(space);
  await node.checkpoint();
  await node.insert(1, 'sent-row');
  const start = (...flags: string[]) => archiveTo(space, 'archive', ['--endpoints', node.endpoint, ...flags]);
  const first = start('--upload-every', '1h');
  await first.command.prints('verified the base');
  if (hasLaterCheckpoint) await node.insert(1).then(node.checkpoint);
  const position = await node.insert(1, 'unsent-row');
  const { op, stateHash } = await statusOf(node);
  await spoolReaches(space, op);
  await first.command.kill();
  const spool = space.path('spool', readdirSync(space.path('spool'))[0] ?? '');
  const replace = async (): Promise<void> => {
    const second = start('--spool-dir', 'other');
    await second.reaches((await statusOf(node)).op);
    await second.stop();
  };
  const kept = (): string[] =>
    readdirSync(space.path('spool')).flatMap((name) => (name.includes('unsent') ? `spool/${name}` : []));
  return { space, node, spool, start, replace, kept, unsent: { op, position, stateHash } };
}

test.concurrent('ops that only a displaced spool has become a backup, also after a failure or a crash', async () => {
  const { space, node, spool, start, replace, kept, unsent } = await withUnsentRow();
  const base = readdirSync(space.path('archive')).find((name) => name.startsWith('base-')) ?? '';
  await eraseLog(node);
  await replace();
  expect((await space.json('verify', 'archive')).gaps).toHaveLength(1);

  renameSync(space.path('archive', base), space.path('base'));
  const third = start();
  await until('it warns', () => third.command.err.includes('is not a backup yet'));
  await third.stop();
  expect(kept()).toEqual([]);
  renameSync(space.path('base'), space.path('archive', base));

  // A crash during the copy leaves a part of it, and one after the copy leaves the spool.
  const aside = `${spool}/${readdirSync(spool)[0]}`;
  mkdirSync(`${aside}/unfinished-copy`);
  writeFileSync(`${aside}/unfinished-copy/catalog`, 'torn');
  cpSync(spool, space.path('crashed'), { recursive: true });
  for (let crashes = 0; crashes < 2; crashes++) {
    cpSync(space.path('crashed'), spool, { recursive: true });
    const { err } = await space.cli('backup', 'archive', '--endpoints', node.endpoint);
    expect(readdirSync(space.path('spool'))).toHaveLength(1);
    expect(err).toMatch(new RegExp(`kept in the backup \\S+/${kept()[0]}, which holds ops \\d+ to ${unsent.op} `));
  }
  const [backup = ''] = kept();
  rmSync(space.path('archive'), { recursive: true });
  expect(space.filesWith(backup, 'sent-row')).toEqual([]);
  expect(await space.json('verify', backup)).toMatchObject({ ok: true, stateHash: unsent.stateHash, gaps: [] });
  expect((await space.json('inspect', 'commands', backup, '--type', 'Insert')).matches).toBe(2);
  expect((await restoreOne(space, backup)).answer.position).toBe(unsent.position);
});

test.concurrent('a displaced spool is deleted if the store holds its ops', async () => {
  const { space, node, start, replace } = await withUnsentRow();
  await node.insert(1);
  await replace();
  const third = start();
  await until('it reports the spool', () => third.command.err.includes('already holds the ops'));
  await third.stop();
  expect(space.spooled()).toEqual([]);
});

test.concurrent('a spool whose archive was deleted keeps its log, although no base is left', async () => {
  const { space, node, kept, unsent } = await withUnsentRow();
  rmSync(space.path('archive'), { recursive: true });
  await eraseLog(node);
  const { code, err } = await space.cli('backup', 'archive', '--endpoints', node.endpoint);
  expect([code, kept().length]).toEqual([0, 1]);
  expect(err).toMatch(new RegExp(`to ${unsent.op} .*cannot be restored`));
  expect((await space.json('verify', kept()[0] ?? '')).problems).toMatchObject([
    { message: expect.stringContaining('no base') },
  ]);
});

test.concurrent('a spool whose own base is gone uses a later one from the store', async () => {
  const { space, node, start, kept, unsent } = await withUnsentRow({ hasLaterCheckpoint: true });
  rmSync(space.path('archive'), { recursive: true });
  const second = start();
  await until('it reports the spool', () => second.command.err.includes('kept in the backup'));
  await second.stop();
  expect(await space.json('verify', kept()[0] ?? '')).toMatchObject({ ok: true, stateHash: unsent.stateHash });
  const third = start();
  const status = () => space.cli('status', '--json', '--endpoints', node.endpoint);
  await until('the node warns of the backup', async () => (await status()).out.includes(`${kept()[0]} on `));
  await third.stop();
});

test.concurrent('a damaged spool keeps the ops before the damage', async () => {
  const { space, node, spool, start, kept } = await withUnsentRow();
  const second = start('--upload-every', '1h');
  await second.reaches((await statusOf(node)).op);
  const position = await node.insert(1);
  await node.insert(1);
  await spoolReaches(space, (await statusOf(node)).op);
  const log = `${spool}/archive/${readdirSync(`${spool}/archive`).findLast((name) => name.startsWith('log-'))}`;
  writeFileSync(log, Buffer.concat([readFileSync(log).subarray(0, -8), Buffer.from('damaged!')]));
  expect((await second.command.kill('SIGTERM')).code).toBe(1);
  await space.cli('backup', 'archive', '--endpoints', node.endpoint);
  expect((await restoreOne(space, kept()[0] ?? '', '--at', String(position))).answer.position).toBe(position);
});

/** The files of a spool's archive that contain the text. */
const spooledWith = (spool: string, text: string): string[] =>
  readdirSync(`${spool}/archive`).filter((name) => readFileSync(`${spool}/archive/${name}`).includes(text));

test.concurrent('the spool of an encrypted archive is encrypted, and only its key continues it', async () => {
  const { space, node, spool, start } = await withUnsentRow();
  expect(spooledWith(spool, 'sent-row')).toEqual([]);
  await eraseLog(node);
  await space.cli('backup', '--new-key', 'other-key');
  const other = await space.json(
    'backup',
    'archive',
    '--follow',
    '--endpoints',
    node.endpoint,
    '--key-file',
    'other-key',
  );
  expect(other.error.code).toBe('WrongKey');
  chmodSync(spool, 0o755);
  const second = start();
  await second.reaches((await statusOf(node)).op);
  expect(statSync(spool).mode & 0o777).toBe(0o700);
  await second.stop();
  expect((await space.json('inspect', 'commands', 'archive', '--type', 'Insert')).matches).toBe(2);
});

test.concurrent('a plain spool of release 0.3.0 is continued, and encrypted', async () => {
  const { space, node, spool, start } = await withUnsentRow();
  const files = new LocalFiles(`${spool}/archive`, await readKeyFile(space.path('key')));
  for (const name of readdirSync(`${spool}/archive`).filter((each) => each.endsWith('.bin')))
    writeFileSync(`${spool}/archive/${name}`, await joined(files.read(name, 0)));
  expect(spooledWith(spool, 'unsent-row')).toHaveLength(1);
  await node.insert(1, 'later-row');
  const second = start('--upload-every', '1h');
  await spoolReaches(space, (await statusOf(node)).op);
  await second.command.kill();
  expect(spooledWith(spool, '-row')).toEqual([]);
  const third = start();
  await third.reaches((await statusOf(node)).op);
  await third.stop();
  expect((await space.json('inspect', 'commands', 'archive', '--type', 'Insert')).matches).toBe(3);
});
