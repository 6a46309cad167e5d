import { assert, type Checksum, type Segment, segmentBytesMax, type SegmentSteps } from '@kimberlite/base';
import type { DiskError } from '../disk.ts';
import { packBytesMax } from '../format/pack-file.ts';
import type { CompactionOptions } from './compaction.ts';
import { type Goal, isSmall } from './compaction-plan.ts';
import { type Job, Jobs, pause, waitFor } from './jobs.ts';
import { isIntact } from './pack.ts';
import type { PackFiles } from './pack-files.ts';
import { PackWriter, type PackWriterOptions } from './pack-writer.ts';
import { type Reclaimed, Reclaimer } from './reclaimer.ts';
import type { SegmentStore } from './segment-store.ts';
import { segmentReader } from './walk.ts';

/**
 * New packs get larger once the store would need more than this many, so that all their file descriptors can stay open
 * for as long as possible.
 */
const packsWanted = 128;
/**
 * Bytes of segments encoded without yielding to the event loop: the minimum on an idle replica, and more while the log
 * is being appended to.
 */
const sliceBytesMin = 524_288;
const sliceBytesMax = 4_194_304;
/**
 * Bytes of segments written per byte appended to the log. A checkpoint must outrun the log, because changes stay in
 * memory until it has stored them.
 */
const bytesPerLoggedByte = 8;
/**
 * Work between two yields to the event loop is measured in bytes. A millisecond of encoding without output counts as
 * `emptyStepBytes`, and a segment counts as at least `stepBytesMin`.
 */
const emptyStepBytes = 262_144;
const stepBytesMin = 2048;
/** Small packs that `store` may leave before they are merged. */
const receivedPacksMax = 256;

export interface PacksOptions
  extends Omit<PackWriterOptions, 'packBytes'>,
    Pick<CompactionOptions, 'roots' | 'onRemoved'> {
  readonly packBytesMin: number;
  /** Reports work for the reclaimer. The owner decides whether to start it. */
  readonly onNeed?: (goal: Goal) => void;
  /** Reports the roots that are no longer held. */
  readonly onReleased?: (roots: readonly Checksum[]) => void;
  readonly onFailure: (error: DiskError) => void;
}

interface Batch {
  readonly segments: readonly Segment[];
  readonly done: (stored: boolean) => void;
}

/** Stores segments in the packs of a directory that this process owns. */
export class Packs {
  readonly files: PackFiles;
  readonly jobs: Jobs;
  readonly reclaimer: Reclaimer;
  readonly segments: SegmentStore;
  held: readonly Checksum[] = [];
  /** Bytes of all copies that `write` and `store` have added. */
  addedBytes = 0;
  private copies = 1;
  private readonly options: PacksOptions;
  private readonly writer: PackWriter;
  private readonly receiver: PackWriter;
  /** The queued batches. Those that are being stored come first. */
  private readonly batches: Batch[] = [];
  private isWriting = false;
  private dueBytes = 0;

  constructor(options: PacksOptions) {
    this.options = options;
    this.files = options.files;
    this.jobs = new Jobs(options.onFailure);
    const shared = { packBytes: () => this.packBytes(), copies: () => this.copies, ...options };
    this.writer = new PackWriter(shared);
    this.receiver = new PackWriter(shared);
    this.reclaimer = new Reclaimer({ writer: new PackWriter(shared), ...shared }, this.jobs);
    this.segments = {
      store: (segments, done) => {
        if (this.batches.push({ segments, done }) === 1) this.storeBatches();
      },
      hold: (roots, fetching) => {
        this.files.fetching = fetching;
        const released = this.held.filter((root) => !roots.includes(root));
        this.held = [...roots];
        options.onReleased?.(released);
      },
      setCopies: (copies) => {
        const isMore = copies > this.copies;
        this.copies = copies;
        if (isMore && (this.files.packs.size > 0 || this.addedBytes > 0)) options.onNeed?.('repair');
      },
      tableBytes: () => this.files.tableBytes,
      ...segmentReader(this.files, this.jobs),
    };
  }

