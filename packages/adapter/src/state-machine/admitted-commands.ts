import { type Checksum, requestQueueBytesMax } from '@kimberlite/base';
import type { ParsedCommand } from '@kimberlite/kernel';
import { type Body, readCommands } from '@kimberlite/wire/internal';

/**
 * The most heap bytes for the cache of decoded commands. Only a full request queue of small rows needs more, and the
 * evicted requests are then decoded again when they are applied.
 */
const heapBytesMax = 4 * requestQueueBytesMax;
/** The share of a small heap that the cache may take. */
const heapShareMax = 1 / 24;

interface Entry {
  body: Body<ParsedCommand> | undefined;
  readonly heapBytes: number;
}

export interface RequestContent {
  readonly commands: readonly ParsedCommand[];
  /**
   * The size from which costs are estimated: the body's length, or the size of its shaped calls when written out in
   * full, whichever is larger.
   */
  readonly bytes: number;
  /** The heap that the decoded commands take, which grows with the number of their values. */
  readonly heapBytes: number;
}

/** A request as its client sent it. */
export interface Sent {
  readonly body: Uint8Array;
  readonly checksum: Checksum;
}

function readOrNothing(body: Uint8Array): Body<ParsedCommand> {
  const read = readCommands(body);
  return read.ok ? read.value : { commands: [], heapBytes: 0 };
}

/**
 * Caches the commands of admitted requests, so that the primary need not decode and validate them again at commit. The
 * key is the body's checksum, which admission has verified, so a hit equals what decoding would give. The oldest
 * entries are evicted first.
 */
export class AdmittedCommands {
  private readonly byChecksum = new Map<Checksum, Entry>();
  private readonly heapBytesMax: number;
  private heapBytes = 0;

  constructor(heapLimitBytes = Number.POSITIVE_INFINITY) {
    this.heapBytesMax = Math.min(heapBytesMax, heapLimitBytes * heapShareMax);
  }

  keep(checksum: Checksum, admitted: Body<ParsedCommand>): void {
    if (this.byChecksum.has(checksum)) return;
    this.byChecksum.set(checksum, { body: admitted, heapBytes: admitted.heapBytes });
    this.heapBytes += admitted.heapBytes;
    for (const oldest of this.byChecksum.keys()) {
      if (this.heapBytes <= this.heapBytesMax) return;
      this.take(oldest);
    }
  }

  cached(checksum: Checksum): Body<ParsedCommand> | undefined {
    return this.byChecksum.get(checksum)?.body;
  }

  peek(checksum: Checksum): readonly ParsedCommand[] | undefined {
    return this.byChecksum.get(checksum)?.body?.commands;
  }

  /** The commands of a request, decoded again if they have left the cache. None if the body is invalid. */
  bodyOf({ body, checksum }: Sent): Body<ParsedCommand> {
    return this.byChecksum.get(checksum)?.body ?? readOrNothing(body);
  }

  contentOf(request: Sent): RequestContent {
    const known = this.bodyOf(request);
    const { body } = request;
    return {
      commands: known.commands,
      bytes: Math.max(body.length, known.expandedBytes ?? 0),
      heapBytes: known.heapBytes,
    };
  }

  clear(): void {
    this.byChecksum.clear();
    this.heapBytes = 0;
  }

  take(checksum: Checksum): Body<ParsedCommand> | undefined {
    const found = this.byChecksum.get(checksum);
    if (found === undefined) return undefined;
    this.byChecksum.delete(checksum);
    this.heapBytes -= found.heapBytes;
    const { body } = found;
    // Release the body now, because the Map's discarded hash tables keep the entry alive until a full collection.
    found.body = undefined;
    return body;
  }
}
