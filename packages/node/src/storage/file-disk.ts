import * as fs from 'node:fs';
import * as path from 'node:path';
import { assert, err, ok, type Result } from '@kimberlite/base';
import type { Completion, Disk, DiskError } from '@kimberlite/log';
import { packDescriptors } from '../network/descriptor-limit.ts';
import { ReadDescriptors } from './read-descriptors.ts';

/** A `Disk` backed by the files of one directory. */
export interface FileDisk extends Disk {
  /** Waits for pending I/O and closes every file. The disk must not be used afterwards. */
  readonly close: (done: () => void) => void;
}

export interface FileDiskOptions {
  readonly directory: string;
  /** For reading beside a running node: files are opened for reading, and every change fails with `read-only`. */
  readonly readOnly?: boolean;
  /** The files to list, and the path of each. Default: the directory's files. */
  readonly places?: ReadonlyMap<string, string>;
}

/** Files kept open. The log uses few at a time; only reads of old log files and of packs cause evictions. */
const openFilesMax = 48;
/**
 * Bytes of zeros written and synced at a time while a file is created, so that concurrent appends still sync quickly.
 */
const zerosBytes = 1_048_576;
/**
 * The buffer of zeros that one system call writes when a file is preallocated. It is small because Linux may cache each
 * call's bytes as one unit, and then visits every block of that unit for each later append.
 */
const zeros = new Uint8Array(262_144);

const codes: Readonly<Record<string, DiskError['code']>> = {
  ENOENT: 'missing',
  EEXIST: 'exists',
  ENOSPC: 'no-space',
  EDQUOT: 'no-space',
  EFBIG: 'no-space',
  EROFS: 'read-only',
  EACCES: 'read-only',
  EPERM: 'read-only',
};

/**
 * Allocates a read buffer without zeroing it, which is safe because a read either fills it or fails without exposing
 * it. Zeroing would fault in every page on the main thread, at a higher cost than verifying the data. This way the I/O
 * thread pays for the page faults.
 */
function uninitializedBytes(lengthBytes: number): Uint8Array {
  const { buffer, byteOffset } = Buffer.allocUnsafeSlow(lengthBytes);
  return new Uint8Array(buffer, byteOffset, lengthBytes);
}

interface Handle {
  readonly fd: number;
  /** Opened so that every write is durable when it returns. */
  readonly durable: boolean;
  /** Calls in progress. Only an idle handle is evicted. */
  users: number;
  lastUse: number;
  /** The handle was evicted, or its file removed or replaced. The last call in progress closes it. */
  forgotten: boolean;
}

/** On Linux, `O_DSYNC` syncs within the write, which saves a call. Elsewhere it is missing or weaker than a sync. */
const writesDurably = process.platform === 'linux';
const readWrite = writesDurably ? fs.constants.O_RDWR | fs.constants.O_DSYNC : fs.constants.O_RDWR;

type Opened = (result: Result<Handle, DiskError>) => void;

class FileDiskImpl implements FileDisk {
  private readonly directory: string;
  private readonly readOnly: boolean;
  private readonly places: ReadonlyMap<string, string> | undefined;
  private readonly handles = new Map<string, Handle>();
  private readonly readers = new ReadDescriptors((file) => this.path(file), packDescriptors());
  private readonly opening = new Map<string, Opened[]>();
  /**
   * Files created or grown since their last sync, which must also cover the length. The value changes with each growth.
   */
  private readonly resized = new Map<string, number>();
  private growths = 0;
  private uses = 0;
  private pending = 0;
  private onIdle: (() => void) | null = null;

  constructor(options: FileDiskOptions) {
    this.directory = options.directory;
    this.readOnly = options.readOnly ?? false;
    this.places = options.places;
  }

  private error(file: string, cause: NodeJS.ErrnoException): DiskError {
    const place = path.join(this.directory, file);
    return { code: codes[cause.code ?? ''] ?? 'io', file, message: `${place}: ${cause.message}` };
  }

  private fail(
    code: DiskError['code'],
    file: string,
    message: string,
  ): { readonly ok: false; readonly error: DiskError } {
    return err({ code, file, message: `${path.join(this.directory, file)}: ${message}` });
  }

  private path(file: string): string {
    assert(
      file.length > 0 && !/[/\\]/.test(file) && file !== '.' && file !== '..',
      'files are plain names in the directory',
    );
    return this.places?.get(file) ?? path.join(this.directory, file);
  }

