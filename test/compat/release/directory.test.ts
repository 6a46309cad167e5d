import { once } from 'node:events';
import { join } from 'node:path';
import { connect } from '@kimberlite/client';
import { createCodec, type ServerMessage } from '@kimberlite/wire';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { cliInProcess, startCli } from '../../support/cli.ts';
import { type TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/wait.ts';
import { keyedTransfer, ticksOf, writeBank } from './bank.ts';
import { currentBuild } from './build.ts';
import { Fixtures, unpackDirectory } from './fixtures.ts';
import { unwrap } from './frames.ts';
import { articles } from './library.ts';
import { openedAtUs, releasedNode, start } from './released-node.ts';
import { expectSameRows, outcomesIn, recordedMessages, unpackedCopies } from './recorded.ts';
import { releases } from './releases.ts';
import { listServed } from './surface.ts';
import { altered, bankTenantId, libraryTenantId, readChanges } from './workload.ts';

// A failure here means that the code broke compatibility. Gate the change behind a protocol version; keep the fixtures.

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

const codec = createCodec();
const statusFieldsIn = (messages: readonly ServerMessage[]) =>
  messages.flatMap((message) => (message.type === 'status' ? [Object.keys(message.row).sort()] : [])).at(0);

describe.each(releases)('a node on the data directory of release $name', (release) => {
  const { protocol } = release;
  const fixtures = new Fixtures(release);
  const { clusterId } = fixtures;
  const path = unpackedCopies(fixtures);
  const { sent, received } = recordedMessages(fixtures);
  const functions = protocol >= 3 && { functions: writeBank(path('bank.mjs'), protocol) };
  // From version 6 the directory names its archives, which did not yet exist when the status was recorded.
  const remembersArchives = protocol >= 6;
  let node: TestCluster;
  beforeAll(async () => {
    node = await releasedNode(fixtures, 'directory.txt', { clusterId, ...functions });
    await start(node);
  });
  afterAll(() => node?.destroy());

  test.runIf(protocol >= 3)('runs the overdue calls of timers, and finishes the alteration', async () => {
    await using db = await connect({ endpoints: node.endpoints });
    for (const timer of ['overdue call', 'overdue cron'])
      await until(`${timer} has run`, async () => (await ticksOf(db, 8, timer)) === 1);
    const where = { timer: { prefix: 'overdue ' }, lastRunAt: { gte: openedAtUs(fixtures) } };
    expect((await db.query({ tenantId: 8, table: '$timers', where, orderBy: ['timer'] })).rows).toMatchObject([
      { state: 'done', runs: 1 },
      { state: 'pending', runs: 1 },
    ]);
    const { rows, ...table } = altered;
    const sum = async () => (await db.query({ ...table, aggregates: { sum: { sum: 'price' } } })).rows;
    await expect.poll(sum, { timeout: 60_000 }).toEqual([{ sum: String(2 * rows) }]);
    await expect(db.exec({ type: 'Insert', ...table, row: { id: -1, price: '-0.5' } })).rejects.toMatchObject({
      code: 'CheckViolation',
    });
  });

  test.runIf(protocol >= 4)('runs the overdue action, and repeats the one that was running', async () => {
    await using db = await connect({ endpoints: node.endpoints });
    await until('both have ended', async () => (await db.query({ tenantId: 8, table: '$actions' })).rows.length === 0);
    // Each attempt makes the same call, which takes effect once.
    expect([await ticksOf(db, 8, 'overdue action'), await ticksOf(db, 8, 'running action')]).toEqual([1, 1]);
  });

  test('has the same rows and history, and accepts writes', async () => {
    await using db = await connect({ endpoints: node.endpoints });
    await expectSameRows(db, fixtures, protocol);
    expect(await readChanges(db, protocol)).toEqual(fixtures.lines('changes.txt'));
    if (protocol >= 2) {
      const fired = await db.tenant(8).subscribe('news', { from: 0 })[Symbol.asyncIterator]().next();
      expect(fired.value, 'the overdue timer').toMatchObject({ message: { from: 'a timer' } });
      const added = await db.exec({ type: 'Insert', tenantId: 7, table: 'jobs', row: { task: 'next' } });
      expect(added.result, 'a deleted id is not generated again').toMatchObject({ row: { id: 5 } });
    }
    // This tenant exists only in the log after the last checkpoint.
    await db.deleteTenant(8);
  });

  test.runIf(protocol >= 3)('replays a call by its key, and keeps to the constraints', async () => {
    await using db = await connect({ endpoints: node.endpoints });
    expect(await keyedTransfer(db, bankTenantId)).toMatchObject({ ok: true, result: 1 });
    const bank = db.tenant(bankTenantId);
    const api = bank.functions();
    await expect(api.open({ id: 4, email: 'ZOË1@example.com' })).rejects.toMatchObject({ code: 'UniqueViolation' });
    await expect(api.transfer({ from: 1, to: 2, amount: '1000' })).rejects.toMatchObject({ code: 'CheckViolation' });
    expect(await api.transfer({ from: 1, to: 2, amount: '1' })).toMatchObject({ result: 3 });
    await bank.table('accounts').delete({ id: 1 });
    expect(await api.summary({})).toEqual({ total: '123456789012345678901235.5', entries: 0 });
  });

  test.runIf(protocol >= 4)('maintains the text index, and retries the failed action', async () => {
    await using db = await connect({ endpoints: node.endpoints });
    const table = db.tenant(libraryTenantId).table('articles');
    const found = async (text: string) =>
      (await table.query({ search: { index: 'words', text }, select: ['id'] })).rows;
    await table.insertMany(articles(1000, 1).map((row) => ({ ...row, title: 'Keyed' })));
    expect(await found('keyed')).toEqual(expect.arrayContaining([{ id: -1 }, { id: 1000 }]));
    await table.deleteWhere({ id: { lt: 1000 } });
    expect([await found('keyed'), await found('tea keyed')].flat()).not.toContainEqual({ id: -1 });
    await db.exec({ type: 'RetryAction', tenantId: libraryTenantId, runId: 'failed' });
    await until('the action has run', async () => (await ticksOf(db, libraryTenantId, 'failed')) === 1);
  });

  test.runIf(protocol >= 4)('has its released archive continued by the current archiver', async () => {
    unpackDirectory(fixtures.text('archive.txt'), path('continued'));
    const archiver = startCli(['backup', '--follow', path('continued'), ...node.flags]);
    await archiver.prints('verified the base');
    archiver.child.kill('SIGINT');
    await archiver.ended;
    const { code, out } = await cliInProcess(['verify', path('continued'), '--json']);
    expect(code, out).toBe(0);
    expect(JSON.parse(out).position).toBeGreaterThan(JSON.parse(fixtures.text('directory-verify.txt')).position);
  });

  test('sends a released client its original reply on a retry, and no status field that it would refuse', async () => {
    const socket = new WebSocket(node.endpoints.join());
    onTestFinished(() => socket.terminate());
    const answers: ServerMessage[] = [];
    socket.on('message', (data: Buffer) => answers.push(...unwrap(codec.decodeServerFrame(new Uint8Array(data)))));
    await once(socket, 'open');
    socket.send(codec.encodeClientFrame(sent.slice(0, 1), protocol));
    const retry = sent.filter(({ type }) => type === 'request').slice(-1);
    socket.send(codec.encodeClientFrame([...retry, { type: 'status' }], protocol));
    await until('both are answered', () => outcomesIn(answers).length > 0 && statusFieldsIn(answers) !== undefined);
    expect(answers[0]).toMatchObject({ type: 'welcome', protocolVersion: protocol });
    expect(outcomesIn(answers)).toEqual(outcomesIn(received).slice(-1));
    const fields = [...(statusFieldsIn(received) ?? []), ...(remembersArchives ? ['archives'] : [])];
    expect(statusFieldsIn(answers)).toEqual(fields.sort());
  });

  test('serves every released route, JSON field and gauge', async () => {
    await expect
      .poll(async () => fixtures.missing('served.txt', await listServed(currentBuild, node, clusterId)), {
        timeout: 30_000,
      })
      .toEqual(remembersArchives ? ['field kimberlite status backupWarning'] : []);
  });

  test('leaves a directory that verifies across the version change', async () => {
    await node.signal(0, 'SIGTERM');
    expect(await cliInProcess(['verify', join(node.directory, 'node-0')])).toMatchObject({ code: 0 });
  });
});
