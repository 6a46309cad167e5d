import { bytesEqual, checksum, type Checksum, FixedReader } from '@kimberlite/base';
import { type Membership, readMembership, viewsPerEpoch } from '@kimberlite/vsr';
import type { CrashableDisk } from '../environment/machine.ts';
import type { CheckpointView, SuperblockView } from './checker.ts';
import type { DurableStorage } from './durable-bytes.ts';

// The layout of the replica's part of a superblock copy (packages/log superblock.ts, packages/vsr durable-codec.ts). It
// is parsed here from the bytes at the disk port, so that the checkers trust only the disk.
const superblockFile = 'superblock';
const unfinishedFile = `unfinished-${superblockFile}`;
const payloadOffset = 128;
const copyCount = 4;
/** Size of the prepare header that follows the id in a suffix entry. */
const headerBytes = 92;
const suffixMax = 64;
const checkpointsMax = 2;

export const emptySuperblock: SuperblockView = {
  view: 0,
  logView: 0,
  commit: 0,
  checkpoint: 0,
  suffix: [],
  incarnation: 0,
  checkpoints: [],
  membership: null,
};

/** Decodes one superblock copy. Null if the bytes are not one. */
export function readSuperblock(copy: Uint8Array): SuperblockView | null {
  const reader = new FixedReader(copy, payloadOffset);
  const view = reader.u64();
  const logView = reader.u64();
  const commit = reader.u64();
  const checkpoint = reader.u64();
  reader.u32();
  const count = reader.u32();
  if (reader.failed || count > suffixMax) return null;
  const suffix: { op: number; id: Checksum | null }[] = [];
  for (let i = 0; i < count; i++) {
    const op = reader.u64();
    const flags = reader.u8();
    const id = checksum(reader.hex128());
    reader.raw(headerBytes);
    suffix.push({ op, id: (flags & 1) === 0 ? null : id });
  }
  // Skip the checkpoint interval and the stable checkpoint.
  reader.raw(4 + 8 + 16);
  const incarnation = reader.u32();
  // Skip the flag that says whether the replica started without its previous state.
  reader.u8();
  const checkpoints = readCheckpoints(reader);
  // The op of a quarantine, which no checker uses.
  if (reader.remaining > 0) reader.u64();
  const membership = view < viewsPerEpoch ? null : groupIn(reader);
  return reader.failed ? null : { view, logView, commit, checkpoint, suffix, incarnation, checkpoints, membership };
}

/**
 * Reads the membership with vsr's own decoder, unlike the other fields. Only that decoder knows where the membership
 * ends and the padding begins.
 */
function groupIn(reader: FixedReader): Membership | null {
  const membership = readMembership(reader);
  return membership.ok ? membership.value : null;
}

function readCheckpoints(reader: FixedReader): readonly CheckpointView[] {
  const count = Math.min(checkpointsMax, reader.u8());
  return Array.from({ length: count }, () => {
    const header = new FixedReader(reader.raw(headerBytes), 32);
    const op = header.u64();
    const contentBytes = reader.u64();
    return { op, contentBytes, checksum: checksum(reader.hex128()) };
  });
}

/** The superblock that was written later. None of its numbers ever decreases. */
const laterOf = (a: SuperblockView | null, b: SuperblockView | null): SuperblockView | null => {
  if (a === null || b === null) return a ?? b;
  const order = a.view - b.view || a.logView - b.logView || a.commit - b.commit || a.checkpoint - b.checkpoint;
  return order > 0 ? a : b;
};

export interface DiskListener {
  readonly wrote: (file: string, offset: number, bytes: Uint8Array) => void;
  readonly superblockWritten: (superblock: SuperblockView) => void;
  readonly superblockSynced: (superblock: SuperblockView) => void;
  /** The disk was replaced with an empty one. */
  readonly wiped: () => void;
  readonly removed: (file: string) => void;
  /** Called for files other than the superblock. Null if no checker needs it. */
  readonly synced: ((file: string) => void) | null;
}

export type WatchableDisk = CrashableDisk & Pick<DurableStorage, 'holds' | 'isSynced'>;

export interface WatchedDisk extends CrashableDisk {
  /** Forgets the superblocks that were written, because the disk's contents are replaced. */
  readonly forget: () => void;
}

interface Copy {
  readonly offset: number;
  /**
   * The superblock copy's bytes without their trailing zeros. The zeros are most of a copy, and would be costly to keep
   * and compare.
   */
  readonly bytes: Uint8Array;
  readonly lengthBytes: number;
  readonly superblock: SuperblockView;
}

function withoutTrailingZeros(bytes: Uint8Array): Uint8Array {
  let end = bytes.length;
  if (bytes.byteOffset % 4 === 0 && end % 4 === 0) {
    const words = new Int32Array(bytes.buffer, bytes.byteOffset, end >> 2);
    let last = words.length - 1;
    while (last >= 0 && words[last] === 0) last -= 1;
    end = (last + 1) * 4;
  }
  while (end > 0 && bytes[end - 1] === 0) end -= 1;
  return bytes.slice(0, end);
}

