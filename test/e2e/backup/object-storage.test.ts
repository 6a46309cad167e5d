import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { afterAll, beforeEach, expect, test } from 'vitest';
import { joined, neverAborted } from '../../../packages/backup/src/store/object-store.ts';
import { trackConcurrentTests } from '../../support/cleanup.ts';
import { awsEnv, type Fault, faultyStore, type S3Server, startSeaweed } from '../../support/object-store.ts';
import { weed } from '../../support/programs.ts';
import { until } from '../../support/wait.ts';
import { eraseLog, metricOf, singleNode, statusOf } from './fixture.ts';
import { archiveTo, namesIn, storeAt, storeWorkspace } from './store-fixture.ts';

trackConcurrentTests();

let starting: Promise<S3Server> | undefined;
let server: S3Server;
beforeEach(async (context) => {
  starting ??= startSeaweed(weed.require(context));
  server = await starting;
});
afterAll(() => server?.stop());

/** Gives each distinct request these faults in turn, and then lets it pass. */
function firstAttempts(faults: (method: string) => readonly Fault[]) {
  const attempts = new Map<string, number>();
  return ({ method = '', url, headers }): Fault => {
    const key = [method, url, headers.range, headers['content-md5'], headers['if-match']].join();
    attempts.set(key, (attempts.get(key) ?? -1) + 1);
    return faults(method)[attempts.get(key) ?? 0] ?? 'none';
  };
}

test.concurrent('a backup and a copy reach a bucket through throttling and lost answers', async () => {
  const proxy = await faultyStore(server);
  proxy.fault = firstAttempts((method) => (method === 'GET' ? ['cutAnswer'] : ['throttle', 'loseAnswer']));
  const space = storeWorkspace(proxy.env);
  const node = await singleNode(space);
  await node.insert(2);
  await node.checkpoint();
  const position = await node.insert(2);
  const { stateHash } = await statusOf(node);
  const url = 's3://backups/once/é +%20x';
  const backup = (to: string) => space.json('backup', to, '--endpoints', node.endpoint);
  expect(await backup(`${url}/`)).toMatchObject({ ok: true, backup: url, position });
  expect(await metricOf(node, 'backup_last_success_timestamp_seconds')).toBeGreaterThan(0);
  proxy.fault = () => 'none';
  expect(await space.json('verify', url)).toMatchObject({ ok: true, stateHash, running: false });
  expect((await space.json('inspect', 'commands', url, '--type', 'Insert')).matches).toBe(2);
  expect((await backup(url)).error.code).toBe('BackupExists');

  // It lies above the first backup, whose objects it must leave alone.
  const copy = 's3://backups/once';
  expect(await space.json('backup', node.config.dataDir, copy)).toMatchObject({ ok: true, backup: copy, stateHash });
  expect(await space.json('verify', copy)).toMatchObject({ ok: true, stateHash, replica: 0 });
  expect((await space.json('inspect', 'checkpoint', copy)).checkpoints).toMatchObject([{ intact: true }]);
  expect((await space.json('backup', copy, '--follow', '--endpoints', node.endpoint)).error.code).toBe('BackupExists');
  expect(space.spooled()).toEqual([]);

  const store = await storeAt(url, proxy.env);
  const log = (await namesIn(store)).find((name) => name.startsWith('log-')) ?? '';
  await store.remove(log, neverAborted);
  expect((await space.json('verify', url)).problems).toMatchObject([{ message: 'the file is missing' }]);
  await store.remove('catalog', neverAborted);
  expect((await backup(url)).error.message).toContain('is not empty');
  expect((await space.json('verify', 's3://backups/nothing')).error.code).toBe('NoSuchBackup');
  const wrong = storeWorkspace({ ...proxy.env, AWS_SECRET_ACCESS_KEY: 'wrong' });
  expect((await wrong.json('verify', copy)).error.code).toBe('StoreRefused');
});

test.concurrent('a large object goes in parts, and only abandoned uploads are aborted', async () => {
  const proxy = await faultyStore(server);
  const store = await storeAt('s3://backups/parts', proxy.env);
  const content = randomBytes(9_000_000);
  proxy.fault = firstAttempts((method) => ({ GET: ['cutAnswer'], PUT: ['throttle'] })[method] ?? ['loseAnswer']);
  await store.write('large', [content.subarray(0, 7), content.subarray(7)], neverAborted);
  expect(proxy.requests.join()).toContain('partNumber=2');
  expect((await joined(store.read('large', neverAborted))).equals(content)).toBe(true);

  // The lost answer has left an upload whose id the writer never learned.
  proxy.fault = () => 'none';
  const abort = async (wanted: string): Promise<string[]> => {
    const seen: string[] = [];
    await store.abortWrites((name) => seen.push(name) > 0 && name === wanted, neverAborted);
    return seen;
  };
  expect([await abort('other'), await abort('large'), await abort('large')]).toEqual([['large'], ['large'], []]);
  proxy.fault = ({ url }) => (url?.includes('partNumber=2') ? 'deny' : 'none');
  await expect(store.write('refused', [content], neverAborted)).rejects.toThrow('AccessDenied');
  expect([await abort(''), await namesIn(store)]).toEqual([[], ['large']]);
});

