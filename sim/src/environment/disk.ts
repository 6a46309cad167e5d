import { assert, err, ok, type RandomState, type Result, randomChance, randomInt, randomPick } from '@kimberlite/base';
import type { Completion, Disk, DiskError } from '@kimberlite/log';
import { SimDiskFile, simSectorBytes } from './disk-file.ts';
import { copyOf } from './slab.ts';

/** Fault probabilities and latencies. They may be changed while the disk runs. */
export interface DiskFaults {
  /** The latency of every call except syncs. */
  latencyUs: readonly [low: number, high: number];
  syncLatencyUs: readonly [low: number, high: number];
  /** How long `readNow` blocks the process of a simulated machine. */
  blockingReadUs: number;
  /** Probabilities per call. */
  readErrorChance: number;
  writeErrorChance: number;
  syncErrorChance: number;
  /** The write lands intact at another sector of the same file, and reports success. */
  misdirectedWriteChance: number;
  /** The write reports success but changes nothing. */
  lostWriteChance: number;
  /** A read finds one bit of its range silently and permanently flipped. */
  rotChance: number;
  /** The limit on the total size of all files. Exceeding it fails with `no-space`. */
  capacityBytes: number;
  /** Makes the limit act like a quota: `free` reports unlimited space. */
  capacityUntold: boolean;
}

/** What really happens to a write that reports success. */
export type WriteFate = 'kept' | 'lost' | { readonly landsAt: number };

/** Observes the calls of one disk as they arrive, and decides the fate of each write. */
export interface DiskWatcher {
  readonly write: (file: string) => WriteFate;
  readonly sync: (file: string) => void;
  readonly remove?: (file: string) => void;
  /** `changes` is the number of directory changes that are not durable yet. */
  readonly syncDirectory: (changes: number) => void;
  /** Whether a read that was randomly chosen to fail may do so. */
  readonly mayFailToRead: (file: string, offset: number, lengthBytes: number) => boolean;
  /** Called with the result of each `free` call. */
  readonly told: (freeBytes: number) => void;
  /** Called when a call fails. */
  readonly failed: (call: string, code: DiskError['code']) => void;
}

export const noFaults: DiskFaults = {
  latencyUs: [20, 120],
  syncLatencyUs: [200, 900],
  blockingReadUs: 0,
  readErrorChance: 0,
  writeErrorChance: 0,
  syncErrorChance: 0,
  misdirectedWriteChance: 0,
  lostWriteChance: 0,
  rotChance: 0,
  capacityBytes: Number.MAX_SAFE_INTEGER,
  capacityUntold: false,
};

export interface SimDiskOptions {
  /** Runs `fn` after a delay in virtual time, never synchronously. */
  readonly schedule: (delayUs: number, fn: () => void) => void;
  readonly random: RandomState;
  readonly faults?: Partial<DiskFaults>;
  /** The initial files, all durable. */
  readonly contents?: ReadonlyMap<string, Uint8Array>;
}

type DirectoryChange =
  | { readonly type: 'create'; readonly name: string; readonly file: SimDiskFile }
  | { readonly type: 'rename'; readonly from: string; readonly to: string }
  | { readonly type: 'remove'; readonly name: string };

interface PendingWrite {
  readonly file: SimDiskFile;
  /** Null for an append. */
  readonly offset: number | null;
  readonly bytes: Uint8Array;
}

type Outcome<T> = Result<T, DiskError['code']>;

/** Whether an error comes from a failed call of a simulated disk. */
export const isSimulatedDiskError = (error: Error): boolean => error.message.includes('(simulated)');

/**
 * An in-memory directory with the worst behaviour that a real disk may have. Until a sync completes, a crash keeps any
 * subset of the written sectors and any prefix of the directory changes. Every choice comes from `random`.
 */
export class SimDisk implements Disk {
  readonly faults: DiskFaults;
  /** The number of completed calls of each kind. Tests use it to crash at every sync. */
  readonly completed: Record<string, number> = {};
  private readonly options: SimDiskOptions;
  private names = new Map<string, SimDiskFile>();
  private durableNames: Map<string, SimDiskFile>;
  private changes: DirectoryChange[] = [];
  private changesSynced = 0;
  private pendingWrites = new Set<PendingWrite>();
  private boot = 0;
  /** Whether a read of intact data has ever failed. */
  hasFailedReads = false;
  watcher: DiskWatcher | null = null;
  /** How much unsynced data survives the next crash. Use `everything` when only the process exits. */
  nextCrashKeeps: 'some' | 'nothing' | 'everything' = 'some';

