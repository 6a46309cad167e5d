import type { Disk, DiskError } from './disk.ts';
import { fileSizeBytes } from './format/file-header.ts';
import { blockBytes, type FileKind, fileName, type Geometry, type LogIdentity, sequencesOf } from './format/layout.ts';
import { decodeFrame } from './format/record.ts';
import { attempt, call, type Job, Jobs, removeFile } from './packs/jobs.ts';

/** The caller's request to keep trimmed ops readable. The log reads it again for each decision. */
export interface LogHold {
  /** The ops after this one are wanted. Null if none is. */
  readonly afterOp: number | null;
  /** Beyond this size, the oldest held files are deleted. */
  readonly bytesMax: number;
  /**
   * The op of the last erasure, which deleted all held files. The log sets it, and the caller persists it. Every boot
   * repeats the latest erasure, and without this value would also delete the files that have been held since.
   */
  erasedOp: number;
}

export interface TrimmedFilesOptions {
  readonly disk: Disk;
  readonly geometry: Geometry;
  readonly identity: LogIdentity;
  readonly hold?: LogHold | undefined;
  readonly isLowOnSpace: () => boolean;
  readonly onFreed: () => void;
  readonly onFailure: (error: DiskError) => void;
}

interface HeldFile {
  readonly sequence: number;
  /** An upper bound on the ops that this file is needed for. */
  lastOp: number;
}

const kinds = ['segment', 'headers'] as const;

/**
 * Delays the deletion of trimmed files. The superblock has recorded their trim, so recovery, the scrub and peers ignore
 * them: they cost no memory and no time at a boot, and damage in them cannot stop the replica.
 */
export class TrimmedFiles {
  readonly jobs: Jobs;
  private readonly options: TrimmedFilesOptions;
  /** Oldest first. */
  private readonly files: Record<FileKind, HeldFile[]> = { segment: [], headers: [] };
  private isReleasing = false;
  private readonly onReleased: (() => void)[] = [];

  constructor(options: TrimmedFilesOptions) {
    this.options = options;
    this.jobs = new Jobs(options.onFailure);
  }

  get sizeBytes(): number {
    return kinds.reduce((sum, kind) => sum + this.files[kind].length * fileSizeBytes(this.options.geometry, kind), 0);
  }

  /** Takes over the files that a trim to `lowestOp` has freed. Returns false, and takes none, if there is no hold. */
  take(names: readonly string[], lowestOp: number): boolean {
    const { hold, geometry } = this.options;
    if (hold === undefined || hold.afterOp === null) return false;
    for (const sequence of sequencesOf(names, 'segment')) this.files.segment.push({ sequence, lastOp: lowestOp - 1 });
    for (const sequence of sequencesOf(names, 'headers'))
      this.files.headers.push({ sequence, lastOp: sequence * geometry.headerSlots });
    this.release();
    return true;
  }

  /** Starts to delete the files that are no longer wanted or no longer fit. */
  release(): void {
    if (this.isReleasing || !this.hasExcess()) return;
    this.isReleasing = true;
    this.jobs.run(this.removeExcess(), () => {
      this.isReleasing = false;
      for (const done of this.onReleased.splice(0)) done();
    });
  }

  /** Deletes every file that is held now. `done` runs when that is durable, which may be at once. */
  releaseAll(done: () => void = () => {}): void {
    for (const kind of kinds) for (const file of this.files[kind]) file.lastOp = -1;
    this.release();
    if (this.isReleasing) this.onReleased.push(done);
    else done();
  }

  private unwanted(): FileKind | undefined {
    const afterOp = this.options.hold?.afterOp ?? Number.MAX_SAFE_INTEGER;
    return kinds.find((kind) => (this.files[kind][0]?.lastOp ?? Infinity) <= afterOp);
  }

  private hasExcess(): boolean {
    const { hold, isLowOnSpace } = this.options;
    return this.unwanted() !== undefined || this.sizeBytes > (isLowOnSpace() ? 0 : (hold?.bytesMax ?? 0));
  }

  private *removeExcess(): Job {
    const { disk, onFreed } = this.options;
    while (this.hasExcess()) {
      const kind = this.unwanted() ?? (yield* this.oldest());
      const file = this.files[kind].shift();
      if (file !== undefined) yield* removeFile(disk, fileName(kind, file.sequence));
      yield* call((done) => disk.syncDirectory(done));
      onFreed();
    }
  }

  /**
   * Which kind of file to delete next. A headers file locates the prepares of many log files, so it goes only after all
   * of them.
   */
  private *oldest(): Job<FileKind> {
    const { disk, identity } = this.options;
    const [[logFile], [headers]] = [this.files.segment, this.files.headers];
    if (logFile === undefined) return 'headers';
    if (headers === undefined) return 'segment';
    const place = { segment: logFile.sequence, offset: blockBytes };
    const read = yield* attempt<Uint8Array>((done) =>
      disk.read(fileName('segment', place.segment), place.offset, blockBytes, done),
    );
    const first = read.ok ? decodeFrame(read.value, place, identity) : null;
    return first !== null && headers.lastOp < first.op ? 'headers' : 'segment';
  }
}
