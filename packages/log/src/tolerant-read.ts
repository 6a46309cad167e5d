import { err, ok, type Result } from '@kimberlite/base';
import { type Done, eachInTurn } from './completion.ts';
import type { Disk, DiskError } from './disk.ts';
import { blockBytes } from './format/layout.ts';

/** Fills unreadable blocks. It matches no checksum, and is not zero. */
const unreadable = 0xff;

/**
 * Reads a range in which some blocks may be unreadable. Those are filled with a pattern that checks as damage, so a bad
 * sector loses only its own block. `offset` and `lengthBytes` are multiples of a block.
 */
export function readTolerant(
  disk: Disk,
  file: string,
  offset: number,
  lengthBytes: number,
  done: (result: Result<Uint8Array, DiskError>) => void,
  spare?: Uint8Array,
): void {
  const onRead = (whole: Result<Uint8Array, DiskError>): void => {
    if (whole.ok || whole.error.code !== 'io') return done(whole);
    const bytes = new Uint8Array(lengthBytes).fill(unreadable);
    const blocks = Array.from({ length: Math.ceil(lengthBytes / blockBytes) }, (_, i) => i * blockBytes);
    const readBlock = (at: number, finished: Done<DiskError>): void =>
      disk.read(file, offset + at, Math.min(blockBytes, lengthBytes - at), (block) => {
        if (block.ok) bytes.set(block.value, at);
        finished(block.ok || block.error.code === 'io' ? ok(undefined) : err(block.error));
      });
    eachInTurn(blocks, readBlock, (result) => done(result.ok ? ok(bytes) : result));
  };
  disk.read(file, offset, lengthBytes, onRead, spare);
}
