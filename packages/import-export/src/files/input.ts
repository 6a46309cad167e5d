import { randomUUID } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fail } from '@kimberlite/tooling';

const chunkBytes = 65_536;

/** The file to import. */
export interface ImportFile {
  /** The file's name as the user typed it. `-` stands for stdin. */
  readonly name: string;
  /** The absolute directory against which `name` is resolved. */
  readonly directory: string;
  readonly stdin: () => AsyncIterable<Uint8Array | string>;
}

/** Bytes that can be read any number of times. */
export interface Input {
  /** The absolute path, or null if the bytes came from a pipe. */
  readonly path: string | null;
  readonly size: number;
  readonly chunks: () => AsyncIterable<Uint8Array>;
  /** The share of the bytes that the latest reader has taken, from 0 to 1. */
  readonly share: () => number;
  readonly close: () => Promise<void>;
}

/** Resolves the name of a file to import. */
export function existingFile({ name, directory }: ImportFile): string {
  const path = resolve(directory, name);
  const fix = 'Specify a CSV, TSV or JSON file, or - for stdin.';
  if (!existsSync(path)) throw fail('NoSuchFile', `${path} does not exist.`, fix);
  if (statSync(path).isDirectory()) throw fail('NoSuchFile', `${path} is a directory.`, fix);
  return path;
}

/** Opens a file. Stdin (`-`) and other pipes are first copied to a temporary file. */
export async function openInput(file: ImportFile): Promise<Input> {
  if (file.name === '-') return spool(file.stdin());
  const path = existingFile(file);
  const handle = await open(path);
  return (await handle.stat()).isFile() ? inputOf(handle, path) : spool(handle.createReadStream());
}

async function spool(stream: AsyncIterable<Uint8Array | string>): Promise<Input> {
  const path = join(tmpdir(), `kimberlite-import-${randomUUID()}`);
  const handle = await open(path, 'wx+', 0o600);
  try {
    // Unlink at once, so that no copy of the data outlives the process.
    await unlink(path);
    for await (const chunk of stream) await handle.appendFile(chunk);
    return await inputOf(handle, null);
  } catch (error) {
    await handle.close();
    throw error;
  }
}

async function inputOf(handle: FileHandle, path: string | null): Promise<Input> {
  // Every pass stops at this size, so rows appended meanwhile are never imported unchecked.
  const { size } = await handle.stat();
  let taken = 0;
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (let position = 0; position < size;) {
      const buffer = Buffer.allocUnsafe(Math.min(chunkBytes, size - position));
      const { bytesRead } = await handle.read(buffer, 0, buffer.length, position);
      if (bytesRead === 0) throw fail('FileChanged', `${path} became shorter while it was read.`);
      position += bytesRead;
      taken = position;
      yield buffer.subarray(0, bytesRead);
    }
  }
  return { path, size, chunks, share: () => (size === 0 ? 1 : taken / size), close: () => handle.close() };
}