  /** Counts a call as pending until it completes, and ensures that it completes only after the call has returned. */
  private tracked<T>(done: Completion<T>): Completion<T> {
    this.pending += 1;
    let returned = false;
    process.nextTick(() => {
      returned = true;
    });
    return (result) => {
      if (returned) this.complete(done, result);
      else process.nextTick(() => this.complete(done, result));
    };
  }

  private complete<T>(done: Completion<T>, result: Result<T, DiskError>): void {
    this.pending -= 1;
    done(result);
    if (this.pending === 0 && this.onIdle !== null) this.closeAll(this.onIdle);
  }

  private refuseChange<T>(file: string, done: Completion<T>): boolean {
    if (this.readOnly) done(this.fail('read-only', file, 'opened for reading only'));
    return this.readOnly;
  }

  /** Runs `use` with the file's handle, which stays open until `use` calls `finish`. */
  private withHandle<T>(file: string, done: Completion<T>, use: (handle: Handle, finish: Completion<T>) => void): void {
    this.open(file, (opened) => {
      if (!opened.ok) return done(opened);
      const handle = opened.value;
      this.acquire(handle);
      use(handle, (result) => {
        this.release(handle);
        done(result);
      });
    });
  }

  private open(file: string, opened: Opened): void {
    const handle = this.handles.get(file);
    if (handle !== undefined) return opened(ok(handle));
    const waiting = this.opening.get(file);
    if (waiting !== undefined) {
      waiting.push(opened);
      return;
    }
    const waiters = [opened];
    this.opening.set(file, waiters);
    fs.open(this.path(file), this.readOnly ? fs.constants.O_RDONLY : readWrite, (cause, fd) => {
      // If the file was removed or replaced meanwhile, the handle serves only the waiting calls and is not cached.
      const isNamed = this.opening.get(file) === waiters;
      if (isNamed) this.opening.delete(file);
      const answer = (result: Result<Handle, DiskError>): void => {
        for (const waiter of waiters) waiter(result);
      };
      if (cause !== null) return answer(err(this.error(file, cause)));
      const handle: Handle = isNamed
        ? this.keep(file, fd, writesDurably)
        : { fd, durable: writesDurably, users: 0, lastUse: 0, forgotten: true };
      handle.users += 1;
      answer(ok(handle));
      this.release(handle);
    });
  }

  private keep(file: string, fd: number, durable: boolean): Handle {
    const handle: Handle = { fd, durable, users: 0, lastUse: this.uses, forgotten: false };
    if (this.handles.size >= openFilesMax) this.closeIdlest();
    this.handles.set(file, handle);
    return handle;
  }

  private closeIdlest(): void {
    let idlest: string | null = null;
    let lastUse = Number.POSITIVE_INFINITY;
    for (const [file, handle] of this.handles) {
      if (handle.users > 0 || handle.lastUse >= lastUse || this.resized.has(file)) continue;
      idlest = file;
      lastUse = handle.lastUse;
    }
    if (idlest !== null) this.forget(idlest);
  }

  private forget(file: string): void {
    this.opening.delete(file);
    const handle = this.handles.get(file);
    if (handle === undefined) return;
    this.handles.delete(file);
    handle.forgotten = true;
    if (handle.users === 0) fs.close(handle.fd, () => {});
  }

  private acquire(handle: Handle): void {
    handle.users += 1;
    this.uses += 1;
    handle.lastUse = this.uses;
  }

  /**
   * Ends one use of a handle. If its file was removed, renamed or replaced meanwhile, the handle stays open so that the
   * operation can finish, and the last user closes it.
   */
  private release(handle: Handle): void {
    handle.users -= 1;
    if (handle.forgotten && handle.users === 0) fs.close(handle.fd, () => {});
  }

  private grew(file: string): void {
    this.growths += 1;
    this.resized.set(file, this.growths);
  }

  list(completion: Completion<readonly string[]>): void {
    const done = this.tracked(completion);
    if (this.places !== undefined) return done(ok([...this.places.keys()].sort()));
    fs.readdir(this.directory, { withFileTypes: true }, (cause, entries) => {
      if (cause !== null) return done(err(this.error('', cause)));
      done(
        ok(
          entries
            .filter((entry) => entry.isFile())
            .map((entry) => entry.name)
            .sort(),
        ),
      );
    });
  }

