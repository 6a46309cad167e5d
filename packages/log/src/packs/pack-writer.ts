import { assert, type Checksum, type Segment, segmentBytesMax, SegmentUnavailable } from '@kimberlite/base';
import { together } from '../completion.ts';
import type { MarkPort } from '../coverage.ts';
import type { Completion, DiskError } from '../disk.ts';
import { packFile, unfinishedName } from '../format/layout.ts';
import {
  encodePackIndex,
  encodePackRecord,
  packEntriesMax,
  type PackEntry,
  packFrameBytes,
} from '../format/pack-file.ts';
import { call, DiskFailure, isNoSpace, type Job, pause, removeFile } from './jobs.ts';
import { Pack } from './pack.ts';
import type { PackFiles } from './pack-files.ts';

/** The most bytes written between two syncs. Keeping it small keeps the log's own syncs fast. */
const unsyncedBytesMax = 2_097_152;

export interface PackWriterOptions extends MarkPort {
  readonly files: PackFiles;
  /** The size at which a pack is full. */
  readonly packBytes: () => number;
  /** Runs before a pack gets its name. */
  readonly beforePack?: () => Job;
}

/** An unfinished pack. */
interface Draft {
  readonly sequence: number;
  readonly file: string;
  readonly entries: PackEntry[];
  buffer: Uint8Array;
  bufferedBytes: number;
  writtenBytes: number;
}

/**
 * Writes segments into new packs, for one job at a time. A pack file gets its final name once it is synced, and lookups
 * find its segments only once that name is durable, so a stored segment is always durable.
 */
export class PackWriter {
  private readonly options: PackWriterOptions;
  /** The unfinished packs, one for each copy of a segment. The first has every segment that the second has. */
  private drafts: Draft[] = [];
  private readonly names = new Set<Checksum>();
  /** Write buffers that the next packs reuse, because freeing large buffers fragments the process's memory. */
  private buffers: Uint8Array[] = [];
  private unsyncedBytes = 0;

  constructor(options: PackWriterOptions) {
    this.options = options;
  }

  /**
   * Runs a job that adds segments, and makes them durable. Null if the disk is full or the job throws
   * `SegmentUnavailable`.
   */
  *write<T>(job: Job<T>, onFull: () => void): Job<{ readonly value: T } | null> {
    assert(this.drafts.length === 0, 'a job finishes or removes its packs before the next begins');
    try {
      const value = yield* job;
      yield* this.finish();
      return { value };
    } catch (thrown) {
      if (!isNoSpace(thrown) && !(thrown instanceof SegmentUnavailable)) throw thrown;
      const { disk } = this.options.files;
      for (const { file, sequence } of this.drafts) {
        yield* removeFile(disk, file);
        yield* removeFile(disk, packFile(sequence));
      }
      this.reset();
      if (isNoSpace(thrown)) onFull();
      return null;
    }
  }

  /** Buffers a segment for `copies` different packs. It copies the bytes before it first yields. */
  *add(segment: Segment, copies: number): Job {
    const { name, bytes } = segment;
    assert(bytes.length <= segmentBytesMax, 'a segment is within its bound');
    if (copies <= 0 || this.names.has(name)) return;
    this.names.add(name);
    let isFull = this.names.size === packEntriesMax;
    for (let copy = 0; copy < copies; copy++) {
      const draft = this.drafts[copy] ?? this.begin();
      const at = extend(draft, packFrameBytes + bytes.length);
      encodePackRecord(segment, draft.buffer, at);
      const end = draft.writtenBytes + draft.bufferedBytes;
      draft.entries.push({ name, end });
      isFull ||= end >= this.options.packBytes();
    }
    if (isFull) yield* this.finish();
  }

  /** Writes what is buffered. It always yields to the event loop. */
  *flush(): Job {
    if (this.drafts.every(({ bufferedBytes }) => bufferedBytes === 0)) return yield* pause(this.options.files.disk);
    yield* this.append();
    if (this.unsyncedBytes >= unsyncedBytesMax) yield* this.sync();
  }

