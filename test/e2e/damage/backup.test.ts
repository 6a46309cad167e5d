import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Prepare, replicaId } from '@kimberlite/base';
import { checkpointFile, fileName, type Location, type LogReader, openLog } from '@kimberlite/log';
import { nodeCrc32, nodeHasher } from '@kimberlite/node';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withDirectory } from '../../../packages/backup/src/directory/directory.ts';
import { openWholeLog } from '../../../packages/backup/src/directory/whole-log.ts';
import { CrashDisk, type Image, keyOf } from '../../../packages/log/test/crash-images.ts';
import { present, unwrap } from '../../../packages/log/test/harness.ts';
import { cliInProcess } from '../../support/cli.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { until } from '../../support/wait.ts';
import { startTableCluster, write } from '../disk/table-cluster.ts';

// Backups of a real node's directory with harmless damage, and with what a power cut leaves.

type Files = ReadonlyMap<string, Buffer>;

const { path: root, remove } = temporaryDirectory();
const data = join(root, 'node-0');
const [segment, headers, checkpoint] = [fileName('segment', 1), fileName('headers', 1), checkpointFile(16)];
let reader: LogReader;
let head: number;
const lastPrepares: Prepare[] = [];

beforeAll(async () => {
  const node = await startTableCluster({ nodes: 1, directory: root, settings: { checkpointInterval: 16 } });
  try {
    for (let id = 0; id < 16; id++) expect(await write(node, id, id, { bytes: 10 })).toBe(null);
    await until('a checkpoint', async () => (await node.cluster.status(0))?.checkpoint === 16);
    for (let id = 0; id < 8; id++) expect(await write(node, id, id, { bytes: 10 })).toBe(null);
    const { commit } = present(await node.cluster.status(0));
    await until('the last header record', async () => readFileSync(join(data, headers))[slotOf(commit) + 4] !== 0);
    await node.cluster.signal(0, 'SIGKILL');
  } finally {
    await node.cluster.destroy();
  }
  await withDirectory(data, async (inspect) => {
    ({ reader, head } = await openWholeLog(inspect));
    for (let op = head - 2; op <= head; op++) {
      lastPrepares.push(present(await new Promise<Prepare | null>((done) => reader.read(op, done))));
    }
  });
}, 120_000);
afterAll(remove);

const load = (): Files => new Map(readdirSync(data).map((file) => [file, readFileSync(join(data, file))]));
/** A single node has each segment in two of them. */
const packs = (): string[] => readdirSync(data).filter((file) => file.startsWith('pack-'));
const slotOf = (op: number): number => 4096 + (op - 1) * 256;

function placeOf(op: number): Location {
  const record = reader.headers.get(op);
  return present(record?.state === 'header' ? record.place : null);
}

/** A negative offset counts from the end. */
function flip(files: Files, file: string, offset: number, lengthBytes = 1): Files {
  const bytes = present(files.get(file)).subarray(offset).subarray(0, lengthBytes);
  bytes.set(bytes.map((byte) => byte ^ 4));
  return files;
}

async function backUp(files: Files) {
  const directory = mkdtempSync(join(root, 'case-'));
  mkdirSync(join(directory, 'data'));
  for (const [file, bytes] of files) writeFileSync(join(directory, 'data', file), bytes);
  const cli = async (...args: string[]): Promise<Record<string, unknown>> =>
    JSON.parse((await cliInProcess([...args, '--json'], { directory })).out);
  const made = await cli('backup', 'data', 'copy');
  for (const [file, bytes] of files) expect(readFileSync(join(directory, 'data', file)).equals(bytes)).toBe(true);
  return { directory, cli, made };
}

async function expectRestored(files: Files, acknowledged: number): Promise<void> {
  const { directory, cli, made } = await backUp(files);
  expect(made, JSON.stringify(made)).toMatchObject({ ok: true });
  expect(made['stateHashOp']).toBeGreaterThanOrEqual(acknowledged);
  expect(await cli('verify', 'copy')).toMatchObject({ ok: true, stateHash: made['stateHash'] });
  const config = ['--cluster-id', 'b'.repeat(32), '--replica', '0', '--replicas', '127.0.0.1:1'];
  const restored = await cli('restore', 'copy', ...config, '--data-dir', join(directory, 'new'));
  expect(restored).toMatchObject({ ok: true, op: made['stateHashOp'] });
  rmSync(directory, { recursive: true });
}

