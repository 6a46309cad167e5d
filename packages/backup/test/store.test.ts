import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fc, test as property } from '@fast-check/vitest';
import { CliFailure, UsageFailure } from '@kimberlite/tooling';
import { generateHybridIdentity } from 'age-encryption';
import { expect, onTestFinished, test } from 'vitest';
import { LocalFiles } from '../src/archive/local-files.ts';
import { directoryStore } from '../src/objects/directory-store.ts';
import { withKeys } from '../src/objects/encryption.ts';
import { generateKeyFile, parseKeyFile } from '../src/objects/key-file.ts';
import { parseS3Url, s3Url } from '../src/objects/location.ts';
import { joined, neverAborted as signal, type ObjectStore } from '../src/objects/object-store.ts';
import { planPiece } from '../src/store/ship-log.ts';
import { objectsOf, StoreWriter } from '../src/store/store-writer.ts';
import { bytesOf, type Files, type Piece, readStored } from '../src/store/stored-catalog.ts';
import { storedFiles } from '../src/store/stored-files.ts';

function newStore(): ObjectStore {
  const path = mkdtempSync(join(tmpdir(), 'kimberlite-store-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return directoryStore(path);
}

const claim = async (store: ObjectStore, writer: string): Promise<StoreWriter> =>
  (await StoreWriter.claim(store, { writer, accept: () => 'spool' }, signal)).writer;

/** Stores the texts as the pieces of the file `f`. */
async function publish(writer: StoreWriter, texts: readonly string[], kept: readonly Piece[] = []): Promise<Files> {
  const files = { f: [...kept] };
  for (const text of texts)
    files.f.push({ object: await writer.put('f', [Buffer.from(text)], signal), bytes: text.length, level: 0 });
  await writer.publish({ content: { type: 'directory', files }, activeAtMs: null }, () => objectsOf(files), signal);
  return files;
}

const read = async (store: ObjectStore, files: Files | undefined, start = 0): Promise<string> =>
  String(await joined(storedFiles(store, files ?? {}, signal).read('f', start)));

test('a fenced writer cannot change or delete what its successor names', async () => {
  const store = newStore();
  const first = await claim(store, 'first');
  const { f: inherited } = await publish(first, ['a']);
  const second = await claim(store, 'second');
  const files = await publish(second, ['b'], inherited);
  await expect(publish(first, ['x'])).rejects.toThrow('has taken over');
  await first.sweep(signal);
  expect(await read(store, (await readStored(store, signal))?.files)).toBe('ab');
  await store.write('notes.txt', [Buffer.from('of another program')], signal);
  await second.sweep(signal);
  expect(readdirSync(store.location).sort()).toEqual(['catalog', ...objectsOf(files), 'notes.txt'].sort());
});

test('a catalog whose write seemed to fail fences nobody and loses nothing', async () => {
  const store = newStore();
  let answer: 'conflict' | 'error' | 'truth' = 'conflict';
  const replaceCatalog: ObjectStore['replaceCatalog'] = async (...args) => {
    const version = await store.replaceCatalog(...args);
    if (answer === 'error') throw new Error('timeout');
    return answer === 'truth' ? version : null;
  };
  const writer = await claim({ ...store, replaceCatalog }, 'only');
  await publish(writer, ['a']);
  answer = 'error';
  await expect(publish(writer, ['b'])).rejects.toThrow('timeout');
  await writer.sweep(signal);
  expect(await read(store, (await readStored(store, signal))?.files)).toBe('b');
  answer = 'truth';
  await publish(writer, ['c']);
  expect(await read(store, (await readStored(store, signal))?.files)).toBe('c');
});

test('a reader follows pieces that were merged after it read the catalog', async () => {
  const store = newStore();
  const writer = await claim(store, 'only');
  const before = await publish(writer, ['ab', 'cd']);
  await publish(writer, ['abcdef']);
  await writer.removeGarbage(signal);
  expect([await read(store, before, 1), await storedFiles(store, before, signal).size('f')]).toEqual(['bcd', 4]);
});

test('a file that grows each second for a day keeps few pieces, and is uploaded a few times', () => {
  let [pieces, piecesMax, uploaded]: [readonly Piece[], number, number] = [[], 0, 0];
  for (let size = 1; size <= 86_400; size++) {
    const { kept, level } = planPiece(pieces);
    pieces = [...kept, { object: '', bytes: size - bytesOf(kept), level }];
    piecesMax = Math.max(piecesMax, pieces.length);
    uploaded += size - bytesOf(kept);
  }
  expect(piecesMax).toBeLessThan(100);
  expect(uploaded).toBeLessThanOrEqual(4 * 86_400);
});

const { text: keyText, recipient } = await generateKeyFile();

property.prop([fc.array(fc.tuple(fc.uint8Array({ maxLength: 70 }), fc.nat(70)), { maxLength: 4 }), fc.nat(200)], {
  numRuns: 20,
})('an encrypted file that is extended and cut reads back from any offset', async (steps, start) => {
  const files = new LocalFiles(newStore().location, await parseKeyFile('key', Buffer.from(keyText)));
  let expected = Buffer.alloc(0);
  files.cut('log', 0);
  for (const [bytes, dropped] of steps) {
    files.append('log', expected.length, bytes);
    expected = Buffer.concat([expected, bytes]).subarray(0, Math.max(0, expected.length + bytes.length - dropped));
    files.cut('log', expected.length);
  }
  expect([await files.size('log'), await joined(files.read('log', start))]).toEqual([
    expected.length,
    expected.subarray(start),
  ]);
});

test('a key file may hold a classic and a post-quantum key, and either decrypts', async () => {
  const store = newStore();
  const using = async (text: string) => withKeys(store, await parseKeyFile('key', Buffer.from(text)));
  const hybrid = await generateHybridIdentity();
  await (await using(keyText + hybrid)).write('object', [Buffer.from('secret')], signal);
  for (const text of [keyText, hybrid])
    expect((await joined((await using(text)).read('object', signal))).toString()).toBe('secret');
});

test('a key file may be saved by any editor', async () => {
  const forms = [keyText.replaceAll('\n', ' \r\n'), `\ufeff${keyText}`, keyText.toLowerCase(), keyText + keyText];
  for (const bytes of [...forms.map((form) => Buffer.from(form)), Buffer.from(`\ufeff${keyText}`, 'utf16le')])
    expect((await parseKeyFile('key', bytes)).recipients).toEqual([recipient]);
  await expect(parseKeyFile('key', Buffer.from(recipient))).rejects.toThrow('Line 1 of key is a public key');
});

property.prop([fc.nat(keyText.length), fc.nat(5), fc.string({ unit: 'binary', maxLength: 3 })])(
  'an edited key file gives the same key, or an error that does not quote it',
  async (at, removed, inserted) => {
    const edited = keyText.slice(0, at) + inserted + keyText.slice(at + removed);
    const result = await parseKeyFile('key', Buffer.from(edited)).catch((error) => error);
    if (result instanceof CliFailure) expect(result.message).not.toMatch(/[A-Z\d]{12}/);
    else expect(result.recipients).toEqual([recipient]);
  },
);

property.prop([fc.array(fc.oneof(fc.constantFrom('/', '.', '..', 'bucket', '@', ':'), fc.string({ unit: 'binary' })))])(
  'a URL is refused, or has one spelling',
  (parts) => {
    for (const url of [`s3://${parts.join('')}`, `s3://bucket/${parts.join('')}`]) {
      try {
        expect(parseS3Url(s3Url(parseS3Url(url)))).toEqual(parseS3Url(url));
        expect(parseS3Url(url).prefix).not.toMatch(/^\/|\/\/|(^|\/)\.\.?\//);
      } catch (error) {
        if (!(error instanceof UsageFailure)) throw error;
      }
    }
  },
);