  constructor(options: SimDiskOptions) {
    this.options = options;
    this.faults = { ...noFaults, ...options.faults };
    for (const [name, bytes] of options.contents ?? []) this.names.set(name, SimDiskFile.of(bytes));
    this.durableNames = new Map(this.names);
  }

  private get random(): RandomState {
    return this.options.random;
  }

  private chance(probability: number): boolean {
    // A disabled fault draws nothing, so it does not shift the random stream.
    return probability > 0 && randomChance(this.random, probability);
  }

  /** Runs `act` after the disk's latency and completes with its result. A crash in between drops the call. */
  private later<T>(kind: string, file: string, done: Completion<T>, act: () => Outcome<T>): void {
    const { boot } = this;
    const [low, high] = kind === 'sync' || kind === 'syncDirectory' ? this.faults.syncLatencyUs : this.faults.latencyUs;
    this.options.schedule(randomInt(this.random, low, high), () => {
      if (this.boot === boot) done(this.complete(kind, file, act()));
    });
  }

  private complete<T>(kind: string, file: string, outcome: Outcome<T>): Result<T, DiskError> {
    this.completed[kind] = (this.completed[kind] ?? 0) + 1;
    if (outcome.ok) return outcome;
    this.watcher?.failed(kind, outcome.error);
    return err({ code: outcome.error, file, message: `${kind} ${file}: ${outcome.error} (simulated)` });
  }

  list(done: Completion<readonly string[]>): void {
    this.later('list', '', done, () => ok([...this.names.keys()].sort()));
  }

  create(file: string, sizeBytes: number, done: Completion<void>): void {
    this.later('create', file, done, () => {
      if (this.names.has(file)) return err('exists');
      if (this.usedBytes() + sizeBytes > this.faults.capacityBytes) return err('no-space');
      const created = new SimDiskFile(sizeBytes, false);
      this.names.set(file, created);
      this.changes.push({ type: 'create', name: file, file: created });
      return ok(undefined);
    });
  }

  size(file: string, done: Completion<number>): void {
    this.later('size', file, done, () => {
      const found = this.names.get(file);
      return found === undefined ? err('missing') : ok(found.length);
    });
  }

  read(file: string, offset: number, lengthBytes: number, done: Completion<Uint8Array>): void {
    this.later('read', file, done, () => this.readRange(file, offset, lengthBytes));
  }

  readNow(file: string, offset: number, into: Uint8Array): Result<void, DiskError> {
    const read = this.complete('readNow', file, this.readRange(file, offset, into.length));
    if (!read.ok) return read;
    into.set(read.value);
    return ok(undefined);
  }

  private readRange(file: string, offset: number, lengthBytes: number): Outcome<Uint8Array> {
    const found = this.names.get(file);
    if (found === undefined) return err('missing');
    if (offset < 0 || offset + lengthBytes > found.length) return err('short');
    const mayFail = this.watcher?.mayFailToRead ?? (() => true);
    if (this.chance(this.faults.readErrorChance) && mayFail(file, offset, lengthBytes)) {
      this.hasFailedReads = true;
      return err('io');
    }
    if (this.isUnreadable(file, offset, lengthBytes)) return err('io');
    if (lengthBytes > 0 && this.chance(this.faults.rotChance)) {
      this.flipBit(file, offset + randomInt(this.random, 0, lengthBytes - 1), randomInt(this.random, 0, 7));
    }
    return ok(found.read(offset, lengthBytes));
  }

