import { closeSync, openSync, readdirSync, readSync, writeSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

// Silent corruption of a data directory. packages/log/src/format describes the files.

/** The size of a file's header, and the alignment of prepares. */
const blockBytes = 4_096;
/** An offset from the start of a log entry that always falls inside its prepare, past the 64-byte frame before it. */
const insidePrepare = 80;
const packFrameBytes = 12;

function flipBit(path: string, at: number): void {
  const file = openSync(path, 'r+');
  try {
    const byte = Buffer.alloc(1);
    readSync(file, byte, 0, 1, at);
    writeSync(file, Buffer.of(byte.readUInt8() ^ 0x10), 0, 1, at);
  } finally {
    closeSync(file);
  }
}

/** Flips a bit at this offset of a checkpoint's content. */
export const rot = (path: string, offset = 0): void => flipBit(path, blockBytes + offset);

const newestFirst = (dataDir: string, pattern: RegExp): string[] =>
  readdirSync(dataDir)
    .filter((name) => pattern.test(name))
    .sort()
    .reverse();

export const newestCheckpoint = (dataDir: string): string | undefined =>
  newestFirst(dataDir, /^checkpoint-\d+\.ckp$/)[0];

/** Flips a bit in the first segment of the newest pack, and returns the name of its file. */
export function rotPack(dataDir: string): string {
  const [name] = newestFirst(dataDir, /^pack-\d+\.pack$/);
  if (name === undefined) throw new Error(`${dataDir} holds no pack`);
  flipBit(join(dataDir, name), packFrameBytes);
  return name;
}

/** Flips a bit in the last block that the log has written, and returns the name of its file. */
export async function rotLog(dataDir: string): Promise<string> {
  for (const name of newestFirst(dataDir, /^segment-\d+\.wal$/)) {
    const bytes = await readFile(join(dataDir, name));
    for (let block = bytes.length - blockBytes; block >= blockBytes; block -= blockBytes) {
      if (bytes.subarray(block, block + insidePrepare).every((byte) => byte === 0)) continue;
      flipBit(join(dataDir, name), block + insidePrepare);
      return name;
    }
  }
  throw new Error(`the log in ${dataDir} holds no prepare`);
}