  packBytes(): number {
    return Math.min(packBytesMax, Math.max(this.options.packBytesMin, Math.ceil(this.files.sizeBytes / packsWanted)));
  }

  usedBytes(): number {
    return this.files.sizeBytes + this.files.unfinishedBytes;
  }

  /** Counts an append to the log, which speeds up the write in progress. */
  noteLogged(bytes: number): void {
    this.dueBytes += bytes * bytesPerLoggedByte;
  }

  /**
   * Stores the segments that `steps` yields (see `PackStore.write`). The caller must protect them from reclaiming
   * (`Reclaimer.protect`) until a kept root refers to them.
   */
  *write<T>(steps: SegmentSteps<T>): Job<{ readonly value: T } | null> {
    assert(!this.isWriting, 'one state is written at a time');
    this.isWriting = true;
    this.dueBytes = 0;
    const written = yield* this.writer.write(this.drain(steps), () => this.options.onNeed?.('tight'));
    this.isWriting = false;
    return written;
  }

  *reclaim(goal: Goal): Job<Reclaimed> {
    return yield* waitFor<Reclaimed>((done) => this.reclaimer.request(goal, done));
  }

  close(done: () => void): void {
    this.jobs.close(done);
    this.reclaimer.abandon();
  }

  private *drain<T>(steps: SegmentSteps<T>): Job<T> {
    for (;;) {
      yield* this.writer.flush();
      let sliceBytes = Math.min(sliceBytesMax, Math.max(sliceBytesMin, this.dueBytes));
      this.dueBytes = Math.max(0, this.dueBytes - sliceBytes);
      while (sliceBytes > 0) {
        const step = steps.next();
        if (step.done === true) return step.value;
        sliceBytes -= step.value === null ? emptyStepBytes : Math.max(stepBytesMin, step.value.bytes.length);
        if (step.value !== null) yield* this.add(this.writer, step.value);
      }
    }
  }

  private add(writer: PackWriter, segment: Segment): Job {
    const places = this.files.find(segment.name);
    this.reclaimer.keep(places);
    const copies = Math.max(0, this.copies - places.filter(isIntact).length);
    this.addedBytes += copies * segment.bytes.length;
    this.reclaimer.noteAdded(copies * segment.bytes.length);
    return writer.add(segment, copies);
  }

  private storeBatches(): void {
    const verdicts: boolean[] = [];
    const job = this.receiver.write(this.addBatches(verdicts), () => this.options.onNeed?.('tight'));
    this.jobs.run(job, (written) => {
      const ended = this.batches.splice(0, verdicts.length);
      if (this.batches.length > 0) this.storeBatches();
      for (const [i, { done }] of ended.entries()) done(written !== null && verdicts[i] === true);
      if (written !== null) this.afterStore();
    });
  }

  /** Takes batches until a pack is full, and notes for each whether its segments match their names. */
  private *addBatches(verdicts: boolean[]): Job {
    let [sliceBytes, takenBytes] = [0, 0];
    yield* pause(this.files.disk);
    for (const { segments } of this.batches) {
      if (takenBytes >= this.packBytes()) return;
      const number = verdicts.push(true) - 1;
      for (const segment of segments) {
        const { name, bytes } = segment;
        if (bytes.length <= segmentBytesMax && this.files.hasher(bytes) === name)
          yield* this.add(this.receiver, segment);
        else verdicts[number] = false;
        takenBytes += bytes.length;
        sliceBytes += Math.max(stepBytesMin, bytes.length);
        if (sliceBytes < sliceBytesMax) continue;
        sliceBytes = 0;
        yield* this.receiver.flush();
      }
    }
  }

  private afterStore(): void {
    const packs = [...this.files.packs.values()];
    const packBytes = this.packBytes();
    if (packs.filter((pack) => isSmall(pack, packBytes)).length > receivedPacksMax) this.options.onNeed?.('merge');
    if (packs.some(({ isDamaged }) => isDamaged)) this.options.onNeed?.('repair');
  }
}