  write(file: string, offset: number, bytes: Uint8Array, done: Completion<void>): void {
    const target = this.names.get(file);
    const pending = target === undefined ? null : { file: target, offset, bytes: copyOf(bytes) };
    if (pending !== null) this.pendingWrites.add(pending);
    const fate = this.watcher?.write(file) ?? 'kept';
    this.later('write', file, done, () => {
      if (pending === null) return err('missing');
      this.pendingWrites.delete(pending);
      if (offset < 0 || offset + bytes.length > pending.file.length) return err('short');
      if (pending.file.isUnreadableAround(offset, bytes.length)) return err('io');
      if (this.chance(this.faults.writeErrorChance)) {
        pending.file.write(offset, pending.bytes, () => randomChance(this.random, 0.5));
        return err('io');
      }
      const lost = fate === 'lost' || this.chance(this.faults.lostWriteChance);
      const at = lost ? offset : this.landing(pending, fate);
      if (lost || at !== offset) pending.file.markDamaged(offset, bytes.length);
      if (at !== offset) pending.file.markDamaged(at, bytes.length);
      if (!lost) pending.file.write(at, pending.bytes);
      return ok(undefined);
    });
  }

  /**
   * A lost or misdirected append still extends the file, because the length is stored separately from the data. An
   * append that fails with `no-space` or `io` may leave a prefix.
   */
  append(file: string, bytes: Uint8Array, done: Completion<void>): void {
    const target = this.names.get(file);
    const pending = target === undefined ? null : { file: target, offset: null, bytes: copyOf(bytes) };
    if (pending !== null) this.pendingWrites.add(pending);
    const fate = this.watcher?.write(file) ?? 'kept';
    this.later('append', file, done, () => {
      if (pending === null) return err('missing');
      this.pendingWrites.delete(pending);
      const freeBytes = Math.max(0, this.faults.capacityBytes - this.usedBytes());
      if (bytes.length > freeBytes) {
        this.appendPart(pending, freeBytes);
        return err('no-space');
      }
      if (this.chance(this.faults.writeErrorChance)) {
        this.appendPart(pending, bytes.length);
        return err('io');
      }
      const offset = pending.file.length;
      pending.file.grow(bytes.length);
      const lost = fate === 'lost' || this.chance(this.faults.lostWriteChance);
      const at = lost ? offset : this.landing({ ...pending, offset }, fate);
      if (lost || at !== offset) pending.file.markDamaged(offset, bytes.length);
      if (at !== offset) pending.file.markDamaged(at, bytes.length);
      if (!lost) pending.file.write(at, pending.bytes);
      return ok(undefined);
    });
  }

  /** Applies an interrupted append: a random part of its length, and a random subset of its sectors. */
  private appendPart({ file, bytes }: PendingWrite, lengthBytesMax: number): void {
    const lengthBytes = randomInt(this.random, 0, Math.min(lengthBytesMax, bytes.length));
    const offset = file.length;
    file.grow(lengthBytes);
    file.write(offset, bytes.slice(0, lengthBytes), () => randomChance(this.random, 0.5));
  }

  /** The offset at which a write lands, which differs from its own if it is misdirected. */
  private landing({ file, offset, bytes }: PendingWrite & { readonly offset: number }, fate: WriteFate): number {
    if (typeof fate === 'object') return fate.landsAt;
    if (!this.chance(this.faults.misdirectedWriteChance)) return offset;
    const within = offset % simSectorBytes;
    const sectors = Math.floor((file.length - bytes.length - within) / simSectorBytes);
    return sectors < 0 ? offset : within + randomInt(this.random, 0, sectors) * simSectorBytes;
  }

  /** Writes, then syncs only the written sectors. A crash in between keeps any subset of them. */
  writeDurable(file: string, offset: number, bytes: Uint8Array, done: Completion<void>): void {
    this.write(file, offset, bytes, (written) => {
      if (!written.ok) return done(written);
      const found = this.names.get(file);
      const point = found?.syncPoint() ?? 0;
      this.watcher?.sync(file);
      this.later('sync', file, done, () => {
        if (found === undefined) return err('missing');
        if (this.chance(this.faults.syncErrorChance)) {
          found.loseUnsynced(this.random);
          return err('io');
        }
        found.syncedRange(point, offset, bytes.length);
        return ok(undefined);
      });
    });
  }

