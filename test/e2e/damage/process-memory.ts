import { spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync, readSync, writeSync } from 'node:fs';

// Corrupts the memory of a running node from outside, by finding and changing a text in its state.

/** A writable range of a process's memory. */
interface Region {
  readonly start: number;
  readonly bytes: number;
}

/** A larger region is reserved address space, not heap, and would only read as zeros. */
const regionBytesMax = 1 << 30;

function writableRegions(pid: number): readonly Region[] {
  const lines = readFileSync(`/proc/${pid}/maps`, 'utf8').split('\n');
  return lines.flatMap((line) => {
    const [, from, to] = /^([0-9a-f]+)-([0-9a-f]+) rw/.exec(line) ?? [];
    if (from === undefined || to === undefined) return [];
    const start = Number.parseInt(from, 16);
    const bytes = Number.parseInt(to, 16) - start;
    return bytes > regionBytesMax ? [] : [{ start, bytes }];
  });
}

/** Returns no bytes for a region that the kernel refuses to read, although the map lists it. */
function read(memory: number, { start, bytes }: Region): Buffer {
  const buffer = Buffer.alloc(bytes);
  try {
    return buffer.subarray(0, readSync(memory, buffer, 0, bytes, start));
  } catch {
    return buffer.subarray(0, 0);
  }
}

/** Whether the text at `at` is part of the state, rather than of something received, sent or written to a file. */
export type IsState = (bytes: Buffer, at: number, length: number) => boolean;

/** A JavaScript string has its length before its characters. */
export const asString: IsState = (bytes, at, length) => at >= 4 && bytes.readUInt32LE(at - 4) === length;

/** The last cell of a stored row that starts with two ints: the value's length comes before its version and those. */
export const asLastCell: IsState = (bytes, at, length) => {
  const beforeBytes = 8 + 2 * 9 + 5;
  return at >= beforeBytes + 4 && bytes.readUInt32BE(at - beforeBytes - 4) === beforeBytes + length;
};

/** A key of an idempotency window is followed by the length of a position and a checksum. */
export const asIdempotencyId: IsState = (bytes, at, length) =>
  at >= 2 &&
  at + length + 4 <= bytes.length &&
  bytes.readUInt16BE(at - 2) === length &&
  bytes.readUInt32BE(at + length) === 10;

function placesOf(memory: number, regions: readonly Region[], text: string, isState: IsState): readonly number[] {
  return regions.flatMap((region) => {
    const bytes = read(memory, region);
    const places: number[] = [];
    for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) {
      if (isState(bytes, at, text.length)) places.push(region.start + at);
    }
    return places;
  });
}

/** Pauses the process during `act`, so that the garbage collector moves nothing. */
function whilePaused<T>(pid: number, act: (memory: number) => T): T {
  const memory = openSync(`/proc/${pid}/mem`, 'r+');
  process.kill(pid, 'SIGSTOP');
  try {
    return act(memory);
  } finally {
    process.kill(pid, 'SIGCONT');
    closeSync(memory);
  }
}

/** How often the process holds the text in its state. */
export const countText = (pid: number, text: string, isState: IsState): number =>
  whilePaused(pid, (memory) => placesOf(memory, writableRegions(pid), text, isState).length);

/** Flips the lowest bit of the text's last character wherever the state holds it. Returns the number of places. */
export function flipText(pid: number, text: string, isState: IsState): number {
  const flipped = Uint8Array.of(text.charCodeAt(text.length - 1) ^ 1);
  return whilePaused(pid, (memory) => {
    const places = placesOf(memory, writableRegions(pid), text, isState);
    for (const place of places) writeSync(memory, flipped, 0, 1, place + text.length - 1);
    return places.length;
  });
}

/** Returns why this system cannot change a child's memory, or null if it can. */
export function whyNoMemory(): string | null {
  if (process.platform !== 'linux') return '/proc/PID/mem is there on Linux alone';
  const child = spawn('sleep', ['60'], { stdio: 'ignore' });
  try {
    closeSync(openSync(`/proc/${child.pid}/mem`, 'r+'));
    return null;
  } catch (error) {
    return `the memory of another process is closed: ${error instanceof Error ? error.message : String(error)}`;
  } finally {
    child.kill('SIGKILL');
  }
}