test('harmless damage of every kind is repaired in the copy', async () => {
  const files = load();
  for (const file of ['superblock', segment, fileName('segment', 2), headers, checkpoint, present(packs()[0])]) {
    flip(files, file, 30);
    flip(files, file, -1);
  }
  for (const op of [head - 4, head]) flip(files, segment, placeOf(op).offset + 4095);
  flip(files, headers, slotOf(head + 1));
  flip(files, headers, slotOf(head + 50), 256);
  await expectRestored(new Map(files).set(checkpointFile(5), Buffer.alloc(4096, 1)), head);
});

test('a damaged header record of the last op does not shorten the backup', () =>
  expectRestored(flip(load(), headers, slotOf(head) + 70), head));

test.each([
  ['a damaged last prepare', () => flip(load(), segment, placeOf(head).offset + 100)],
  [
    'a last op with both records damaged',
    () => flip(flip(load(), segment, placeOf(head).offset), headers, slotOf(head)),
  ],
  ['damaged checkpoint content', () => flip(load(), checkpoint, 4100)],
  ['damage in both copies of a segment', () => packs().reduce((files, pack) => flip(files, pack, 30), load())],
  [
    'a gap that restore would refuse',
    () => {
      const files = load();
      files.get(segment)?.fill(0, placeOf(head - 1).offset, placeOf(head).offset);
      files.get(headers)?.fill(0, slotOf(head - 1), slotOf(head));
      return files;
    },
  ],
])('%s blocks the backup', async (_name, damaged) => {
  const { directory, made } = await backUp(damaged());
  expect(made).toMatchObject({ ok: false, error: { code: 'BackupFailed' } });
  expect(existsSync(join(directory, 'copy'))).toBe(false);
});

test('without the last header records, a corrupt prepare is refused and a zeroed one is reported', async () => {
  const files = load();
  const { offset } = placeOf(head - 2);
  files.get(headers)?.fill(0, slotOf(head - 3));
  const corrupt = await backUp(flip(files, segment, offset + 5));
  expect(corrupt.made).toMatchObject({ ok: false, error: { code: 'BackupFailed' } });
  expect(await corrupt.cli('verify', 'data')).toMatchObject({ ok: false });
  files.get(segment)?.fill(0, offset, offset + 512);
  const reported = { ok: true, omittedOps: [head - 1, head] };
  expect(await (await backUp(files)).cli('verify', 'data')).toMatchObject(reported);
  expect((await backUp(flip(files, headers, -1))).made).toMatchObject(reported);
});

function imageOf(files: Files): Image {
  const sectorsOf = (bytes: Buffer) =>
    Array.from(
      { length: Math.ceil(bytes.length / 512) },
      (_, i) => [i, new Uint8Array(Buffer.concat([bytes.subarray(i * 512)], 512))] as const,
    );
  return new Map(
    [...files].map(([file, bytes]) => [file, { sizeBytes: bytes.length, sectors: new Map(sectorsOf(bytes)) }]),
  );
}

function filesOf(image: Image): Files {
  const files = new Map<string, Buffer>();
  for (const [file, { sizeBytes, sectors }] of image) {
    const bytes = Buffer.alloc(sizeBytes);
    for (const [sector, content] of sectors) bytes.set(content.subarray(0, sizeBytes - sector * 512), sector * 512);
    files.set(file, bytes);
  }
  return files;
}

test('every state that a power cut leaves of the last appends restores, also with a flipped bit', async () => {
  const before = load();
  before.get(segment)?.fill(0, placeOf(head - 2).offset);
  before.get(headers)?.fill(0, slotOf(head - 2));
  const disk = new CrashDisk(imageOf(before), () => 0);
  const identity = { cluster: reader.superblock.cluster, replica: replicaId(0), hasher: nodeHasher, crc32: nodeCrc32 };
  let acknowledged = head - 3;
  openLog({ disk, onFatal: (error) => expect.fail(error.message), ...identity }, (opened) => {
    for (const prepare of lastPrepares) unwrap(opened).log.append(prepare, () => (acknowledged = prepare.header.op));
  });
  const cases = new Map<string, readonly [Image, number]>();
  while (disk.step()) for (const image of disk.images(8)) cases.set(keyOf(image), [image, acknowledged]);
  expect(cases.size).toBeGreaterThan(8);
  for (const [image, op] of cases.values()) {
    expect((await backUp(filesOf(image))).made).toMatchObject({ ok: true });
    await expectRestored(flip(filesOf(image), headers, -1), op);
  }
}, 240_000);
