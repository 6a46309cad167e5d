import files from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { assumedResponseBytes, downloadBytesMin } from '../protocol/limits.ts';

// Most downloads are a file or a fetched body that the handler reads into memory. Handlers that have begun together
// would hold all of those at once, before the spool sees any response. Large reads therefore take turns.
//
// For example, with a capacity of 40 MiB, handlers that each read a file of 16 MiB do so two at a time. A read below
// 512 KiB never waits.

/**
 * A read stops counting against the capacity after this long, so that a stalled source cannot block other reads
 * forever.
 */
const placeMsMax = { knownSize: 5000, unknownSize: 500 } as const;

/** Bounds the bytes of the reads in progress. */
export class LargeReads {
  private readonly capacity: number;
  private readonly ended: (bytes: number) => void;
  /** Oldest first. */
  private readonly waiting = new Set<{ readonly bytes: number; readonly begin: () => void }>();
  private usedBytes = 0;

  constructor(capacity: number, ended: (bytes: number) => void) {
    this.capacity = capacity;
    this.ended = ended;
  }

  /** `size` is null if it is unknown. A read that is larger than the capacity runs alone. */
  async run<T>(size: number | null, read: () => Promise<T>): Promise<T> {
    const bytes = Math.min(size ?? assumedResponseBytes, this.capacity);
    if (bytes < downloadBytesMin) return read();
    await new Promise<void>((begin) => {
      this.waiting.add({ bytes, begin });
      this.admit();
    });
    let heldBytes = bytes;
    const release = (): void => {
      this.usedBytes -= heldBytes;
      heldBytes = 0;
      this.admit();
    };
    const timer = setTimeout(release, size === null ? placeMsMax.unknownSize : placeMsMax.knownSize);
    try {
      return await read();
    } finally {
      clearTimeout(timer);
      this.ended(size ?? 0);
      release();
    }
  }

  private admit(): void {
    for (const next of this.waiting) {
      if (this.usedBytes + next.bytes > this.capacity) return;
      this.waiting.delete(next);
      this.usedBytes += next.bytes;
      next.begin();
    }
  }
}

/**
 * Patches `readFile` and the global `Response` so that large reads queue in `reads`. Call it only in the child process
 * that runs actions and routes.
 */
export function paceLargeReads(reads: LargeReads): void {
  const { readFile, stat } = files;
  Reflect.set(files, 'readFile', async (...args: Parameters<typeof readFile>) => {
    // Ignore a failed `stat`. Either `readFile` will report the same problem, or the argument is a file handle and not
    // a path.
    const found = await stat(args[0] as string).catch(() => null);
    return reads.run(found?.size ?? 0, () => readFile(...args));
  });
  syncBuiltinESMExports();
  for (const name of ['arrayBuffer', 'blob', 'bytes']) {
    const read = Reflect.get(Response.prototype, name) as (() => Promise<unknown>) | undefined;
    if (read === undefined) continue;
    Reflect.set(Response.prototype, name, function (this: Response) {
      if (this.type === 'default') return read.call(this);
      const length = this.headers.get('content-length') ?? '';
      return reads.run(/^\d+$/.test(length) ? Number(length) : null, () => read.call(this));
    });
  }
}