function paddedBytes({ bytes, lengthBytes }: Copy): Uint8Array {
  const padded = new Uint8Array(lengthBytes);
  padded.set(bytes);
  return padded;
}

/**
 * Wraps a disk to report its writes, and each superblock once all its copies are synced. A copy is synced if its write
 * completed before a sync began, or if it survived a crash intact and a later process synced it. Until then a replica
 * must not act on the superblock: if the existing copies were lost, the previous superblock would be in force again.
 */
export function watchDisk(disk: WatchableDisk, listener: DiskListener): WatchedDisk {
  /** Copies whose write has completed but is not yet synced. */
  let written: readonly Copy[] = [];
  /** By offset: what was synced there last. */
  const settled = new Map<number, Copy>();
  let synced: SuperblockView | null = null;
  /** The superblock of a directory that is being formatted. */
  let formatted: SuperblockView | null = null;
  /** The last write of each copy, by offset. */
  const copies = new Map<number, Copy>();
  /**
   * Superblock copies that were unsynced at a crash. They count as synced if they are still intact at the next
   * process's first sync.
   */
  let left: readonly Copy[] = [];
  /** The superblock that all copies hold, or null while they differ. */
  const agreed = (): SuperblockView | null => {
    const [first, ...others] = settled.values();
    if (first === undefined || settled.size < copyCount) return null;
    const payload = first.bytes.subarray(payloadOffset);
    const same = others.every(
      ({ bytes, lengthBytes }) =>
        lengthBytes === first.lengthBytes && bytesEqual(bytes.subarray(payloadOffset), payload),
    );
    return same ? first.superblock : null;
  };
  const isIntact = (copy: Copy): boolean =>
    disk.holds(superblockFile, copy.offset, paddedBytes(copy)) &&
    disk.isSynced(superblockFile, copy.offset, copy.lengthBytes);
  const syncOther: CrashableDisk['sync'] = (file, done) => {
    const { synced: onSynced } = listener;
    if (onSynced === null) return disk.sync(file, done);
    disk.sync(file, (result) => {
      if (result.ok) onSynced(file);
      done(result);
    });
  };
  const forget = (): void => {
    written = [];
    settled.clear();
    synced = null;
    copies.clear();
    left = [];
  };
  return {
    list: (done) => disk.list(done),
    create: (file, sizeBytes, done) => disk.create(file, sizeBytes, done),
    size: (file, done) => disk.size(file, done),
    read: (file, offset, lengthBytes, done) => disk.read(file, offset, lengthBytes, done),
    write: (file, offset, bytes, done) => {
      if (file !== superblockFile) {
        if (file === unfinishedFile) formatted = readSuperblock(bytes) ?? formatted;
        listener.wrote(file, offset, bytes);
        return disk.write(file, offset, bytes, done);
      }
      const superblock = readSuperblock(bytes);
      if (superblock === null) return disk.write(file, offset, bytes, done);
      const copy = { offset, bytes: withoutTrailingZeros(bytes), lengthBytes: bytes.length, superblock };
      listener.superblockWritten(superblock);
      copies.set(offset, copy);
      disk.write(file, offset, bytes, (result) => {
        if (result.ok) written = [...written, copy];
        done(result);
      });
    },
    append: (file, bytes, done) => disk.append(file, bytes, done),
    // No superblock needs tracking here. Its copies are written with plain writes and one shared sync, never with
    // `writeDurable`.
    writeDurable: (file, offset, bytes, done) => {
      listener.wrote(file, offset, bytes);
      const { synced: onSynced } = listener;
      if (onSynced === null) return disk.writeDurable(file, offset, bytes, done);
      disk.writeDurable(file, offset, bytes, (result) => {
        if (result.ok) onSynced(file);
        done(result);
      });
    },
    sync: (file, done) => {
      if (file !== superblockFile) return syncOther(file, done);
      const covered = written;
      disk.sync(file, (result) => {
        if (!result.ok) return done(result);
        for (const copy of [...left.filter(isIntact), ...covered]) settled.set(copy.offset, copy);
        left = [];
        written = written.filter((copy) => !covered.includes(copy));
        const later = laterOf(synced, agreed());
        if (later !== null && later !== synced) {
          synced = later;
          listener.superblockSynced(later);
        }
        done(result);
      });
    },
    syncDirectory: (done) => disk.syncDirectory(done),
    // Formatting ends by renaming the synced superblock into place.
    rename: (from, to, done) =>
      disk.rename(from, to, (result) => {
        if (result.ok && from === unfinishedFile && formatted !== null) {
          synced = formatted;
          listener.superblockSynced(formatted);
        }
        done(result);
      }),
    remove: (file, done) => {
      listener.removed(file);
      disk.remove(file, done);
    },
    free: (done) => disk.free(done),
    forget,
    wipe: () => {
      forget();
      listener.wiped();
      disk.wipe();
    },
    crash: () => {
      written = [];
      settled.clear();
      left = [...copies.values()];
      disk.crash();
    },
  };
}
