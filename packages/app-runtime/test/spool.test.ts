import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import fc from 'fast-check';
import { afterAll, expect, it, onTestFinished, vi } from 'vitest';
import { RouteExchange } from '../src/actions/child/route-exchange.ts';
import { Spool } from '../src/actions/child/spool.ts';
import { SpoolFile } from '../src/actions/child/spool-file.ts';
import { chunkBytesMax } from '../src/actions/protocol/limits.ts';

const directory = mkdtempSync(join(tmpdir(), 'kimberlite-spool-'));
afterAll(() => rmSync(directory, { recursive: true }));

const bytesOf = (length, seed = 0) => createHash('shake128', { outputLength: length }).update(String(seed)).digest();

/** It has 1 MB for responses in memory, and 16 MB on disk. */
function spoolWith(heldBytes, options) {
  const spool = new Spool({ directory, memoryBytes: 4e6, ...options });
  const other = { moveToDisk: () => false };
  if (heldBytes > 0) spool.hold(other, heldBytes);
  onTestFinished(() => spool.release(other));
  return spool;
}

/** Its reader stalls until `read`. */
async function download(spool, body) {
  const sent = [];
  const exchange = new RouteExchange(1, { method: 'GET' }, undefined, (message) => sent.push(message), spool);
  onTestFinished(() => exchange.cancel());
  const end = {};
  void exchange.respond(new Response(body)).then(
    () => sent.push((end.last = exchange.last())),
    (error) => (end.error = error),
  );
  await new Promise(setImmediate);
  const read = async () => {
    while (!end.last && !end.error) await new Promise((resolve) => setImmediate(resolve, exchange.more()));
    if (end.error) throw end.error;
    return Buffer.concat(sent.flatMap(({ payload }) => (payload ? [payload] : [])));
  };
  return { exchange, sent, read, place: () => sent.find(({ type }) => type !== 'part')?.type ?? 'memory' };
}

it('chunks of any size come back from disk unchanged, and free their space', async () => {
  const spool = spoolWith(1e6);
  const size = fc
    .tuple(fc.nat(5), fc.integer({ min: -1, max: 1 }))
    .map(([parts, more]) => Math.abs(parts * chunkBytesMax + more));
  const property = fc.asyncProperty(fc.array(size, { maxLength: 5 }), async (sizes) => {
    const chunks = sizes.map(bytesOf);
    const { read } = await download(spool, ReadableStream.from(chunks));
    expect((await read()).equals(Buffer.concat(chunks))).toBe(true);
  });
  await fc.assert(property, { seed: 1 });
  const { place, sent } = await download(spool, Buffer.alloc(16e6));
  expect([place(), sent.at(-1), readdirSync(directory)]).toMatchObject([
    'spooled',
    { head: { length: 16e6 }, heldBytes: 0 },
    [],
  ]);
});

it('a response moves to disk once its reader proves slow', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const { place, read } = await download(spoolWith(0), bytesOf(900_000));
  expect([1000, 2000].map((ms) => place(vi.advanceTimersByTime(ms)))).toEqual(['memory', 'spooled']);
  expect((await read()).equals(bytesOf(900_000))).toBe(true);
});

it('responses take bounded space, which a caller that leaves gives back', async () => {
  const spool = spoolWith(1e6);
  const all = [];
  for (const bytes of [15e6, 2e6, 2e6]) all.push(await download(spool, Buffer.alloc(bytes)));
  all[0].exchange.cancel();
  all.push(await download(spool, Buffer.alloc(2e6)));
  expect(all.map(({ place }) => place())).toEqual(['spooled', 'memory', 'dropped', 'spooled']);
});

function breakDisk(method) {
  const spy = vi.spyOn(SpoolFile.prototype, method).mockImplementation(() => {
    throw new Error('EIO');
  });
  onTestFinished(() => spy.mockRestore());
}

it('a response that cannot be written is sent from memory', async () => {
  breakDisk('append');
  const { read } = await download(spoolWith(1e6), bytesOf(500_000));
  expect((await read()).equals(bytesOf(500_000))).toBe(true);
});

it('a response that cannot be read back fails, rather than ending early', async () => {
  const { read } = await download(spoolWith(1e6), bytesOf(500_000));
  breakDisk('read');
  await expect(read()).rejects.toThrow('EIO');
});
