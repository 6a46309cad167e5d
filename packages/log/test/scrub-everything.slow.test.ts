import {
  type CheckpointRef,
  manifestBytes,
  type Op,
  randomInt,
  randomPick,
  seedRandom,
  type View,
} from '@kimberlite/base';
import {
  checkpointFile,
  fileName,
  type Log,
  type OpenedLog,
  type ScrubStep,
  verifyLog,
  type VerifyReport,
} from '@kimberlite/log';
import { describe, expect, test, vi } from 'vitest';
import { manifestOffset } from '../src/checkpoint/checkpoint-file.ts';
import { blockBytes, frameBytes, headerPlace, headerRecordBytes, recordBytes } from '../src/format/layout.ts';
import {
  append,
  type Bench,
  bench,
  chain,
  close,
  formatted,
  identity,
  open,
  present,
  read,
  smallGeometry,
  unwrap,
} from './harness.ts';

// A log with every kind of region: trimmed ops, ops below and above a checkpoint, ops that view 1 replaced or dropped,
// a full segment, the current one, and files made ahead of need.

const [low, base, head] = [3, 6, 26];
const sizes = (count: number): number[] => Array.from({ length: count }, (_, i) => (i % 5 === 3 ? 9000 : 40));
const early = chain([1_040_000, ...sizes(27)]);
const replacements = chain(sizes(2), 1, present(early[23]));
const wanted = [...early.slice(0, 24), ...replacements];

const peer = formatted();
const peerLog = unwrap(open(peer));
append(peer, peerLog, early);
append(peer, peerLog, replacements);
const ref = present(
  peer.clockwork.await<CheckpointRef | null>((done) =>
    peerLog.log.writeCheckpoint(present(early[base - 1]).header, [new Uint8Array(5000).fill(9)].values(), done),
  ),
);
peerLog.log.trim(low as Op, [ref]);
peer.clockwork.run();
const contents = peer.disk.snapshot();

interface Region {
  readonly kind: string;
  readonly file: string;
  readonly from: number;
  readonly to: number;
}

/** The kind of each region of a file, and where it ends. */
function* layoutOf(file: string, bytes: Uint8Array): Generator<readonly [string, number]> {
  if (file === 'superblock') {
    for (let at = 0; at < bytes.length; at += 16_384) {
      yield ['superblock header', at + 128];
      yield ['superblock payload', at + 131];
      yield ['superblock padding', at + 16_384];
    }
    return;
  }
  yield [`header of ${file}`, blockBytes];
  const ageOf = (op: number): string => {
    if (op <= base) return op < low ? 'trimmed' : 'checkpointed';
    return op <= head ? 'live' : op <= early.length ? 'dropped' : 'future';
  };
  if (file === checkpointFile(base)) {
    yield ['checkpoint content', blockBytes + ref.contentBytes];
    yield ['checkpoint padding', manifestOffset(ref.contentBytes)];
    yield ['manifest', manifestOffset(ref.contentBytes) + manifestBytes(ref.contentBytes)];
    yield ['manifest padding', bytes.length];
  } else if (file.startsWith('headers')) {
    for (let op = 1; op <= 3 * smallGeometry.headerSlots; op++) {
      const { sequence, offset } = headerPlace(smallGeometry, op);
      if (fileName('headers', sequence) === file) yield [`slot of a ${ageOf(op)} op`, offset + headerRecordBytes];
    }
  } else {
    for (const prepare of [...early, ...replacements]) {
      const at = Buffer.from(bytes).indexOf(prepare.bytes);
      if (at < 0) continue;
      const { op } = prepare.header;
      const age = op <= head && !wanted.includes(prepare) ? 'replaced' : ageOf(op);
      yield [`frame of a ${age} op`, at];
      yield [`prepare of a ${age} op`, at + prepare.bytes.length];
      yield [`padding of a ${age} op`, at - frameBytes + recordBytes(prepare.bytes.length)];
    }
    yield [`free space of ${file}`, bytes.length];
  }
}

const regions: readonly Region[] = [...contents].flatMap(([file, bytes]) =>
  [...layoutOf(file, bytes)]
    .map(([kind, to], i, all) => ({ kind, file, from: all[i - 1]?.[1] ?? 0, to }))
    .filter(({ from, to }) => from < to),
);
const ofKind = (kind: string): readonly Region[] => regions.filter((region) => region.kind === kind);

function start(b: Bench) {
  const opened = unwrap(open(b));
  const suffix = wanted.slice(22, 24).map(({ header }) => ({ op: header.op, id: header.id, header }));
  const recovered = opened.recover({ view: 1 as View, logView: 1 as View, suffix, base: ref.header });
  const isDurable = (op: number): boolean => recovered.slots.some((slot) => slot.op === op && slot.state === 'durable');
  return { opened, recovered, lacking: wanted.slice(base).filter(({ header }) => !isDurable(header.op)) };
}

function fetchCheckpoint(b: Bench, log: Log): void {
  const manifest = present(peer.clockwork.await<Uint8Array | null>((done) => peerLog.log.readManifest(ref, done)));
  const missing = b.clockwork.await<readonly number[] | null>((done) => log.receiveCheckpoint(ref, manifest, done));
  for (const part of present(missing)) {
    const bytes = peer.clockwork.await<Uint8Array | null>((done) => peerLog.log.readCheckpointPart(ref, part, done));
    b.clockwork.await((done) => log.storeCheckpointPart(ref, part, present(bytes), done));
  }
}