test.concurrent('a store that ignores conditions needs --single-writer', async () => {
  const proxy = await faultyStore(server);
  const space = storeWorkspace(proxy.env);
  const node = await singleNode(space);
  const backup = (...flags: string[]) =>
    space.json('backup', 's3://backups/unconditional', '--endpoints', node.endpoint, ...flags);
  proxy.fault = ({ headers }) => (headers['if-match'] === undefined ? 'none' : 'pretend');
  expect((await backup()).error.code).toBe('StoreUnsuitable');
  expect((await space.json('verify', 's3://backups/unconditional')).error.code).toBe('BackupIncomplete');
  expect((await backup('--single-writer')).ok).toBe(true);
  expect((await space.json('verify', 's3://backups/unconditional')).ok).toBe(true);
});

test.concurrent('the spool bridges an outage and a kill, and a new host takes over and prunes', async () => {
  const proxy = await faultyStore(server);
  const space = storeWorkspace(awsEnv(server.endpoint));
  const node = await singleNode(space);
  const url = 's3://backups/follow';
  const start = (env: object, ...flags: string[]) =>
    archiveTo(space, url, ['--endpoints', node.endpoint, ...flags], env);
  const lastOp = async (): Promise<number> => (await statusOf(node)).op;
  const success = () => metricOf(node, 'archive_last_success_timestamp_seconds');
  const expectLiveState = async (): Promise<void> =>
    expect(await space.json('verify', url)).toMatchObject({
      ok: true,
      gaps: [],
      stateHash: (await statusOf(node)).stateHash,
    });
  const spoolReaches = (op: number): Promise<void> =>
    until(`the spool reaches op ${op}`, async () => {
      const spool = space.path('spool', readdirSync(space.path('spool'))[0] ?? '', 'archive');
      return (await space.json('inspect', 'archive', spool)).ranges.at(-1).lastOp >= op;
    });

  await node.insert(3, 'early-row');
  const first = start(proxy.env);
  await first.reaches(await lastOp());
  await until('it reports', async () => (await success()) !== undefined);
  proxy.fault = () => 'noRoute';
  const outageAt = Date.now() / 1000;
  await eraseLog(node, async () => spoolReaches(await lastOp()));
  await spoolReaches(await lastOp());
  await until('it warns', () => first.command.err.includes('HTTP 404'));
  await first.command.kill();
  proxy.fault = () => 'reset';

  const reported = await metricOf(node, 'backup_last_success_timestamp_seconds');
  const second = start(proxy.env);
  await second.command.prints('following');
  await node.insert(3);
  await spoolReaches(await lastOp());
  await until('it warns', () => second.command.err.includes('is unavailable'));
  expect(await success()).toBeLessThan(outageAt + 0.5);
  expect(await metricOf(node, 'backup_last_success_timestamp_seconds')).toBe(reported);
  proxy.fault = () => 'none';
  await second.reaches(await lastOp());
  await until('it reports again', async () => (await success()) > outageAt + 1);
  await expectLiveState();

  const other = await singleNode(space);
  expect(
    (await space.json('backup', url, '--follow', '--endpoints', other.endpoint, '--spool-dir', 'c')).error.code,
  ).toBe('WrongCluster');
  await node.insert(1);
  await second.reaches(await lastOp());

  const third = start({ KIMBERLITE_BACKUP_SPOOL_DIR: space.path('new-host') }, '--retain', '1s');
  await third.command.prints('following');
  await node.insert(3);
  expect((await second.command.ended).code).toBe(1);
  expect(second.command.err).toContain('has taken over');
  await third.command.prints('pruned to');
  await third.stop();
  expect(third.command.err).toBe('');
  await expectLiveState();
  const store = await storeAt(url, space.env);
  for (const name of await namesIn(store)) {
    if (name.startsWith('log-'))
      expect((await joined(store.read(name, neverAborted))).includes('early-row')).toBe(false);
  }
  expect([...space.spooled(), ...readdirSync(space.path('new-host'))]).toEqual([]);
});
