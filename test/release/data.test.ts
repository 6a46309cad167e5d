import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { protocolVersion, toHex } from '@kimberlite/base';
import { connect } from '@kimberlite/client';
import { ProcessCluster } from '@kimberlite/drill';
import { createCodec, type ServerMessage } from '@kimberlite/wire';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { readEntries } from '../golden/golden-text.ts';
import { bin, cli, temporaryDirectory, until } from '../support/dev-cluster.ts';
import { currentBuild } from './build.ts';
import { clusterId, fixture, fixtureLines, missingLines, unpackDirectory } from './fixtures.ts';
import { describeFrame, unwrap } from './frames.ts';
import { runGeneratedCases } from './generated.ts';
import { traceReplay } from './replay.ts';
import { listServed } from './surface.ts';
import { readChanges, readRows } from './workload.ts';

// A failure here means that the code broke compatibility. Gate the change behind a protocol version; keep the fixtures.

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

const scratch = temporaryDirectory();
const path = (...names: string[]): string => join(scratch.path, ...names);
beforeAll(() => {
  for (const name of ['directory', 'backup']) unpackDirectory(fixture(`${name}.txt`), path(name));
});
afterAll(scratch.remove);

const codec = createCodec();
const frames = readEntries(fixture('frames.txt'));
const sent = frames.flatMap(({ name, bytes }) => (name === 'client' ? unwrap(codec.decodeClientFrame(bytes)) : []));
const received = frames.flatMap(({ name, bytes }) => (name === 'server' ? unwrap(codec.decodeServerFrame(bytes)) : []));
const outcomesIn = (messages: readonly ServerMessage[]) =>
  messages.flatMap((message) => (message.type === 'reply' && message.reply.type === 'outcome' ? message.reply : []));
const statusFieldsIn = (messages: readonly ServerMessage[]) =>
  messages.flatMap((message) => (message.type === 'status' ? [Object.keys(message.row).sort()] : [])).at(0);

const createNode = (name: string, settings: Record<string, string> = {}): Promise<ProcessCluster> =>
  ProcessCluster.create({ bin, nodes: 1, directory: path(name), settings });

async function start(node: ProcessCluster): Promise<void> {
  node.startAll();
  await until(
    'the newest version is in force',
    async () => (await node.status(0))?.versionInForce === protocolVersion,
    180_000,
  );
}

test('the fixtures hold all 20 commands and all 23 rejection codes of the release', () => {
  const distinct = (pattern: RegExp) => new Set((fixture('frames.txt') + fixture('generated.txt')).match(pattern));
  expect(distinct(/"type":"[A-Z]\w+"/g).size).toBe(20);
  expect(distinct(/"code":"\w+"/g).size).toBe(23);
});

test('client frames decode to the same messages and encode to the same bytes', () => {
  for (const { name, says, bytes } of frames) {
    expect(describeFrame(currentBuild, name, bytes)).toBe(says);
    const encoded =
      name === 'client'
        ? codec.encodeClientFrame(unwrap(codec.decodeClientFrame(bytes)), 1)
        : codec.encodeServerFrame(unwrap(codec.decodeServerFrame(bytes)), 1);
    expect(describeFrame(currentBuild, name, encoded)).toBe(says);
    // Decoding reorders the fields of a status row, as it did in the release.
    if (!says.includes('"type":"status"')) expect(toHex(encoded), says).toBe(toHex(bytes));
  }
});

test('the log replays to the same replies, state hashes, session hashes and checkpoint bytes', async () => {
  const { hashes, replies } = await traceReplay(currentBuild, path('backup'));
  const text = (bytes: Uint8Array = new Uint8Array()): string => Buffer.from(bytes).toString('latin1');
  for (const { op, body } of outcomesIn(received)) expect(text(replies.get(op)), `op ${op}`).toBe(text(body));
  expect(hashes).toEqual(fixtureLines('replay.txt'));
});