/** Two passes, fetching from the peer what a replica would. */
function scrub(b: Bench, opened: OpenedLog, unusedAbove = head): void {
  for (let passes = 0; passes < 2;) {
    const step = b.clockwork.await<ScrubStep>((done) => opened.log.scrub([ref], done, () => unusedAbove));
    for (const found of step.found) {
      if (found.kind === 'prepare')
        append(
          b,
          opened,
          wanted.filter(({ header }) => header.id === found.id),
        );
      if (found.kind === 'checkpoint') fetchCheckpoint(b, opened.log);
    }
    if (step.passEnded) passes += 1;
  }
}

function problemsOf(b: Bench): readonly unknown[] {
  const options = { ...identity, disk: b.disk, running: false, chainTo: head };
  const { problems, unfinished } = unwrap<VerifyReport>(b.clockwork.await((done) => verifyLog(options, done)));
  return [...problems, ...unfinished];
}

function expectRepaired(b: Bench, { opened, lacking }: ReturnType<typeof start>, label = ''): void {
  append(b, opened, lacking);
  scrub(b, opened);
  const unread = wanted.slice(low - 1).filter(({ header }) => read(b, opened, header.op, header.id) === null);
  close(b, opened);
  expect([unread.length, problemsOf(b), b.fatal], label).toEqual([0, [], []]);
}

test('the regions cover every byte', () => {
  expect(contents.size).toBe(8);
  for (const [file, bytes] of contents)
    expect(regions.findLast((region) => region.file === file)?.to).toBe(bytes.length);
});

/** Raise it with SCRUB_SEEDS for a longer search. */
const seeds = Number(process.env['SCRUB_SEEDS'] ?? 4);

test.each([...new Set(regions.map(({ kind }) => kind))])('verify is clean after damage to the %s', (kind) => {
  for (let seed = 0; seed < seeds; seed++) {
    const random = seedRandom(seed * 1000 + kind.length);
    const b = bench(seed, {}, contents);
    const running = seed % 2 === 0 ? start(b) : null;
    const { file, from, to } = randomPick(random, ofKind(kind));
    const at = randomInt(random, from, to - 1);
    const lengthBytes = seed % 4 < 2 ? 1 : Math.min(40, to - at);
    for (let i = 0; i < lengthBytes; i++) b.disk.flipBit(file, at + i, randomInt(random, 0, 7));
    expectRepaired(b, running ?? start(b), `seed ${seed}: ${lengthBytes} bytes of ${file} at ${at}`);
  }
});

test.each([
  ['superblock', 100],
  [checkpointFile(base), 100],
  [checkpointFile(base), -4096],
  [checkpointFile(base), null],
  [fileName('segment', 1), null],
])('verify is clean after the size of %s changed by %s (null: removed)', (file, change) => {
  const files = new Map(contents);
  const bytes = present(files.get(file));
  if (change === null) files.delete(file);
  else files.set(file, Buffer.concat([bytes], bytes.length + change));
  const b = bench(1, {}, files);
  expectRepaired(b, start(b));
  expect(b.disk.sizeOf(file)).toBe(bytes.length);
});

describe('a repair', () => {
  const harmless = [
    'padding of a live op',
    'padding of a replaced op',
    'slot of a future op',
    `free space of ${fileName('segment', 2)}`,
  ];
  const damage = (b: Bench): void => {
    for (const { file, from } of harmless.map((kind) => present(ofKind(kind)[0]))) b.disk.flipBit(file, from + 1, 0);
  };

  test('loses nothing when the power fails in any write to a segment, even if that destroys the blocks written', () => {
    let cuts = 0;
    for (let isCut = true; isCut; cuts++) {
      const b = bench(cuts, {}, contents);
      const { log } = start(b).opened;
      damage(b);
      const writes = vi.spyOn(b.disk, 'writeDurable');
      const go = (): void => log.scrub([ref], ({ passEnded }) => passEnded || go());
      go();
      b.clockwork.run(() => writes.mock.calls.length > cuts);
      const [file, offset = 0, bytes = []] = writes.mock.calls[cuts] ?? [];
      isCut = file !== undefined;
      b.disk.crash();
      if (file?.startsWith('segment')) {
        const block = offset - (offset % blockBytes);
        b.disk.replaceBytes(file, block, new Uint8Array(offset - block + bytes.length).fill(0x55));
      }
      const again = start(b);
      expect([again.lacking, again.recovered.headCertain]).toEqual([[], true]);
      expectRepaired(b, again);
    }
    expect(cuts).toBeGreaterThan(harmless.length);
  });

  test('preserves a prepare that is appended into the damaged space at any moment', () => {
    const more = chain(sizes(4), 1, present(wanted.at(-1)));
    for (let steps = 0, isOver = false; !isOver; steps++) {
      const b = bench(steps, {}, contents);
      const { log } = start(b).opened;
      for (const { file, from } of harmless.slice(2).map((kind) => present(ofKind(kind)[0])))
        b.disk.flipBit(file, from, 0);
      const go = (): void => log.scrub([], ({ passEnded }) => passEnded || go());
      go();
      for (let i = 0; i < steps; i++) isOver = !b.clockwork.step();
      for (const prepare of more) log.append(prepare, () => {});
      b.clockwork.run();
      const options = { ...identity, disk: b.disk, running: false };
      const report = unwrap<VerifyReport>(b.clockwork.await((done) => verifyLog(options, done)));
      expect([report.problems, report.intact]).toEqual([[], head + more.length - low + 1]);
    }
  });

  test('keeps the remains of an op that may have been acknowledged', () => {
    const b = bench(1, {}, contents);
    for (const kind of ['slot of a live op', 'frame of a live op']) {
      const { file, from } = present(ofKind(kind).at(-1));
      b.disk.flipBit(file, from, 0);
    }
    const { opened } = start(b);
    scrub(b, opened, Infinity);
    close(b, opened);
    const again = start(b);
    expect(again.recovered).toMatchObject({ headCertain: false, undecided: [head] });
    expectRepaired(b, again);
  });
});
