import { collectYoung, startCollection } from '@kimberlite/node';
import type { Chunks, ObjectStore } from './object-store.ts';

// A transfer copies each byte several times, to decrypt, check and encrypt it. V8 lets at least 64 MiB of such buffers
// pile up before it frees them, and the allocator then keeps that memory. An archiver shares its host with a node, so a
// transfer frees its buffers as it goes.
//
// For example, uploading 60 MiB causes 60 collections of the young generation, which are short. Some buffers survive
// those, so a full collection starts in the background whenever they have added up to 12 MiB.

const collectEveryBytes = 1_048_576;
/** The allowance is larger with a large heap, as in the restore of a custom machine, where a full collection is slow. */
const survivorsMax = { bytes: 12 * 1_048_576, shareOfHeap: 0.25 } as const;

let transferredBytes = 0;
/** The least memory that buffers took since the last full collection was started. */
let lowestBytes = Number.POSITIVE_INFINITY;

function collect(): void {
  collectYoung();
  const { arrayBuffers, heapUsed } = process.memoryUsage();
  lowestBytes = Math.min(lowestBytes, arrayBuffers);
  if (arrayBuffers - lowestBytes < Math.max(survivorsMax.bytes, survivorsMax.shareOfHeap * heapUsed)) return;
  lowestBytes = arrayBuffers;
  startCollection();
}

/** Passes the chunks on, and frees used buffers in between. */
export async function* collecting(chunks: Chunks): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    yield chunk;
    transferredBytes += chunk.length;
    if (transferredBytes < collectEveryBytes) continue;
    transferredBytes = 0;
    collect();
  }
}

/** Makes the store's reads and writes free their used buffers early. */
export const withEarlyCollection = (store: ObjectStore): ObjectStore => ({
  ...store,
  read: (name, signal) => collecting(store.read(name, signal)),
  write: (name, content, signal, bytesAbout) => store.write(name, collecting(content), signal, bytesAbout),
});
