import { totalmem } from 'node:os';
import { err, ok, type Result } from '@kimberlite/base';
import type { Completion, Disk, DiskError } from '@kimberlite/log';

interface MemoryFile {
  /** May be longer than the file, so that appending does not copy it each time. */
  bytes: Uint8Array;
  sizeBytes: number;
}

type Outcome<T> = Result<T, DiskError>;

const problems = { missing: 'does not exist', exists: 'already exists', short: 'ends before that range' } as const;

const failure = (code: keyof typeof problems, file: string): Outcome<never> =>
  err({ code, file, message: `${file} ${problems[code]}` });

const succeeded = ok(undefined);

/** A `Disk` completes a call only after the call has returned. */
const complete = <T>(done: Completion<T>, outcome: Outcome<T>): void => void setImmediate(done, outcome);

function append(file: MemoryFile, bytes: Uint8Array): Outcome<void> {
  const sizeBytes = file.sizeBytes + bytes.length;
  if (sizeBytes > file.bytes.length) {
    const larger = new Uint8Array(Math.max(sizeBytes, 2 * file.bytes.length));
    larger.set(file.bytes);
    file.bytes = larger;
  }
  file.bytes.set(bytes, file.sizeBytes);
  file.sizeBytes = sizeBytes;
  return succeeded;
}

/** Files in this process's memory. `clear` releases them. */
export function createMemoryDisk(): Disk & { readonly clear: () => void } {
  const files = new Map<string, MemoryFile>();
  const withFile = <T>(name: string, done: Completion<T>, use: (file: MemoryFile) => Outcome<T>): void => {
    const file = files.get(name);
    complete(done, file === undefined ? failure('missing', name) : use(file));
  };
  const write: Disk['write'] = (name, offset, bytes, done) =>
    withFile(name, done, (file) =>
      offset + bytes.length > file.sizeBytes ? failure('short', name) : ok(file.bytes.set(bytes, offset)),
    );
  return {
    list: (done) => complete(done, ok([...files.keys()])),
    create: (name, sizeBytes, done) => {
      if (files.has(name)) return complete(done, failure('exists', name));
      files.set(name, { bytes: new Uint8Array(sizeBytes), sizeBytes });
      complete(done, succeeded);
    },
    size: (name, done) => withFile(name, done, (file) => ok(file.sizeBytes)),
    read: (name, offset, lengthBytes, done) =>
      withFile(name, done, ({ bytes, sizeBytes }) =>
        offset + lengthBytes > sizeBytes ? failure('short', name) : ok(bytes.slice(offset, offset + lengthBytes)),
      ),
    readNow: (name, offset, into) => {
      const file = files.get(name);
      if (file === undefined) return failure('missing', name);
      if (offset + into.length > file.sizeBytes) return failure('short', name);
      into.set(file.bytes.subarray(offset, offset + into.length));
      return succeeded;
    },
    write,
    writeDurable: write,
    append: (name, bytes, done) => withFile(name, done, (file) => append(file, bytes)),
    sync: (name, done) => withFile(name, done, () => succeeded),
    syncDirectory: (done) => complete(done, succeeded),
    rename: (from, to, done) =>
      withFile(from, done, (file) => {
        files.delete(from);
        files.set(to, file);
        return succeeded;
      }),
    remove: (name, done) => complete(done, files.delete(name) ? succeeded : failure('missing', name)),
    // Report the total memory. The system's figure for free memory leaves out caches, and would refuse writes that fit.
    free: (done) => complete(done, ok(totalmem())),
    clear: () => files.clear(),
  };
}