test('limits, quotas and background work give the same replies and state hashes', () => {
  expect(runGeneratedCases(currentBuild)).toEqual(readEntries(fixture('generated.txt')));
});

test.each(['directory', 'backup'])('the %s verifies with the same report', async (name) => {
  const { code, out } = await cli(['verify', path(name), '--json']);
  expect({ code, report: JSON.parse(out) }).toMatchObject({
    code: 0,
    report: JSON.parse(fixture(`${name}-verify.txt`)),
  });
});

describe('a node on the released data directory', () => {
  let node: ProcessCluster;
  beforeAll(async () => {
    node = await createNode('opened', { clusterId });
    unpackDirectory(fixture('directory.txt'), path('opened', 'node-0'));
    await start(node);
  });
  afterAll(() => node?.close());

  test('has the same rows and history, and accepts writes', async () => {
    await using db = await connect({ endpoints: node.endpoints });
    expect(await readRows(db)).toEqual(fixtureLines('rows.txt'));
    expect(await readChanges(db)).toEqual(fixtureLines('changes.txt'));
    // This tenant exists only in the log after the last checkpoint.
    await db.deleteTenant(8);
  });

  test('sends a released client its original reply on a retry, and no status field that it would refuse', async () => {
    const socket = new WebSocket(node.endpoints.join());
    onTestFinished(() => socket.terminate());
    const answers: ServerMessage[] = [];
    socket.on('message', (data: Buffer) => answers.push(...unwrap(codec.decodeServerFrame(new Uint8Array(data)))));
    await once(socket, 'open');
    socket.send(codec.encodeClientFrame(sent.slice(0, 1), 1));
    const retry = sent.filter(({ type }) => type === 'request').slice(-1);
    socket.send(codec.encodeClientFrame([...retry, { type: 'status' }], 1));
    await until('both are answered', () => outcomesIn(answers).length > 0 && statusFieldsIn(answers) !== undefined);
    expect(answers[0]).toMatchObject({ type: 'welcome', protocolVersion: 1 });
    expect(outcomesIn(answers)).toEqual(outcomesIn(received).slice(-1));
    expect(statusFieldsIn(answers)).toEqual(statusFieldsIn(received));
  });

  test('serves every released route, status field and gauge', async () => {
    const adminUrl = `http://127.0.0.1:${node.members[0]?.admin}`;
    await expect
      .poll(async () => missingLines('served.txt', await listServed(adminUrl)), { timeout: 30_000 })
      .toEqual([]);
  });

  test('leaves a directory that verifies across the version change', async () => {
    await node.signal(0, 'SIGTERM');
    expect(await cli(['verify', path('opened', 'node-0')])).toMatchObject({ code: 0 });
  });
});

test('the backup restores to the same rows', async () => {
  const node = await createNode('restored');
  onTestFinished(() => node.close());
  rmSync(path('restored', 'node-0'), { recursive: true });
  expect(await cli(['restore', path('backup'), '--config', path('restored', 'node-0.json')])).toMatchObject({
    code: 0,
  });
  await start(node);
  await using db = await connect({ endpoints: node.endpoints });
  expect(await readRows(db)).toEqual(fixtureLines('rows.txt'));
});

test('the export imports to the same rows and exports to the same commands', async () => {
  const node = await createNode('imported');
  onTestFinished(() => node.close());
  await start(node);
  const endpoints = ['--endpoints', node.endpoints.join()];
  expect(await cli(['import', '-', ...endpoints], { stdin: fixture('export.jsonl') })).toMatchObject({ code: 0 });
  await using db = await connect({ endpoints: node.endpoints });
  const withoutVersion = (row: string): string => row.replace(/"\$version":\d+/, '');
  expect((await readRows(db)).map(withoutVersion)).toEqual(fixtureLines('rows.txt').map(withoutVersion));
  expect((await cli(['export', ...endpoints])).out).toBe(fixture('export.jsonl'));
});
