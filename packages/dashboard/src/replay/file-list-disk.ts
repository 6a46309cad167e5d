import { err, ok, type Result } from '@kimberlite/base';
import type { Completion, Disk, DiskError } from '@kimberlite/log';

/**
 * Whether the file is in a subdirectory. A browser lists such files too, but they are ignored, because the files of
 * different nodes have the same names.
 */
const isBelow = (file: File): boolean => file.webkitRelativePath.split('/').length > 2;

/** A read-only disk over the files of a directory that the user chose in a browser. */
export function fileListDisk(files: Iterable<File>): Disk {
  const named = new Map([...files].flatMap((file) => (isBelow(file) ? [] : [[file.name, file]])));
  const missing = (file: string): Result<never, DiskError> =>
    err({ code: 'missing', file, message: `${file} is not among the chosen files` });
  const refuse = (file: string, done: Completion<never>): void =>
    done(err({ code: 'read-only', file, message: 'the chosen files are read-only' }));
  return {
    list: (done) => done(ok([...named.keys()].sort())),
    size: (file, done) => {
      const found = named.get(file);
      done(found === undefined ? missing(file) : ok(found.size));
    },
    read: (file, offset, lengthBytes, done) => {
      const found = named.get(file);
      if (found === undefined) return done(missing(file));
      if (offset + lengthBytes > found.size) return done(err({ code: 'short', file, message: `${file} is too short` }));
      found
        .slice(offset, offset + lengthBytes)
        .arrayBuffer()
        .then(
          (bytes) => done(ok(new Uint8Array(bytes))),
          (error: unknown) => done(err({ code: 'io', file, message: String(error) })),
        );
    },
    create: (file, _size, done) => refuse(file, done),
    write: (file, _offset, _bytes, done) => refuse(file, done),
    append: (file, _bytes, done) => refuse(file, done),
    writeDurable: (file, _offset, _bytes, done) => refuse(file, done),
    sync: refuse,
    syncDirectory: (done) => refuse('', done),
    rename: (from, _to, done) => refuse(from, done),
    remove: refuse,
    free: (done) => done(ok(0)),
  };
}
