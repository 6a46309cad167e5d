import { readFileSync, writeFileSync } from 'node:fs';
import { backupProtocol } from '@kimberlite/node';
import { expect, test, vi } from 'vitest';
import { readPrepares } from '../../../packages/backup/src/archive/archive-files.ts';
import { LocalFiles } from '../../../packages/backup/src/archive/local-files.ts';
import { ArchiveWriter } from '../../../packages/backup/src/network/archive-writer.ts';
import { coveredTo, openArchive } from '../../../packages/backup/src/archive/archive.ts';
import { logFileName, readCatalog, writeCatalog } from '../../../packages/backup/src/archive/catalog.ts';
import { requestFrames } from '../../../packages/backup/src/network/node-requests.ts';
import { cleanUp, trackConcurrentTests } from '../../support/cleanup.ts';
import { until } from '../../support/wait.ts';
import { eraseLog, followHere, metricOf, restoreOne, singleNode, statusOf, workspace } from './fixture.ts';

trackConcurrentTests();

const hourUs = 3_600_000_000;

test.concurrent.each(['kept', 'trimmed'])(
  'the archiver recovers from damage to ops that the cluster has %s',
  async (ops) => {
    const space = workspace();
    const node = await singleNode(space);
    await node.insert(3);
    const first = followHere(space, node);
    const archive = async (): Promise<void> => {
      const { op } = await statusOf(node);
      await until('the archive is current', async () => (await space.json('verify', 'archive')).stateHashOp >= op);
      await first.stop();
    };
    await until('there is a base', () => first.saw('base'));
    await (ops === 'kept' ? archive() : eraseLog(node, archive));
    const file = space.path('archive', logFileName(readCatalog(space.path('archive')).catalog.ranges[0].logs[0]));
    const bytes = readFileSync(file);
    writeFileSync(file, bytes.fill(bytes.readUInt8(300) ^ 1, 300, 301));
    const position = await node.insert(1);
    const archiver = followHere(space, node, { baseEveryMs: 100 });
    await until(
      'a base follows the failure',
      () => /problem.*base/.test(archiver.events.map(({ event }) => event).join()),
      10_000,
    );
    const recoveredAt = Date.now() / 1000;
    const { op, stateHash } = await statusOf(node);
    await until('the archive is current', async () => (await space.json('verify', 'archive')).stateHashOp >= op);
    await until(
      'it reports',
      async () => (await metricOf(node, 'archive_last_success_timestamp_seconds')) > recoveredAt,
    );
    await archiver.stop();
    const gaps = ops === 'kept' ? [] : [{}];
    expect(await space.json('verify', 'archive')).toMatchObject({ ok: true, stateHash, gaps });
    expect(archiver.saw('gap')).toBe(ops === 'trimmed');
    expect((await restoreOne(space, 'archive')).answer.position).toBeGreaterThanOrEqual(position);
  },
);

test.concurrent('after a failed verification, the archiver reports no success, also after a restart', async () => {
  const space = workspace();
  const node = await singleNode(space);
  await space.json('backup', 'archive', '--endpoints', node.endpoint);
  // As with an outdated machine module, the files are intact and the replay differs.
  const writer = await ArchiveWriter.resume(space.path('archive'), expect.unreachable);
  writer.log.state.stateHash = 'another';
  writer.startFile();
  const first = followHere(space, node, { baseEveryMs: 1 });
  await until('a base fails', () => first.saw('problem'));
  await first.stop();
  const reported = await metricOf(node, 'archive_last_success_timestamp_seconds');

  const second = followHere(space, node);
  await until('the base fails again', () => second.saw('problem'));
  await node.insert(1);
  const { op } = await statusOf(node);
  await until('the log grows', async () => (await space.json('inspect', 'archive', 'archive')).ranges[0].lastOp >= op);
  // A first success would be sent within 250 ms.
  await new Promise((resolve) => setTimeout(resolve, 400));
  expect(await metricOf(node, 'archive_last_success_timestamp_seconds')).toBe(reported);
});

test('a wrong clock does not make an archive claim a time that it lacks', async () => {
  const space = workspace();
  const node = await singleNode(space);
  const path = space.path('archive');
  await space.json('backup', 'archive', '--endpoints', node.endpoint);
  await node.insert(1);
  await space.json('backup', 'later', '--endpoints', node.endpoint);

  const { now } = Date;
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + hourUs / 1000);
  cleanUp(() => clock.mockRestore());
  const source = { replica: 0, adminUrl: node.admin, cluster: node.config.clusterId, endpoints: {} };
  let note: backupProtocol.Progress | undefined;
  for await (const frames of requestFrames(source, backupProtocol.paths.log, {}, AbortSignal.timeout(30_000))) {
    note = [...frames].find((frame) => !(frame instanceof Uint8Array));
    if (note !== undefined) break;
  }
  clock.mockRestore();
  expect.soft(note.completeTo).toBeLessThan(now() * 1000);
  expect(note.completeTo).toBeGreaterThan(now() * 1000 - hourUs);

  const writer = await ArchiveWriter.resume(path, expect.unreachable);
  const future = now() * 1000 + hourUs;
  writer.noteProgress({ ...note, ...writer.log.state, completeTo: future });
  expect.soft(coveredTo(writer.range)).toBeLessThanOrEqual(now() * 1000);

  // Both clocks were wrong. The next op corrects that, even if the catalog is not written again.
  writer.range.completeTo = future;
  writeCatalog(path, writer.catalog);
  const [log] = readCatalog(space.path('later')).catalog.ranges[0].logs;
  for await (const { prepare } of readPrepares(new LocalFiles(space.path('later')), log)) {
    if (prepare.header.op > writer.log.end.op) writer.append([prepare]);
  }
  expect.soft(coveredTo(writer.range)).toBe(log.end.timestamp);
  expect.soft(coveredTo((await openArchive(path)).catalog.ranges[0])).toBe(log.end.timestamp);

  const { range } = writer;
  range.completeTo = future;
  writer.skipTo({ ...log.end, op: 100, timestamp: log.end.timestamp + 1000 });
  expect(coveredTo(range)).toBe(log.end.timestamp);
});
