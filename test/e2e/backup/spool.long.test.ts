import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { joined, neverAborted } from '../../../packages/backup/src/objects/object-store.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { awsEnv, faultyStore, startSeaweed } from '../../support/object-store.ts';
import { freePort } from '../../support/ports.ts';
import { weed } from '../../support/programs.ts';
import { until } from '../../support/wait.ts';
import { eraseLog, metricOf, restoreOne, singleNode, statusOf } from './fixture.ts';
import { archiveTo, namesIn, spoolReaches, storeAt, storeWorkspace } from './store-fixture.ts';

test('the spool bridges an outage and a kill, and a new host takes over and prunes', async (context) => {
  const server = await startSeaweed(weed.require(context));
  cleanUp(server.stop);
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

  await node.insert(3, 'early-row');
  const first = start(proxy.env);
  await first.reaches(await lastOp());
  await until('it reports', async () => (await success()) !== undefined);
  proxy.fault = () => 'noRoute';
  const outageAt = Date.now() / 1000;
  await eraseLog(node, async () => spoolReaches(space, await lastOp()));
  await spoolReaches(space, await lastOp());
  await until('it warns', () => first.command.err.includes('HTTP 404'));
  await first.command.kill();
  proxy.fault = () => 'reset';

  const reported = await metricOf(node, 'backup_last_success_timestamp_seconds');
  const second = start(proxy.env);
  await second.command.prints('following');
  await node.insert(3);
  await spoolReaches(space, await lastOp());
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
  const nowhere = ['--endpoints', `ws://127.0.0.1:${await freePort()}`, '--spool-dir', 'c'];
  expect((await space.json('backup', url, '--follow', ...nowhere)).error.code).toBe('ConnectFailed');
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

test('an archiver that is displaced during an outage keeps the ops that the store lacks', async (context) => {
  const server = await startSeaweed(weed.require(context));
  cleanUp(server.stop);
  const proxy = await faultyStore(server);
  const space = storeWorkspace(awsEnv(server.endpoint));
  const node = await singleNode(space);
  const url = 's3://backups/displaced';
  const lastOp = async (): Promise<number> => (await statusOf(node)).op;
  await node.checkpoint();
  const first = archiveTo(space, url, ['--endpoints', node.endpoint], proxy.env);
  await first.reaches(await lastOp());

  proxy.fault = () => 'reset';
  const position = await node.insert(2, 'unsent-row');
  await eraseLog(node, async () => spoolReaches(space, await lastOp()));
  const second = archiveTo(space, url, ['--endpoints', node.endpoint, '--spool-dir', 'new-host']);
  await second.reaches(await lastOp());
  await spoolReaches(space, await lastOp());
  expect((await restoreOne(space, url, '--at', String(position))).answer.error.code).toBe('PositionInGap');
  proxy.fault = () => 'none';
  expect((await first.command.ended).code).toBe(1);
  await second.stop();

  const kept = readdirSync(space.path('spool')).map((name) => space.path('spool', name));
  const [backup = ''] = kept;
  expect(kept).toHaveLength(1);
  expect(first.command.err).toContain(`kept in the backup ${backup}, which holds ops`);
  expect(first.command.err).toContain('has taken over');
  expect(await space.json('verify', backup)).toMatchObject({ ok: true, stateHash: (await statusOf(node)).stateHash });
  expect((await restoreOne(space, backup, '--at', String(position))).answer.position).toBe(position);
});
