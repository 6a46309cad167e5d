import {
  type CheckpointRef,
  type Checksum,
  concatBytes,
  encodeLinks,
  FixedWriter,
  type Op,
  type Result,
  type Segment,
  segmentedContentForm,
  type SegmentSteps,
} from '@kimberlite/base';
import {
  type Found,
  listPack,
  type Log,
  type LogError,
  type ScrubStep,
  type SegmentReader,
  verifyLog,
  type VerifyReport,
} from '@kimberlite/log';
import { type Bench, chain, formatted, hasher, identity, open, present, unwrap } from './harness.ts';

export function segment(text: string, branches: readonly Segment[] = [], leaves: readonly Segment[] = []): Segment {
  const links = encodeLinks({ branches: namesOf(branches), leaves: namesOf(leaves) });
  const bytes = concatBytes([links, Buffer.from(text)]);
  return { name: hasher(bytes), bytes };
}

export const namesOf = (segments: readonly Segment[]): Checksum[] => segments.map(({ name }) => name);
export const range = (length: number, from = 0): number[] => Array.from({ length }, (_, i) => from + i);

export interface Tree {
  readonly root: Checksum;
  /** Leaves, then branches, then the root. */
  readonly segments: readonly Segment[];
}

/** A leaf for each value, under branches of four. */
export function tree(values: readonly number[], leafBytes = 100): Tree {
  const leaves = values.map((value) => segment(`<leaf ${value}>`.padEnd(leafBytes, '.')));
  const branches = range(Math.ceil(leaves.length / 4)).map((i) => segment('', [], leaves.slice(4 * i, 4 * i + 4)));
  const root = segment('', branches);
  return { root: root.name, segments: [...leaves, ...branches, root] };
}

export function* stepsOf({ root, segments }: Tree): SegmentSteps<Checksum> {
  for (const { name, bytes } of segments) {
    const borrowed = bytes.slice();
    yield { name, bytes: borrowed };
    borrowed.fill(0);
  }
  return root;
}

const prepares = chain(range(100).fill(0));

export function writeTree(
  log: Log,
  op: number,
  state: Tree,
  done: (ref: CheckpointRef | null) => void,
  steps: SegmentSteps<unknown> = stepsOf(state),
): void {
  const content = new FixedWriter(20).u32(segmentedContentForm).hex128(state.root).bytes;
  log.writeCheckpoint(present(prepares[op - 1]).header, [content].values(), done, steps);
}

export const unreadable = (reader: SegmentReader, { segments }: Tree): Checksum[] =>
  namesOf(segments.filter(({ name, bytes }) => Buffer.compare(reader.readNow(name) ?? Buffer.of(), bytes) !== 0));

/** A log on a simulated disk, with each call run to its end. */
export class PackBench {
  readonly b: Bench;
  log: Log;
  kept: CheckpointRef[] = [];
  op = 0;
  private readonly copies: 1 | 2;

  constructor(copies: 1 | 2 = 1, seed = 1) {
    this.b = formatted(seed);
    this.copies = copies;
    this.log = this.restart();
  }

  restart(): Log {
    this.b.disk.crash();
    this.log = unwrap(open(this.b)).log;
    this.log.segments.setCopies(this.copies);
    return this.log;
  }

  write(state: Tree, steps?: SegmentSteps<unknown>): CheckpointRef | null {
    return this.b.clockwork.await((done) => writeTree(this.log, ++this.op, state, done, steps));
  }

  /** Writes a checkpoint, and starts to trim all others. */
  advance(state: Tree): void {
    this.kept = [present(this.write(state))];
    this.log.trim((this.op + 1) as Op, this.kept);
  }

  checkpoint(state: Tree): void {
    this.advance(state);
    this.b.clockwork.run();
  }

  store(segments: readonly Segment[]): boolean {
    return this.b.clockwork.await((done) => this.log.segments.store(segments, done));
  }

  erase(): boolean {
    return this.b.clockwork.await((done) => this.log.erase(present(this.kept[0]).header, done));
  }

  scrub(): Found[] {
    const found: Found[] = [];
    for (;;) {
      const step = this.b.clockwork.await<ScrubStep>((done) => this.log.scrub(this.kept, done));
      found.push(...step.found);
      if (step.passEnded) return found;
    }
  }

  verify(running = false): VerifyReport {
    const options = { ...identity, disk: this.b.disk, running };
    return unwrap(this.b.clockwork.await<Result<VerifyReport, LogError>>((done) => verifyLog(options, done)));
  }

  packs(): string[] {
    return this.b.disk.fileNames().filter((file) => file.endsWith('.pack'));
  }

  packedBytes(): number {
    return this.packs().reduce((sum, file) => sum + this.b.disk.sizeOf(file), 0);
  }

  placesOf(wanted: Checksum): { readonly file: string; readonly offset: number }[] {
    return this.packs().flatMap((file) => {
      const listed = listPack(present(this.b.disk.contentsOf(file)), hasher) ?? [];
      return listed.filter(({ name }) => name === wanted).map(({ offset }) => ({ file, offset }));
    });
  }

  /** Flips a bit of the first copy. A second call restores it. */
  damage(name: Checksum): void {
    const { file, offset } = present(this.placesOf(name)[0]);
    this.b.disk.flipBit(file, offset, 0);
  }
}
