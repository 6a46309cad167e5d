import { assert, err, ok } from '@kimberlite/base';
import type { Disk, DiskError } from '@kimberlite/log';
import type { SimDisk } from '../environment/disk.ts';

const missing = (file: string): DiskError => ({ code: 'missing', file, message: `${file} does not exist` });
const refuse = (): never => assert(false, 'an inspected disk is read-only') as never;

/** A read-only, synchronous view of a simulated disk for the log's inspection code. It does not affect the run. */
export const peekDisk = (storage: SimDisk): Disk => ({
  list: (done) => done(ok(storage.fileNames())),
  size: (file, done) => {
    const sizeBytes = storage.sizeOf(file);
    done(sizeBytes === 0 ? err(missing(file)) : ok(sizeBytes));
  },
  read: (file, offset, lengthBytes, done) => {
    const bytes = storage.bytesAt(file, offset, lengthBytes);
    if (bytes === undefined) return done(err(missing(file)));
    if (storage.isUnreadable(file, offset, lengthBytes)) {
      return done(err({ code: 'io', file, message: `${file} cannot be read at ${offset}` }));
    }
    done(ok(bytes));
  },
  readNow: (file, offset, into) => {
    const bytes = storage.bytesAt(file, offset, into.length);
    if (bytes === undefined || storage.isUnreadable(file, offset, into.length)) return err(missing(file));
    into.set(bytes);
    return ok(undefined);
  },
  create: refuse,
  write: refuse,
  append: refuse,
  writeDurable: refuse,
  sync: refuse,
  syncDirectory: refuse,
  rename: refuse,
  remove: refuse,
  free: refuse,
});
