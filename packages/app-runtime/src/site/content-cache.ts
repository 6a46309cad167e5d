// Compressing a file for every request wastes CPU time, but the copies of a large site may not fit in memory. Copies
// are kept until the cache is full, and further files are sent uncompressed. A full cache is emptied at most every ten
// minutes.
//
// For example, once the files of earlier releases have filled it, it is emptied and fills with the files that are
// requested now.

import { createHash } from 'node:crypto';
import { promisify } from 'node:util';
import { brotliCompress, constants, gzip } from 'node:zlib';
import { compressible } from 'compressible';
import { Slots } from '@kimberlite/node-base/slots';
import { readPart, type SiteFile } from './site-file.ts';

/** Memory for compressed copies. Beyond it, further files are sent as they are. */
const cacheBytesMax = 67_108_864;
/** The bytes that each cache entry is charged in addition to its compressed copies. */
const entryBytes = 1024;
/** A full cache starts afresh at most this often, so that a larger site is not compressed for every request. */
const clearAfterMs = 600_000;
/**
 * The range of file sizes that are compressed. A smaller file fits in one packet, and a larger one would take too much
 * of the cache.
 */
const compressedBytes = { min: 1024, max: 33_554_432 } as const;
/** Bytes hashed in one event-loop iteration. */
const hashedBytesMax = 262_144;
/** The first request for a file waits for its compression, which rules out the highest quality. */
const brotliOptions = { params: { [constants.BROTLI_PARAM_QUALITY]: 6 } };

export interface Content {
  /** A hash of the file's content, used as its ETag. It is equal on all nodes and across releases. */
  readonly hash: string;
  /** The compressed copies by content encoding, the preferred one first. */
  readonly copies: Readonly<Record<string, Buffer>>;
}

async function hashOf(file: SiteFile): Promise<string> {
  const hash = createHash('sha256');
  for (let at = 0; at < file.size; at += hashedBytesMax)
    hash.update(await readPart(file, at, Math.min(file.size, at + hashedBytesMax)));
  return hash.digest().toString('base64url', 0, 18);
}

/** Hashes and compresses each version of a file once, on its first request. */
export class ContentCache {
  private readonly entries = new Map<string, Promise<Content>>();
  /** Allows one compression at a time, so that the rest of Node's thread pool stays free for log writes. */
  private readonly compressions = new Slots(1);
  private bytes = 0;
  private clearedMs = Number.NEGATIVE_INFINITY;

  of(file: SiteFile): Promise<Content> {
    if (this.bytes > cacheBytesMax && performance.now() - this.clearedMs > clearAfterMs) {
      this.entries.clear();
      this.bytes = 0;
      this.clearedMs = performance.now();
    }
    const key = `${file.version} ${file.path}`;
    let content = this.entries.get(key);
    if (content === undefined) {
      content = hashOf(file).then(async (hash) => {
        this.bytes += entryBytes;
        return { hash, copies: await this.compress(file) };
      });
      this.entries.set(key, content);
      content.catch(() => this.entries.delete(key));
    }
    return content;
  }

  private async compress(file: SiteFile): Promise<Content['copies']> {
    if (file.size < compressedBytes.min || file.size > compressedBytes.max || !compressible(file.type)) return {};
    const release = await this.compressions.take();
    try {
      if (this.bytes > cacheBytesMax) return {};
      const plain = await readPart(file, 0, file.size);
      const copies = { br: await promisify(brotliCompress)(plain, brotliOptions), gzip: await promisify(gzip)(plain) };
      this.bytes += copies.br.buffer.byteLength + copies.gzip.buffer.byteLength;
      return copies;
    } finally {
      release();
    }
  }
}
