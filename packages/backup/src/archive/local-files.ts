import {
  closeSync,
  constants,
  fdatasyncSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { assert } from '@kimberlite/base';
import { nodeHasher, replacePrivateFile } from '@kimberlite/node';
import { syncPath, writeAtomically } from '@kimberlite/tooling';
import { type PackFile, packOnDisk } from '../segments/pack-file.ts';
import type { BackupKeys } from '../objects/key-file.ts';
import { type Chunks, isMissing } from '../objects/object-store.ts';
import type { ArchiveFiles } from './archive-files.ts';
import { isDataFile } from './catalog.ts';
import {
  cipherHeaderBytes,
  cipherOf,
  type FileCipher,
  hasCipherHeader,
  newCipher,
  noCipher,
} from '../segments/file-cipher.ts';

/**
 * Reads the first `cipherHeaderBytes` of a file, where an encrypted file has its header. Empty if the file is missing.
 */
function startOf(path: string): Uint8Array {
  let file: number | undefined;
  try {
    file = openSync(path, 'r');
    const start = Buffer.alloc(cipherHeaderBytes);
    return start.subarray(0, readSync(file, start));
  } catch (error) {
    if (isMissing(error)) return new Uint8Array();
    throw error;
  } finally {
    if (file !== undefined) closeSync(file);
  }
}

/** Whether the directory is the spool of an encrypted archive. */
export const hasEncryptedFiles = (path: string): boolean =>
  readdirSync(path).some((name) => isDataFile(name) && hasCipherHeader(startOf(join(path, name))));

/**
 * The bases, packs and log files in a directory. With keys, all that is written is encrypted, and plain files can still
 * be read. Offsets and sizes are those of the content. Every write is durable when it returns.
 */
export class LocalFiles implements ArchiveFiles {
  private readonly path: string;
  private readonly keys: BackupKeys | null;
  /** The log file that was last passed to `cut`. It is the only file that can be appended to. */
  private growing: { readonly file: string; readonly cipher: FileCipher } | undefined;

  constructor(path: string, keys: BackupKeys | null = null) {
    this.path = path;
    this.keys = keys;
  }

  async *read(file: string, start: number): AsyncGenerator<Uint8Array> {
    const path = join(this.path, file);
    const handle = await open(path);
    try {
      const { buffer, bytesRead } = await handle.read(Buffer.alloc(cipherHeaderBytes), 0, cipherHeaderBytes, 0);
      const cipher = cipherOf(path, buffer.subarray(0, bytesRead), this.keys);
      const decrypt = cipher.from(start);
      for await (const chunk of handle.createReadStream({ start: cipher.header.length + start })) yield decrypt(chunk);
    } finally {
      await handle.close();
    }
  }

  async size(file: string): Promise<number | undefined> {
    const path = join(this.path, file);
    const headerBytes = this.keys !== null && hasCipherHeader(startOf(path)) ? cipherHeaderBytes : 0;
    const size = statSync(path, { throwIfNoEntry: false })?.size;
    return size === undefined ? undefined : size - headerBytes;
  }

  /** A hash of the public keys that files are encrypted to, or null if files are not encrypted. */
  get keysId(): string | null {
    return this.keys && nodeHasher(Buffer.from(this.keys.recipients.toSorted().join()));
  }

  openPack(file: string): PackFile | null {
    const path = join(this.path, file);
    try {
      const cipher = cipherOf(path, startOf(path), this.keys);
      return packOnDisk(openSync(path, 'r'), cipher);
    } catch {
      // A later call of `read` reports why the file cannot be opened.
      return null;
    }
  }

  /** Creates an empty pack. What is appended to it is durable only after a call of its `sync`. */
  createPack(file: string): PackFile {
    const path = join(this.path, file);
    const cipher = newCipher(this.keys);
    writeFileSync(path, cipher.header, { flag: 'wx', mode: 0o600 });
    syncPath(this.path);
    return packOnDisk(openSync(path, 'a+'), cipher);
  }

  /**
   * Creates a log file or cuts it to this length, and syncs it: after `kill -9`, data can be readable without being
   * durable.
   */
  cut(file: string, bytes: number): void {
    const path = join(this.path, file);
    writeFileSync(path, '', { flag: 'a', mode: 0o600 });
    let cipher = cipherOf(path, startOf(path), this.keys);
    if (cipher === noCipher && this.keys !== null) cipher = this.encrypt(path, bytes);
    truncateSync(path, cipher.header.length + bytes);
    syncPath(path);
    syncPath(this.path);
    this.growing = { file, cipher };
  }

  /** Appends to the log file that was last passed to `cut`. `offset` must be the current size of its content. */
  append(file: string, offset: number, bytes: Uint8Array): void {
    assert(this.growing?.file === file, 'only the last log file grows');
    // Do not open with the flag 'a', which would create a deleted file again and go on as if nothing were lost.
    const descriptor = openSync(join(this.path, file), constants.O_WRONLY | constants.O_APPEND);
    try {
      writeFileSync(descriptor, this.growing.cipher.from(offset)(bytes));
      fdatasyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
  }

  /** Writes a base or a closed log file under a temporary name, and renames it once `fill` has appended all of it. */
  async create(file: string, fill: (append: (bytes: Uint8Array) => Promise<void>) => Promise<void>): Promise<void> {
    const temporary = join(this.path, file.startsWith('base-') ? 'unfinished-base' : 'unfinished-log');
    const cipher = newCipher(this.keys);
    const encrypt = cipher.from(0);
    const write = async (handle: FileHandle): Promise<void> => {
      await handle.appendFile(cipher.header);
      await fill((bytes) => handle.appendFile(encrypt(bytes)));
    };
    await replacePrivateFile(join(this.path, file), write, { flush: 'sync', temporary });
    syncPath(this.path);
  }

  write(file: string, content: Chunks): Promise<void> {
    return this.create(file, async (append) => {
      for await (const chunk of content) await append(chunk);
    });
  }

  /**
   * Encrypts a new log file, or a plain log file that release 0.3.0 wrote. It uses a different temporary file from
   * `create`, which may be running at the same time.
   */
  private encrypt(path: string, bytes: number): FileCipher {
    const cipher = newCipher(this.keys);
    const temporary = join(this.path, 'unfinished-cipher');
    const content = cipher.from(0)(readFileSync(path).subarray(0, bytes));
    writeAtomically(path, Buffer.concat([cipher.header, content]), { sync: 'file', mode: 0o600, temporary });
    return cipher;
  }
}