  create(file: string, sizeBytes: number, completion: Completion<void>): void {
    const done = this.tracked(completion);
    if (this.refuseChange(file, done)) return;
    fs.open(this.path(file), 'wx+', 0o600, (cause, fd) => {
      if (cause !== null) return done(err(this.error(file, cause)));
      const handle = this.keep(file, fd, false);
      handle.users += 1;
      this.grew(file);
      this.writeZeros(file, fd, 0, sizeBytes, (result) => {
        this.release(handle);
        done(result);
      });
    });
  }

  private writeZeros(file: string, fd: number, offset: number, sizeBytes: number, done: Completion<void>): void {
    if (offset >= sizeBytes) return done(ok(undefined));
    const end = Math.min(offset + zerosBytes, sizeBytes);
    let waiting = Math.ceil((end - offset) / zeros.length);
    let outcome: Result<void, DiskError> = ok(undefined);
    const written: Completion<void> = (result) => {
      if (outcome.ok) outcome = result;
      if (--waiting > 0) return;
      if (!outcome.ok || end === sizeBytes) return done(outcome);
      fs.fdatasync(fd, (cause) => {
        if (cause !== null) return done(err(this.error(file, cause)));
        this.writeZeros(file, fd, end, sizeBytes, done);
      });
    };
    // Start all the writes at once. In sequence, each would wait for an iteration of a busy event loop.
    for (let at = offset; at < end; at += zeros.length)
      this.writeAll(file, fd, at, zeros.subarray(0, end - at), written);
  }

  size(file: string, completion: Completion<number>): void {
    const done = this.tracked(completion);
    fs.stat(this.path(file), (cause, stats) => done(cause === null ? ok(stats.size) : err(this.error(file, cause))));
  }

  read(
    file: string,
    offset: number,
    lengthBytes: number,
    completion: Completion<Uint8Array>,
    spare?: Uint8Array,
  ): void {
    this.withHandle<Uint8Array>(file, this.tracked(completion), ({ fd }, finish) => {
      const bytes = spare?.subarray(0, lengthBytes) ?? uninitializedBytes(lengthBytes);
      const readFrom = (at: number): void => {
        if (at >= lengthBytes) return finish(ok(bytes));
        fs.read(fd, bytes, at, lengthBytes - at, offset + at, (cause, count) => {
          if (cause !== null) return finish(err(this.error(file, cause)));
          if (count === 0) return finish(this.fail('short', file, `ends before ${offset + lengthBytes}`));
          readFrom(at + count);
        });
      };
      readFrom(0);
    });
  }

  readNow(file: string, offset: number, into: Uint8Array): Result<void, DiskError> {
    try {
      const fd = this.readers.get(file);
      for (let at = 0; at < into.length;) {
        const count = fs.readSync(fd, into, at, into.length - at, offset + at);
        if (count === 0) return this.fail('short', file, `ends before ${offset + into.length}`);
        at += count;
      }
      return ok(undefined);
    } catch (thrown) {
      const cause = thrown as NodeJS.ErrnoException;
      // Rethrow an error without a system code, such as a stack overflow, because it says nothing about the file.
      if (cause.code === undefined) throw thrown;
      return err(this.error(file, cause));
    }
  }

  write(file: string, offset: number, bytes: Uint8Array, completion: Completion<void>): void {
    const done = this.tracked(completion);
    if (this.refuseChange(file, done)) return;
    this.withHandle<void>(file, done, ({ fd }, finish) => this.writeAll(file, fd, offset, bytes, finish));
  }

  append(file: string, bytes: Uint8Array, completion: Completion<void>): void {
    const done = this.tracked(completion);
    if (this.refuseChange(file, done)) return;
    this.withHandle<void>(file, done, ({ fd }, finish) => {
      fs.fstat(fd, (cause, stats) => {
        if (cause !== null) return finish(err(this.error(file, cause)));
        this.grew(file);
        this.writeAll(file, fd, stats.size, bytes, finish);
      });
    });
  }

  writeDurable(file: string, offset: number, bytes: Uint8Array, completion: Completion<void>): void {
    const open = this.handles.get(file);
    // Fast path, taken twice per op: the file is open, and one asynchronous system call writes and syncs.
    if (open?.durable === true && !this.readOnly && bytes.length > 0) {
      this.pending += 1;
      this.acquire(open);
      return this.writeAll(file, open.fd, offset, bytes, (written) => {
        this.release(open);
        this.complete(completion, written);
      });
    }
    const done = this.tracked(completion);
    if (this.refuseChange(file, done)) return;
    this.withHandle<void>(file, done, (handle, finish) => {
      this.writeAll(file, handle.fd, offset, bytes, (written) => {
        if (!written.ok || handle.durable) return finish(written);
        this.syncHandle(file, handle, finish);
      });
    });
  }