  sync(file: string, done: Completion<void>): void {
    const found = this.names.get(file);
    const point = found?.syncPoint() ?? 0;
    this.watcher?.sync(file);
    this.later('sync', file, done, () => {
      if (found === undefined) return err('missing');
      if (this.chance(this.faults.syncErrorChance)) {
        // As on Linux, the dirty pages are dropped and the next sync succeeds.
        found.loseUnsynced(this.random);
        return err('io');
      }
      found.synced(point);
      return ok(undefined);
    });
  }

  syncDirectory(done: Completion<void>): void {
    const covered = this.changesSynced + this.changes.length;
    this.watcher?.syncDirectory(this.changes.length);
    this.later('syncDirectory', '', done, () => {
      if (this.chance(this.faults.syncErrorChance)) return err('io');
      // A concurrent sync may already have made some of these changes durable.
      const count = Math.max(0, covered - this.changesSynced);
      for (const change of this.changes.splice(0, count)) applyChange(this.durableNames, change);
      this.changesSynced += count;
      return ok(undefined);
    });
  }

  rename(from: string, to: string, done: Completion<void>): void {
    this.later('rename', from, done, () => {
      if (!this.names.has(from)) return err('missing');
      const change = { type: 'rename', from, to } as const;
      applyChange(this.names, change);
      this.changes.push(change);
      return ok(undefined);
    });
  }

  remove(file: string, done: Completion<void>): void {
    this.watcher?.remove?.(file);
    this.later('remove', file, done, () => {
      if (!this.names.has(file)) return err('missing');
      const change = { type: 'remove', name: file } as const;
      applyChange(this.names, change);
      this.changes.push(change);
      return ok(undefined);
    });
  }

  free(done: Completion<number>): void {
    this.later('free', '', done, () => {
      const { capacityBytes, capacityUntold } = this.faults;
      const freeBytes = capacityUntold ? Number.MAX_SAFE_INTEGER : Math.max(0, capacityBytes - this.usedBytes());
      this.watcher?.told(freeBytes);
      return ok(freeBytes);
    });
  }

  /** Simulates power loss. Pending calls never complete, and `nextCrashKeeps` decides what unsynced data survives. */
  crash(): void {
    this.kill();
    const keeps = this.nextCrashKeeps;
    this.nextCrashKeeps = 'some';
    if (keeps === 'everything') return;
    const survivors = new Map(this.durableNames);
    const kept = keeps === 'nothing' ? 0 : randomInt(this.random, 0, this.changes.length);
    for (const change of this.changes.slice(0, kept)) applyChange(survivors, change);
    this.changes = [];
    this.names = survivors;
    this.durableNames = new Map(survivors);
    for (const file of new Set(survivors.values())) file.loseUnsynced(this.random, keeps === 'nothing');
  }

  /** Simulates a killed process. The page cache keeps every completed write, and parts of the pending ones. */
  kill(): void {
    this.boot += 1;
    for (const pending of this.pendingWrites) {
      const { file, offset, bytes } = pending;
      if (offset === null) this.appendPart(pending, bytes.length);
      else if (offset >= 0 && offset + bytes.length <= file.length)
        file.write(offset, bytes, () => randomChance(this.random, 0.5));
    }
    this.pendingWrites = new Set();
  }

  /** Silently flips one stored bit. */
  flipBit(file: string, offset: number, bit: number): void {
    const found = this.existing(file);
    assert(offset < found.length, 'the bit is within the file');
    found.flipBit(offset, bit);
  }

  /** Silently replaces stored bytes. */
  replaceBytes(file: string, offset: number, bytes: Uint8Array): void {
    const before = this.bytesAt(file, offset, bytes.length);
    assert(before !== undefined, 'the bytes are within the file');
    for (const [i, byte] of bytes.entries()) {
      const changed = byte ^ (before[i] ?? 0);
      for (let bit = 0; bit < 8; bit++) if ((changed & (1 << bit)) !== 0) this.flipBit(file, offset + i, bit);
    }
  }

  /** Silently flips one random bit, and returns its location. */
  rot(): { readonly file: string; readonly offset: number; readonly bit: number } {
    const file = randomPick(this.random, [...this.names.keys()].sort());
    const offset = randomInt(this.random, 0, this.existing(file).length - 1);
    const bit = randomInt(this.random, 0, 7);
    this.flipBit(file, offset, bit);
    return { file, offset, bit };
  }

