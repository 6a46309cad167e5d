import { mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fc, test as property } from '@fast-check/vitest';
import { type Checksum, concatBytes, encodeLinks, type Segment, SegmentUnavailable } from '@kimberlite/base';
import { nodeHasher } from '@kimberlite/node';
import { runSteps } from '@kimberlite/vsr';
import { expect, onTestFinished, test } from 'vitest';
import { ArchiveDamage, readPack } from '../src/archive/archive-files.ts';
import { LocalFiles } from '../src/archive/local-files.ts';
import { encodeRecord, packInMemory } from '../src/segments/pack-file.ts';
import { ScratchSegments } from '../src/segments/scratch-segments.ts';
import { SegmentIndex } from '../src/segments/segment-index.ts';
import { Workspace } from '../src/segments/workspace.ts';

function segment(text: string, branches: readonly Segment[] = [], leaves: readonly Segment[] = []): Segment {
  const links = encodeLinks({ branches: branches.map(({ name }) => name), leaves: leaves.map(({ name }) => name) });
  const bytes = concatBytes([links, Buffer.from(text)]);
  return { name: nodeHasher(bytes), bytes };
}

function temporaryDirectory(): string {
  const path = mkdtempSync(join(tmpdir(), 'kimberlite-packs-'));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

const edits = fc.array(fc.tuple(fc.nat(), fc.nat(4), fc.uint8Array({ maxLength: 4 })), { maxLength: 3 });

property.prop([fc.array(fc.string(), { minLength: 1 }), edits], { seed: 1, numRuns: 300 })(
  'a pack yields only its own segments, and reports any change as damage',
  async (texts, changes) => {
    const segments = texts.map((text) => segment(text));
    const intact = Buffer.concat(segments.map(encodeRecord));
    const edited = [...intact];
    for (const [at, removed, added] of changes) edited.splice(at % intact.length, removed, ...added);
    const files = {
      async *read() {
        for (let at = 0; at < edited.length; at += 7) yield Uint8Array.from(edited.slice(at, at + 7));
      },
      size: async () => edited.length,
    };
    const found: Segment[] = [];
    const reading = (async () => {
      for await (const { name, bytes } of readPack(files, { id: '', holds: 'leaves', bytes: intact.length }))
        found.push({ name, bytes });
    })();
    if (intact.equals(Buffer.from(edited.slice(0, intact.length))))
      expect(await reading.then(() => found)).toEqual(segments);
    else await expect(reading).rejects.toThrow(ArchiveDamage);
    expect(segments).toEqual(expect.arrayContaining(found));
  },
);

test('the index tells apart names that differ in one word, and keeps the latest place as it grows', () => {
  const index = new SegmentIndex();
  const nameOf = (i: number) => (i.toString(16) + '0'.repeat(8 * (i % 4))).padStart(32, '0') as Checksum;
  const placeOf = (i: number) => ({ file: i, offset: 2 ** 31 + i, lengthBytes: i });
  for (let i = 0; i < 500; i++) for (const place of [placeOf(0), placeOf(i)]) index.set(nameOf(i), place);
  for (let i = 0; i < 600; i++) expect(index.get(nameOf(i))).toEqual(i < 500 ? placeOf(i) : undefined);
});

test('a long replay frees the segments of its earlier states', () => {
  const [stored, lasting] = [segment('stored'), segment('lasting')];
  const find = (name: Checksum) => (name === stored.name ? stored.bytes : null);
  const scratch = new ScratchSegments({ find, createPack: packInMemory, slackBytes: 0 });
  scratch.add(lasting);
  for (let i = 0; i < 10; i++) {
    const leaf = segment(`leaf ${i}`);
    const branch = segment('branch', [], [stored, lasting, leaf]);
    const root = segment('root', [branch]);
    for (const each of [leaf, branch, root]) scratch.add(each);
    runSteps(scratch.keepOnly(root.name));
    for (const { name, bytes } of [stored, lasting, leaf, branch, root]) expect(scratch.read(name)).toEqual(bytes);
  }
  expect(() => scratch.read(segment('leaf 5').name)).toThrow(SegmentUnavailable);
});

test("an encrypted spool's pack holds no plain text, and can be read at any offset", () => {
  const path = temporaryDirectory();
  const local = new LocalFiles(path, { file: 'key', identities: ['identity'], recipients: ['recipient'] });
  const [written, secret] = [local.createPack('pack'), segment('secret-row')];
  written.append(segment('odd'));
  const offset = written.append(secret);
  for (const pack of [written, local.openPack('pack')]) {
    expect(pack?.read(offset, secret.bytes.length)).toEqual(secret.bytes);
    pack?.close();
  }
  expect(readFileSync(join(path, 'pack')).includes('secret-row')).toBe(false);
});

test.runIf(process.platform === 'linux')(
  'a working file holds no plain text, and ends with its workspace',
  async () => {
    const path = temporaryDirectory();
    const isInside = (link: string): boolean => {
      try {
        return readlinkSync(link).startsWith(path);
      } catch {
        return false;
      }
    };
    const openFiles = () =>
      readdirSync('/proc/self/fd')
        .map((name) => `/proc/self/fd/${name}`)
        .filter(isInside);
    await new Workspace(path).use(async (workspace) => {
      workspace.createPack().append(segment('secret-row'));
      expect(openFiles().map((file) => readFileSync(file).includes('secret-row'))).toEqual([false]);
      expect(readdirSync(path)).toEqual([]);
    });
    expect(openFiles()).toEqual([]);
  },
);
