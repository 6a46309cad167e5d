import {
  bytesEqual,
  type Checksum,
  decodePrepare,
  decodePrepareHeader,
  type Hasher,
  hexInto,
  prepareHeaderBytes,
} from '@kimberlite/base';
import type { Checker, World } from './checker.ts';

// Reads the disks with an independent parser of the formats (packages/log layout.ts, record.ts, header-record.ts), so
// that no checker trusts the log's account of its own files.

/** A simulated disk as the checkers look at it. */
export interface DurableStorage {
  /** A read would give exactly these bytes. */
  readonly holds: (file: string, offset: number, bytes: Uint8Array) => boolean;
  /** A crash at this moment would leave exactly these bytes. */
  readonly isSynced: (file: string, offset: number, lengthBytes: number) => boolean;
  /**
   * Whether an injected fault has hit these bytes since the last boot. The replica cannot be expected to know of such
   * damage.
   */
  readonly isDamaged: (file: string, offset: number, lengthBytes: number) => boolean;
  /** A copy of one file, or undefined if it does not exist. */
  readonly contentsOf: (file: string) => Uint8Array | undefined;
  readonly bytesAt: (file: string, offset: number, lengthBytes: number) => Uint8Array | undefined;
  readonly fileNames: () => readonly string[];
  readonly sizeOf: (file: string) => number;
  /** Copies of all files. */
  readonly snapshot: () => ReadonlyMap<string, Uint8Array>;
}

const blockBytes = 4096;
const frameBytes = 64;
const recordMagic = 0x4452_4d4b;
const headerRecordBytes = 256;
const headerRecordMagic = 0x4852_4d4b;
/** Offset of the prepare's header in a header record. */
const headerAt = 64;
/** Offset of the prepare's location in a header record: log file, block and length. */
const placeAt = 16;
/** Header records in one headers file of a simulated node. */
export const simHeaderSlots = 64;

const u32 = (bytes: Uint8Array, at: number): number =>
  ((bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24)) >>> 0;
const u64 = (bytes: Uint8Array, at: number): number => u32(bytes, at) + u32(bytes, at + 4) * 0x1_0000_0000;

const alignToBlock = (sizeBytes: number): number => Math.ceil(sizeBytes / blockBytes) * blockBytes;
const numbered = (kind: string, sequence: number): string => `${kind}-${`${sequence}`.padStart(8, '0')}.wal`;
const names = new Map<string, string[]>();

function fileOf(kind: 'segment' | 'headers', sequence: number): string {
  let known = names.get(kind);
  if (known === undefined) {
    known = [];
    names.set(kind, known);
  }
  return (known[sequence] ??= numbered(kind, sequence));
}

/** A record of a log file, as it is written. */
export interface LogFileRecord {
  readonly op: number;
  readonly id: Uint8Array;
  readonly segment: string;
  readonly offset: number;
  /** Header and body. */
  readonly prepare: Uint8Array;
}

/**
 * Calls `visit` for each record in a write to a log file whose frame names the location it is written to. The records
 * hold copies, because the log reuses `bytes` once the write has completed.
 */
export function eachRecord(
  file: string,
  offset: number,
  bytes: Uint8Array,
  visit: (record: LogFileRecord) => void,
): void {
  if (!file.startsWith('segment-')) return;
  for (let at = 0; at + frameBytes <= bytes.length;) {
    if (u32(bytes, at + 4) !== recordMagic) return;
    const lengthBytes = u32(bytes, at + 24);
    const here = fileOf('segment', u32(bytes, at + 16)) === file && u32(bytes, at + 20) * blockBytes === offset + at;
    const end = at + frameBytes + lengthBytes;
    // Skip a frame without its prepare. After an erasure, the first frame of a log file is first written on its own.
    const isFrameOnly = offset === blockBytes && bytes.subarray(frameBytes).every((byte) => byte === 0);
    if (here && !isFrameOnly) {
      visit({
        op: u64(bytes, at + 32),
        segment: file,
        offset: offset + at,
        id: bytes.slice(at + 40, at + 56),
        prepare: bytes.slice(at + frameBytes, end),
      });
    }
    at += alignToBlock(frameBytes + lengthBytes);
  }
}