  /** Silently and durably removes a file. */
  loseFile(file: string): void {
    this.names.delete(file);
    this.durableNames.delete(file);
  }

  /** An object that stays the same for as long as the file exists. */
  identityOf(file: string): object {
    return this.existing(file);
  }

  /** Removes every file, as if the disk had been replaced. */
  wipe(): void {
    this.names.clear();
    this.durableNames.clear();
    this.changes = [];
  }

  /** Replaces all files with those of a `snapshot`, durably. */
  restore(contents: ReadonlyMap<string, Uint8Array>): void {
    this.wipe();
    for (const [name, bytes] of contents) this.names.set(name, SimDiskFile.of(bytes));
    this.durableNames = new Map(this.names);
  }

  /** Makes the sector at this offset unreadable until it is written again. */
  breakSector(file: string, offset: number): void {
    const found = this.existing(file);
    found.unreadable.add(Math.floor(offset / simSectorBytes));
    found.markDamaged(offset, 1);
  }

  usedBytes(): number {
    let used = 0;
    for (const file of this.names.values()) used += file.length;
    return used;
  }

  /** The current file names, sorted. */
  fileNames(): readonly string[] {
    return [...this.names.keys()].sort();
  }

  /** The size of a file in bytes, or 0 if it does not exist. */
  sizeOf(file: string): number {
    return this.names.get(file)?.length ?? 0;
  }

  /** What a read would return now, without latency or faults. Undefined if the range is outside the file. */
  bytesAt(file: string, offset: number, lengthBytes: number): Uint8Array | undefined {
    const found = this.names.get(file);
    if (found === undefined || offset < 0 || offset + lengthBytes > found.length) return undefined;
    return found.read(offset, lengthBytes);
  }

  /** The current contents of a file. */
  contentsOf(file: string): Uint8Array | undefined {
    return this.bytesAt(file, 0, this.sizeOf(file));
  }

  /** Whether a read would return exactly these bytes. */
  holds(file: string, offset: number, bytes: Uint8Array): boolean {
    return this.names.get(file)?.holds(offset, bytes) ?? false;
  }

  /** Resets `isDamaged`. Called at boot, because recovery can detect earlier damage. */
  forgetDamage(): void {
    for (const file of this.names.values()) file.forgetDamage();
  }

  /** Whether a crash now would leave this range and the file's name unchanged. */
  isSynced(file: string, offset: number, lengthBytes: number): boolean {
    const found = this.names.get(file);
    return found !== undefined && this.durableNames.get(file) === found && found.isSynced(offset, lengthBytes);
  }

  /** Whether any sector of the range is unreadable. */
  isUnreadable(file: string, offset: number, lengthBytes: number): boolean {
    const unreadable = this.names.get(file)?.unreadable;
    if (unreadable === undefined || unreadable.size === 0) return false;
    const last = Math.floor((offset + lengthBytes - 1) / simSectorBytes);
    for (let sector = Math.floor(offset / simSectorBytes); sector <= last; sector++) {
      if (unreadable.has(sector)) return true;
    }
    return false;
  }

  /** Whether a fault has silently damaged this range since the last boot. */
  isDamaged(file: string, offset: number, lengthBytes: number): boolean {
    return this.names.get(file)?.isDamaged(offset, lengthBytes) ?? false;
  }

  /** The current contents of every file. */
  snapshot(): Map<string, Uint8Array> {
    return new Map([...this.names].map(([name, file]) => [name, file.read(0, file.length)]));
  }

  private existing(file: string): SimDiskFile {
    const found = this.names.get(file);
    assert(found !== undefined, () => `the simulated disk has a file ${file}`);
    return found;
  }
}

function applyChange(names: Map<string, SimDiskFile>, change: DirectoryChange): void {
  switch (change.type) {
    case 'create':
      names.set(change.name, change.file);
      return;
    case 'rename': {
      const file = names.get(change.from);
      if (file === undefined) return;
      names.delete(change.from);
      names.set(change.to, file);
      return;
    }
    case 'remove':
      names.delete(change.name);
      return;
  }
}

export const createSimDisk = (options: SimDiskOptions): SimDisk => new SimDisk(options);