  /** Continues after a short write, which the system may return at any time. */
  private writeAll(file: string, fd: number, offset: number, bytes: Uint8Array, done: Completion<void>): void {
    if (bytes.length === 0) return done(ok(undefined));
    fs.write(fd, bytes, 0, bytes.length, offset, (cause, count) => {
      if (cause !== null) return done(err(this.error(file, cause)));
      if (count === bytes.length) return done(ok(undefined));
      if (count === 0) return done(this.fail('io', file, 'a write made no progress'));
      this.writeAll(file, fd, offset + count, bytes.subarray(count), done);
    });
  }

  sync(file: string, completion: Completion<void>): void {
    const done = this.tracked(completion);
    if (this.refuseChange(file, done)) return;
    this.withHandle<void>(file, done, (handle, finish) => this.syncHandle(file, handle, finish));
  }

  private syncHandle(file: string, { fd }: Handle, done: Completion<void>): void {
    const covered = this.resized.get(file);
    const synced = (cause: NodeJS.ErrnoException | null): void => {
      // A file that grew meanwhile needs another full sync.
      if (cause === null && this.resized.get(file) === covered) this.resized.delete(file);
      done(cause === null ? ok(undefined) : err(this.error(file, cause)));
    };
    // A resized file needs `fsync`. For any other file, syncing the contents is enough.
    if (covered !== undefined) fs.fsync(fd, synced);
    else fs.fdatasync(fd, synced);
  }

  syncDirectory(completion: Completion<void>): void {
    const done = this.tracked(completion);
    if (this.refuseChange('', done)) return;
    // Windows cannot sync a directory, and does not need to.
    if (process.platform === 'win32') return done(ok(undefined));
    fs.open(this.directory, 'r', (cause, fd) => {
      if (cause !== null) return done(err(this.error('', cause)));
      fs.fsync(fd, (failed) => {
        // Report any failure as `io`, which is fatal: directory entries that the log relies on may be lost.
        fs.close(fd, () => done(failed === null ? ok(undefined) : this.fail('io', '', failed.message)));
      });
    });
  }

  rename(from: string, to: string, completion: Completion<void>): void {
    const done = this.tracked(completion);
    if (this.refuseChange(from, done)) return;
    fs.rename(this.path(from), this.path(to), (cause) => {
      if (cause !== null) return done(err(this.error(from, cause)));
      // Handles are cached by name. The next call opens the file under its new one.
      this.forget(to);
      this.forget(from);
      this.readers.forget(to);
      this.readers.forget(from);
      this.resized.delete(to);
      if (this.resized.delete(from)) this.grew(to);
      done(ok(undefined));
    });
  }

  remove(file: string, completion: Completion<void>): void {
    const done = this.tracked(completion);
    if (this.refuseChange(file, done)) return;
    fs.unlink(this.path(file), (cause) => {
      if (cause !== null) return done(err(this.error(file, cause)));
      this.forget(file);
      this.readers.forget(file);
      this.resized.delete(file);
      done(ok(undefined));
    });
  }

  free(completion: Completion<number>): void {
    const done = this.tracked(completion);
    fs.statfs(this.directory, (cause, stats) => {
      if (cause !== null) return done(err(this.error('', cause)));
      // Some file systems report no size (ramfs, unlimited tmpfs, FUSE). There, only a failed write reveals a full
      // disk.
      done(ok(stats.blocks === 0 ? Number.MAX_SAFE_INTEGER : stats.bavail * stats.bsize));
    });
  }

  close(done: () => void): void {
    if (this.pending > 0) this.onIdle = done;
    else process.nextTick(() => this.closeAll(done));
  }

  private closeAll(done: () => void): void {
    this.onIdle = null;
    const fds = [...this.handles.values()].map(({ fd }) => fd).concat(this.readers.takeAll());
    this.handles.clear();
    let left = fds.length;
    if (left === 0) return done();
    for (const fd of fds) {
      fs.close(fd, () => {
        left -= 1;
        if (left === 0) done();
      });
    }
  }
}

/** Opens a directory as a `Disk`. If it does not exist, `list` fails with `missing`. */
export const createFileDisk = (options: FileDiskOptions): FileDisk => new FileDiskImpl(options);