/** The location of a prepare according to its header record. */
export interface HeaderClaim {
  readonly op: number;
  readonly segment: string;
  readonly offset: number;
  readonly lengthBytes: number;
}

const claimAt = (bytes: Uint8Array, at: number): HeaderClaim => ({
  op: u64(bytes, at + 32),
  segment: fileOf('segment', u32(bytes, at + placeAt)),
  offset: u32(bytes, at + placeAt + 4) * blockBytes,
  lengthBytes: u32(bytes, at + placeAt + 8),
});

/** Calls `visit` for each header record that a write to a headers file changes. */
export function eachHeaderRecord(
  disk: Pick<DurableStorage, 'holds'>,
  file: string,
  offset: number,
  bytes: Uint8Array,
  visit: (claim: HeaderClaim) => void,
): void {
  if (!file.startsWith('headers-') || offset < blockBytes) return;
  for (let at = 0; at + headerRecordBytes <= bytes.length; at += headerRecordBytes) {
    if (u32(bytes, at + 4) !== headerRecordMagic) continue;
    if (!disk.holds(file, offset + at, bytes.subarray(at, at + headerRecordBytes))) visit(claimAt(bytes, at));
  }
}

const isRecordSynced = (storage: DurableStorage, claim: HeaderClaim): boolean =>
  storage.isSynced(claim.segment, claim.offset, frameBytes + claim.lengthBytes);

/** The prepare that a header record names is synced, or was and has been damaged since. */
export const isClaimSynced = (storage: DurableStorage, claim: HeaderClaim): boolean =>
  isRecordSynced(storage, claim) || storage.isDamaged(claim.segment, claim.offset, frameBytes + claim.lengthBytes);

const headerFileOf = (op: number): string => fileOf('headers', Math.floor((op - 1) / simHeaderSlots) + 1);
const headerOffsetOf = (op: number): number => blockBytes + ((op - 1) % simHeaderSlots) * headerRecordBytes;

/** Whether the write of this header record has finished: the record is synced, or an injected fault has hit it. */
export function isHeaderWritten(storage: DurableStorage, { op, segment, offset, lengthBytes }: HeaderClaim): boolean {
  const file = headerFileOf(op);
  const at = headerOffsetOf(op);
  if (storage.isDamaged(file, at, headerRecordBytes)) return true;
  const place = new Uint8Array(12);
  const words = new DataView(place.buffer);
  words.setUint32(0, Number.parseInt(segment.slice('segment-'.length), 10), true);
  words.setUint32(4, offset / blockBytes, true);
  words.setUint32(8, lengthBytes, true);
  return storage.holds(file, at + placeAt, place) && storage.isSynced(file, at, headerRecordBytes);
}

/**
 * The status of a prepare on a disk. A replica may acknowledge it only if it is `synced` (intact and durable) or
 * `damaged` (hit by an injected fault since the boot, which the replica cannot know).
 */
export type StorageStatus = 'synced' | 'damaged' | 'not written' | 'another prepare there' | 'not synced';

/** Where a replica wrote a prepare. */
interface Place {
  readonly id: Uint8Array;
  readonly segment: string;
  readonly offset: number;
}

function statusAt(storage: DurableStorage, { segment, offset }: Place, prepare: Uint8Array): StorageStatus {
  const lengthBytes = frameBytes + prepare.length;
  if (storage.isDamaged(segment, offset, lengthBytes)) return 'damaged';
  if (!storage.holds(segment, offset + frameBytes, prepare)) return 'another prepare there';
  return storage.isSynced(segment, offset, lengthBytes) ? 'synced' : 'not synced';
}

/** Whether the op's header record names this prepare and is synced, or was hit by an injected fault. */
function isRecorded(storage: DurableStorage, op: number, prepare: Uint8Array): boolean {
  const file = headerFileOf(op);
  const at = headerOffsetOf(op);
  if (storage.isDamaged(file, at, headerRecordBytes)) return true;
  if (!storage.holds(file, at + headerAt, prepare.subarray(0, prepareHeaderBytes))) return false;
  return storage.isSynced(file, at, headerRecordBytes);
}

