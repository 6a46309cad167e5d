import type { Checksum } from '@kimberlite/base';
import { blockBytes, type Location } from './format/layout.ts';

// Seven 32-bit words per op (28 bytes): log file, block, prepare length, and the id's 128 bits.
const wordsPerOp = 7;
const opsPerChunk = 8192;

/** The 32-bit word `index` of an id, parsed without cutting the string. */
function wordOf(id: Checksum, index: number): number {
  let word = 0;
  for (let at = index * 8; at < index * 8 + 8; at++) {
    const code = id.charCodeAt(at);
    word = (word << 4) | (code <= 57 ? code - 48 : code - 87);
  }
  return word >>> 0;
}

/** The location of each op's intact prepare. Only durable prepares are added. */
export class LocationIndex {
  private readonly chunks = new Map<number, Uint32Array>();
  /** The lowest op that the index keeps. */
  lowest = 0;
  /** Highest op ever entered. */
  highest = 0;

  private chunkOf(op: number): Uint32Array | undefined {
    return this.chunks.get(Math.floor(op / opsPerChunk));
  }

  set(op: number, place: Location, id: Checksum): void {
    if (op < this.lowest) return;
    let chunk = this.chunkOf(op);
    if (chunk === undefined) {
      chunk = new Uint32Array(opsPerChunk * wordsPerOp);
      this.chunks.set(Math.floor(op / opsPerChunk), chunk);
    }
    const at = (op % opsPerChunk) * wordsPerOp;
    chunk[at] = place.segment;
    chunk[at + 1] = place.offset / blockBytes;
    chunk[at + 2] = place.lengthBytes;
    for (let i = 0; i < 4; i++) chunk[at + 3 + i] = wordOf(id, i);
    if (op > this.highest) this.highest = op;
  }

  clear(op: number): void {
    const at = (op % opsPerChunk) * wordsPerOp;
    this.chunkOf(op)?.fill(0, at, at + wordsPerOp);
  }

  /** Removes all entries below `op`. */
  dropBelow(op: number): void {
    if (op <= this.lowest) return;
    this.lowest = op;
    const first = Math.floor(op / opsPerChunk);
    for (const number of [...this.chunks.keys()]) if (number < first) this.chunks.delete(number);
    this.chunks.get(first)?.fill(0, 0, (op % opsPerChunk) * wordsPerOp);
  }

  /** The lowest log file that holds a prepare from `op` on; null when none does. */
  lowestLogFile(op: number): number | null {
    let lowest: number | null = null;
    for (let at = op; at <= this.highest; at++) {
      const logFile = this.place(at)?.segment;
      if (logFile !== undefined && (lowest === null || logFile < lowest)) lowest = logFile;
    }
    return lowest;
  }

  /** Yields the entries in one log file, ascending by op. Entries may be cleared meanwhile. */
  *inLogFile(logFile: number): Generator<{ readonly op: number; readonly place: Location }> {
    for (let op = this.lowest; op <= this.highest; op++) {
      // Test the log file first: it is cheap, and rules out most ops.
      if (this.chunkOf(op)?.[(op % opsPerChunk) * wordsPerOp] !== logFile) continue;
      const place = this.place(op);
      if (place !== null) yield { op, place };
    }
  }

  /** The id of the prepare at `op`, which must be in the index. */
  id(op: number): Checksum {
    const chunk = this.chunkOf(op);
    const at = (op % opsPerChunk) * wordsPerOp;
    let id = '';
    for (let i = 0; i < 4; i++) id += (chunk?.[at + 3 + i] ?? 0).toString(16).padStart(8, '0');
    return id as Checksum;
  }

  place(op: number): Location | null {
    const chunk = this.chunkOf(op);
    const at = (op % opsPerChunk) * wordsPerOp;
    const logFile = chunk?.[at] ?? 0;
    if (chunk === undefined || logFile === 0) return null;
    return { segment: logFile, offset: (chunk[at + 1] ?? 0) * blockBytes, lengthBytes: chunk[at + 2] ?? 0 };
  }

  holds(op: number, id: Checksum): boolean {
    const chunk = this.chunkOf(op);
    const at = (op % opsPerChunk) * wordsPerOp;
    if (chunk === undefined || chunk[at] === 0) return false;
    for (let i = 0; i < 4; i++) {
      if (chunk[at + 3 + i] !== wordOf(id, i)) return false;
    }
    return true;
  }
}