  private begin(): Draft {
    const sequence = ++this.options.files.lastSequence;
    const [file, buffer] = [unfinishedName(packFile(sequence)), this.buffers.shift() ?? new Uint8Array(0)];
    const draft: Draft = { sequence, file, entries: [], buffer, bufferedBytes: 0, writtenBytes: 0 };
    this.drafts.push(draft);
    return draft;
  }

  private *append(): Job {
    const { files } = this.options;
    const filled = this.drafts.filter(({ bufferedBytes }) => bufferedBytes > 0);
    const fresh = filled.filter(({ writtenBytes }) => writtenBytes === 0);
    yield* forAll(fresh, ({ file }, done) => files.disk.create(file, 0, done));
    yield* forAll(filled, ({ file, buffer, bufferedBytes }, done) =>
      files.disk.append(file, buffer.subarray(0, bufferedBytes), done),
    );
    for (const draft of filled) {
      draft.writtenBytes += draft.bufferedBytes;
      files.unfinishedBytes += draft.bufferedBytes;
      this.unsyncedBytes += draft.bufferedBytes;
      draft.bufferedBytes = 0;
    }
  }

  private *sync(): Job {
    this.unsyncedBytes = 0;
    yield* forAll(this.drafts, ({ file }, done) => this.options.files.disk.sync(file, done));
  }

  private *finish(): Job {
    const { files, beforePack, mark } = this.options;
    if (this.drafts.length === 0) return;
    const packs = this.drafts.map((draft) => {
      assert(draft.entries.length <= packEntriesMax, 'the segment table can number every entry of a pack');
      const index = encodePackIndex(draft.entries, files.hasher);
      const at = extend(draft, index.length);
      draft.buffer.set(index, at);
      return new Pack(draft.sequence, draft.writtenBytes + draft.bufferedBytes, index);
    });
    yield* this.append();
    yield* this.sync();
    assert(this.unsyncedBytes === 0, 'a pack is synced before it gets its name');
    if (beforePack !== undefined) yield* beforePack();
    yield* forAll(this.drafts, ({ file, sequence }, done) => files.disk.rename(file, packFile(sequence), done));
    yield* call((done) => files.disk.syncDirectory(done));
    for (const pack of packs) yield* files.makeReadable(pack);
    for (const pack of packs) files.add(pack);
    mark?.('pack-written');
    this.reset();
  }

  private reset(): void {
    for (const { writtenBytes } of this.drafts) this.options.files.unfinishedBytes -= writtenBytes;
    this.buffers = [...this.drafts.map(({ buffer }) => buffer), ...this.buffers];
    this.drafts = [];
    this.names.clear();
  }
}

/** Makes a call for each draft concurrently. A fatal error takes precedence over a full disk. */
function* forAll(drafts: readonly Draft[], start: (draft: Draft, done: Completion<void>) => void): Job {
  const errors: DiskError[] = [];
  const run = (draft: Draft) => (done: Completion<void>) =>
    start(draft, (result) => {
      if (!result.ok) errors.push(result.error);
      done(result);
    });
  yield (resume) => together(drafts.map(run), resume);
  const error = errors.find(({ code }) => code !== 'no-space') ?? errors[0];
  if (error !== undefined) throw new DiskFailure(error);
}

/**
 * Reserves `lengthBytes` in the draft's buffer and returns their offset. The buffer may be replaced by a larger one.
 */
function extend(draft: Draft, lengthBytes: number): number {
  const at = draft.bufferedBytes;
  draft.bufferedBytes += lengthBytes;
  if (draft.bufferedBytes > draft.buffer.length) {
    const grown = new Uint8Array(Math.ceil(1.5 * draft.bufferedBytes));
    grown.set(draft.buffer.subarray(0, at));
    draft.buffer = grown;
  }
  return at;
}