/** The prepares on the disks of a cluster. */
export class Disks {
  readonly checker: Checker;
  private readonly storageOf: World['storage'];
  /** By replica and op: where its prepares were written. */
  private readonly places: Map<number, Place[]>[] = [];
  /** By replica: prepares found to be synced. Until the next boot, only an injected fault can change that. */
  private readonly synced: Set<Uint8Array>[] = [];

  constructor(storageOf: World['storage']) {
    this.storageOf = storageOf;
    this.checker = {
      name: 'persistence',
      booted: (replica) => void this.synced[replica]?.clear(),
      wiped: (replica) => {
        this.synced[replica]?.clear();
        this.places[replica]?.clear();
      },
      recorded: (replica, record) => this.onRecord(replica, record),
    };
  }

  /** The status of a prepare on a replica's disk. */
  lookUp(replica: number, op: number, prepare: Uint8Array): StorageStatus {
    const known = (this.synced[replica] ??= new Set());
    if (known.has(prepare)) return 'synced';
    const places = this.places[replica]?.get(op) ?? [];
    let best: StorageStatus = 'not written';
    for (let i = places.length - 1; i >= 0; i--) {
      const place = places[i];
      if (place === undefined || !bytesEqual(prepare.subarray(0, place.id.length), place.id)) continue;
      best = statusAt(this.storageOf(replica), place, prepare);
      if (best === 'synced' || best === 'damaged') break;
    }
    if (best === 'synced') known.add(prepare);
    return best;
  }

  /** Whether the prepare's header record, which may be written after the ack, is durable. */
  isRecorded(replica: number, op: number, prepare: Uint8Array): boolean {
    return isRecorded(this.storageOf(replica), op, prepare);
  }

  /**
   * The highest op in this log file that was not rewritten to a later file by a repair or a later view. 0 if there is
   * none, or if the file is not part of the log.
   */
  highestIn(replica: number, file: string): number {
    const [, sequence] = /^headers-(\d+)\.wal$/.exec(file) ?? [];
    if (sequence !== undefined) return Number.parseInt(sequence, 10) * simHeaderSlots;
    const storage = this.storageOf(replica);
    // A copy in another file counts even if an injected fault has damaged it, because the replica cannot know that.
    const isThere = ({ segment, offset, id }: Place): boolean =>
      storage.holds(segment, offset + frameBytes, id) ||
      (segment !== file && storage.isDamaged(segment, offset + frameBytes, id.length));
    const wasThere = ({ segment }: Place): boolean => segment === file;
    let highest = 0;
    for (const [op, places] of this.places[replica] ?? []) {
      if (op <= highest || !places.some(wasThere)) continue;
      if (places.findLast(isThere)?.segment === file) highest = op;
    }
    return highest;
  }

  private onRecord(replica: number, record: LogFileRecord): void {
    const ops = (this.places[replica] ??= new Map());
    const places = ops.get(record.op);
    if (places === undefined) ops.set(record.op, [record]);
    else places.push(record);
  }
}

/** Where `wanted` starts in `bytes` at or after `from`, or -1. */
export function indexOfBytes(bytes: Uint8Array, wanted: Uint8Array, from: number): number {
  const [first = 0] = wanted;
  for (let at = bytes.indexOf(first, from); at >= 0; at = bytes.indexOf(first, at + 1)) {
    if (bytesEqual(bytes.subarray(at, at + wanted.length), wanted)) return at;
  }
  return -1;
}

/** True if any disk has an intact copy of the prepare at any location, so that it can be repaired. */
export function isOnSomeDisk(
  disks: readonly Pick<DurableStorage, 'snapshot'>[],
  id: Checksum,
  hasher: Hasher,
): boolean {
  const wanted = new Uint8Array(id.length / 2);
  hexInto(id, wanted, 0);
  for (const disk of disks) {
    for (const bytes of disk.snapshot().values()) {
      for (let at = indexOfBytes(bytes, wanted, 0); at >= 0; at = indexOfBytes(bytes, wanted, at + 1)) {
        const header = decodePrepareHeader(bytes.subarray(at, at + prepareHeaderBytes), hasher);
        if (!header.ok) continue;
        const end = at + prepareHeaderBytes + header.value.bodyLengthBytes;
        if (decodePrepare(bytes.subarray(at, end), hasher).ok) return true;
      }
    }
  }
  return false;
}
