import { type Checksum, type Op, type Result, type SegmentSteps, SegmentUnavailable } from '@kimberlite/base';
import { type LogError, type LogReader, openLogReader, openPackStore, type PackStore } from '@kimberlite/log';
import { describe, expect, it } from 'vitest';
import { bench, chain, hasher, identity, present, unwrap } from './harness.ts';
import { namesOf, PackBench, range, segment, stepsOf, tree, unreadable, writeTree } from './pack-harness.ts';

const first = tree(range(8));
const second = tree(range(8, 4));
const other = tree(range(8, 100));
const leaf = present(first.segments[0]);
const kinds = (items: readonly { readonly kind: string }[]): string[] => [...new Set(items.map(({ kind }) => kind))];

describe('writing segments', () => {
  it.each([1, 2] as const)('stores each in exactly %i packs, and counts the bytes', (copies) => {
    const p = new PackBench(copies);
    p.write(tree([...range(8), 0]));
    p.write(second);
    p.b.clockwork.run();
    expect(p.log.usedBytes()).toBe(p.b.disk.usedBytes());
    for (const name of [leaf.name, ...namesOf(second.segments)]) {
      const files = p.placesOf(name).map(({ file }) => file);
      expect([files.length, new Set(files).size]).toEqual([copies, copies]);
    }
    expect(unreadable(p.restart().segments, second)).toEqual([]);
  });

  it('keeps the superblock format, so that older releases do not report damage', () => {
    const p = new PackBench();
    const formats = () => range(4).map((copy) => p.b.disk.bytesAt('superblock', copy * 16_384 + 20, 1)?.[0]);
    expect(formats()).toEqual([2, 2, 2, 2]);
    p.log.segments.store([leaf], () => {});
    p.b.clockwork.run(() => p.packs().some((file) => file.startsWith('pack-')));
    expect(formats()).toEqual([2, 2, 2, 2]);
  });

  it('gives up when a segment is unavailable or the disk is full, and leaves nothing', () => {
    const p = new PackBench();
    const large = tree(range(40), 20_000);
    function* failing(): SegmentSteps<void> {
      yield* [leaf, null, null, null];
      throw new SegmentUnavailable(leaf.name, 'lost');
    }
    expect(p.write(first, failing())).toBeNull();
    expect(p.packs()).toEqual([]);
    p.b.disk.faults.capacityBytes = p.b.disk.usedBytes() + 500_000;
    expect(p.write(large)).toBeNull();
    p.b.clockwork.run();
    expect([p.packs(), p.b.fatal, p.log.usedBytes()]).toEqual([[], [], p.b.disk.usedBytes()]);
    expect(p.write(first)).not.toBeNull();
  });

  it('works in short slices, which grow with appends to the log', () => {
    const longestSlice = (bodies: readonly number[]): number => {
      const p = new PackBench();
      const slices = new Map<number, number>();
      function* steps(): SegmentSteps<void> {
        for (const prepare of chain(bodies)) p.log.append(prepare, () => {});
        for (let i = 0; i < 50; i++) {
          slices.set(p.b.clockwork.steps, (slices.get(p.b.clockwork.steps) ?? 0) + 1);
          yield null;
        }
      }
      p.write(first, steps());
      return Math.max(...slices.values());
    };
    expect([longestSlice([]), longestSlice([700_000])]).toEqual([2, 16]);
  });

  it('stops after a failed sync', () => {
    const p = new PackBench(2);
    p.b.disk.faults.syncErrorChance = 1;
    writeTree(p.log, 1, first, () => expect.unreachable());
    p.b.clockwork.run();
    expect(p.b.fatal).toHaveLength(1);
  });

  it('receives a tree from its root, across restarts, trims and scrubs', () => {
    const p = new PackBench();
    p.checkpoint(first);
    const wanted = tree(range(16, 4));
    const fetched: Checksum[] = [];
    expect(p.store([{ name: wanted.root, bytes: leaf.bytes }])).toBe(false);
    for (let isComplete = false; !isComplete;) {
      p.restart().trim(2 as Op, p.kept);
      expect(p.scrub()).toEqual([]);
      const walk = p.log.segments.walk(wanted.root);
      for (let batch = 0; batch < 3; batch++) {
        const missing = p.b.clockwork.await<readonly Checksum[]>((done) => walk.next(3, done));
        expect(missing.length).toBeLessThanOrEqual(3);
        const arrived = missing.slice(0, 2);
        expect(fetched.push(...arrived)).toBeLessThanOrEqual(16);
        expect(p.store(wanted.segments.filter(({ name }) => arrived.includes(name)))).toBe(true);
        isComplete = missing.length === 0;
      }
    }
    expect(unreadable(p.log.segments, wanted)).toEqual([]);
  });
});

describe('reclaiming', () => {
  it.each([1, 2] as const)('keeps %i copies within the bound on space', (copies) => {
    const p = new PackBench(copies);
    const values = range(100);
    for (const round of range(25, 1)) {
      for (const i of range(20)) values[(i * i * round + 7 * round + i) % 100] = 100 * round + i;
      p.checkpoint(tree(values, 4000));
      expect(p.packedBytes()).toBeLessThan(copies * 1.5 * 407_000 + 74_000);
    }
    expect(unreadable(p.restart().segments, tree(values, 4000))).toEqual([]);
  });

  it('slows checkpoints that would outrun it', () => {
    const p = new PackBench();
    const { disk, clockwork } = p.b;
    const remove = disk.remove.bind(disk);
    const delay = (calls: number, then: () => void): void =>
      calls === 0 ? then() : disk.size('superblock', () => delay(calls - 1, then));
    const slowly: typeof remove = (file, done) => delay(file.endsWith('.pack') ? 2000 : 0, () => remove(file, done));
    Object.assign(disk, { remove: slowly });
    const stateBytes = 1_300_000;
    for (const round of range(14)) {
      p.advance(tree(range(26, 26 * round), stateBytes / 26));
      // Twice the state, four checkpoints that each replace all of it, and the lead of eight packs.
      expect(p.packedBytes()).toBeLessThan(6 * stateBytes + 8 * 296_000);
    }
    clockwork.run();
    expect(p.packedBytes()).toBeLessThan(1.5 * stateBytes);
  });

  it.each(['branch', 'root'])('ignores a leftover checkpoint without its %s until a walk completes it', (what) => {
    const p = new PackBench();
    const flip = () => what === 'root' && p.b.disk.flipBit('checkpoint-0000000000000050.ckp', 4100, 0);
    p.checkpoint(first);
    const arrived = stepsOf({ ...other, segments: other.segments.slice(-1) });
    p.b.clockwork.await((done) => writeTree(p.log, 50, other, done, arrived));
    p.restart();
    flip();
    p.advance(second);
    p.b.clockwork.run();
    expect([p.erase(), p.placesOf(first.root), unreadable(p.log.segments, second)]).toEqual([true, [], []]);
    flip();
    p.store(other.segments);
    expect(p.b.clockwork.await((done) => p.log.segments.walk(other.root).next(1, done))).toEqual([]);
    expect([p.scrub(), unreadable(p.log.segments, other)]).toEqual([[], []]);
  });

  it('merges small packs, also while a root is incomplete', () => {
    const p = new PackBench();
    for (const count of range(25, 1)) p.checkpoint(tree(range(count)));
    expect(p.packs().length).toBeLessThanOrEqual(16);
    p.log.segments.hold([other.root]);
    const loose = range(260).map((i) => segment(`${i}`));
    for (const each of loose) p.store([each]);
    p.b.clockwork.run();
    expect(p.packs().length).toBeLessThan(32);
    expect(unreadable(p.log.segments, { root: other.root, segments: loose })).toEqual([]);
  });

  it.each(['branch', 'checkpoint file'])('frees nothing while a %s cannot be read', (what) => {
    const p = new PackBench();
    p.write(other);
    const ref = present(p.write(first));
    p.restart();
    const flip = () =>
      what === 'branch' ? p.damage(first.root) : p.b.disk.flipBit('checkpoint-0000000000000002.ckp', 4100, 0);
    const before = p.packs();
    flip();
    p.kept = [ref, present(p.write(second))];
    p.log.trim(3 as Op, p.kept);
    expect(p.erase()).toBe(false);
    p.b.clockwork.run();
    expect(p.packs()).toEqual(expect.arrayContaining(before));
    flip();
    expect(p.erase()).toBe(true);
    expect([unreadable(p.log.segments, first), p.placesOf(other.root)]).toEqual([[], []]);
  });

  it('frees space on a disk that has room for a fraction of a pack', () => {
    const p = new PackBench();
    p.checkpoint(tree(range(120), 10_000));
    const sparse = tree(
      range(30).map((i) => 4 * i),
      10_000,
    );
    p.advance(sparse);
    p.b.disk.faults.capacityBytes = p.b.disk.usedBytes() + 80_000;
    p.b.clockwork.run();
    expect(p.packedBytes()).toBeLessThan(345_000);
    expect([unreadable(p.log.segments, sparse), p.b.fatal]).toEqual([[], []]);
  });

  it('erases once no earlier root is held, and only once', () => {
    const p = new PackBench(2);
    p.checkpoint(first);
    p.log.segments.hold([first.root]);
    p.checkpoint(second);
    const { header } = present(p.kept[0]);
    expect([p.erase(), unreadable(p.log.segments, first), p.verify().needsErasure(header)]).toEqual([false, [], true]);
    p.log.segments.hold([]);
    expect(p.erase()).toBe(true);
    expect([...p.b.disk.snapshot().values()].some((bytes) => Buffer.from(bytes).includes('<leaf 0>'))).toBe(false);
    p.store(other.segments);
    const before = p.packs();
    p.restart();
    expect([p.erase(), p.packs(), p.verify().needsErasure(header)]).toEqual([true, before, false]);
  });

  it('frees the segments of a root when it is released', () => {
    const p = new PackBench();
    p.checkpoint(first);
    p.log.segments.hold([first.root]);
    p.checkpoint(other);
    p.log.segments.hold([]);
    p.b.clockwork.run();
    expect(p.placesOf(first.root)).toEqual([]);
  });

  it('reserves space for a pack and the next changes, but not for a second conversion', () => {
    const p = new PackBench();
    p.checkpoint(tree(range(50), 20_000));
    expect(p.log.reservedBytes()).toBeLessThan(320_000);
    const expectedBytes = p.log.reservedBytes(10 * 20_000);
    p.checkpoint(tree(range(60), 20_000));
    expect(p.log.reservedBytes()).toBeGreaterThan(550_000);
    expect(Math.abs(p.log.reservedBytes() - expectedBytes)).toBeLessThan(20_000);
  });

  it('reads a surplus copy before it removes the other', () => {
    const p = new PackBench(2);
    p.checkpoint(first);
    const { file, offset } = present(p.placesOf(leaf.name)[1]);
    p.b.disk.flipBit(file, offset, 0);
    p.log.segments.setCopies(1);
    p.checkpoint(first);
    expect(unreadable(p.log.segments, first)).toEqual([]);
  });

  it('reclaims when a trim keeps a checkpoint that is still being written', () => {
    const p = new PackBench();
    p.checkpoint(first);
    const { header } = present(chain([0, 0, 0])[2]);
    p.log.trim(3 as Op, [present(p.write(other)), { header, contentBytes: 0, checksum: header.id }]);
    p.write(other);
    p.b.clockwork.run();
    expect(p.placesOf(first.root)).toEqual([]);
  });

  it('follows the number of copies', () => {
    const p = new PackBench();
    const counts = () => new Set(first.segments.map(({ name }) => p.placesOf(name).length));
    p.checkpoint(first);
    p.log.segments.setCopies(2);
    p.b.clockwork.run();
    expect(counts()).toEqual(new Set([2]));
    p.log.segments.setCopies(1);
    p.checkpoint(first);
    expect(counts()).toEqual(new Set([1]));
  });

  it('lets a reader follow a segment into a new pack', () => {
    const p = new PackBench();
    p.checkpoint(first);
    const { clockwork, disk } = p.b;
    const { segments } = unwrap(
      clockwork.await<Result<LogReader, LogError>>((done) => openLogReader({ ...identity, disk }, done)),
    );
    p.checkpoint(tree([0]));
    p.erase();
    expect(clockwork.await((done) => segments.read(leaf.name, done))).toEqual(leaf.bytes);
    expect(clockwork.await((done) => segments.read(first.root, done))).toBeNull();
  });

  it('works without a log', () => {
    const { clockwork, disk } = bench();
    const options = { disk, hasher, onFatal: () => expect.unreachable() };
    const open = () => unwrap(clockwork.await<Result<PackStore, LogError>>((done) => openPackStore(options, done)));
    const store = open();
    const many = tree(range(14_000), 1);
    for (const state of [first, many])
      expect(clockwork.await((done) => store.write(stepsOf(state), done))).toEqual({ value: state.root });
    store.hold([many.root]);
    expect(clockwork.await((done) => store.reclaim('erase', done))).toBe(true);
    clockwork.await<void>((done) => store.close(done));
    const { has } = open();
    expect([namesOf(many.segments).every(has), has(first.root)]).toEqual([true, false]);
  });
});

describe('damaged packs', () => {
  const damages: Record<string, (p: PackBench, file: string) => void> = {
    segment: (p) => p.damage(leaf.name),
    branch: (p) => p.damage(first.root),
    frame: (p, file) => p.b.disk.flipBit(file, 5, 0),
    index: (p, file) => p.b.disk.flipBit(file, p.b.disk.sizeOf(file) - 40, 0),
    sector: (p, file) => p.b.disk.breakSector(file, 600),
    size: (p, file) =>
      p.b.clockwork.await((done) => p.b.disk.append(file, Uint8Array.of(0), () => p.b.disk.sync(file, done))),
  };

  it.each(Object.keys(damages))('repairs a damaged %s from the other copy, before and after a restart', (what) => {
    const p = new PackBench(2);
    p.checkpoint(first);
    for (const restarts of [false, true]) {
      const file = present(p.packs()[0]);
      present(damages[what])(p, file);
      expect(p.verify().problems).toMatchObject([{ kind: 'pack', file, ...(what === 'frame' && { offset: 0 }) }]);
      if (restarts) p.restart();
      expect(unreadable(p.log.segments, first)).toEqual([]);
      expect(p.scrub()).toEqual([{ kind: 'pack', file, mended: true }]);
      expect([p.verify().problems, p.placesOf(leaf.name).length]).toEqual([[], 2]);
    }
  });

  it('rebuilds the index of an only copy', () => {
    const p = new PackBench();
    p.checkpoint(first);
    present(damages['index'])(p, present(p.packs()[0]));
    expect(unreadable(p.restart().segments, first)).toEqual([]);
    expect([kinds(p.scrub()), p.verify().problems]).toEqual([['pack'], []]);
  });

  it('reports a lost segment until it is stored again', () => {
    const p = new PackBench();
    p.checkpoint(first);
    p.damage(leaf.name);
    const { segments } = p.restart();
    expect([segments.has(leaf.name), segments.readNow(leaf.name), segments.has(leaf.name)]).toEqual([
      true,
      null,
      false,
    ]);
    expect(kinds(p.verify().problems)).toEqual(['checkpoint-segment', 'pack']);
    p.scrub();
    expect(p.scrub()).toEqual([{ kind: 'segment', name: leaf.name, root: first.root, ref: p.kept[0], mended: false }]);
    expect(p.store([leaf])).toBe(true);
    expect([kinds(p.scrub()), p.verify().problems]).toEqual([['pack'], []]);
  });

  it('reports the segments of a missing pack', () => {
    const p = new PackBench();
    p.checkpoint(first);
    p.b.clockwork.await((done) => p.b.disk.remove(present(p.packs()[0]), () => p.b.disk.syncDirectory(done)));
    p.restart();
    expect(p.scrub()).toMatchObject([{ kind: 'segment', name: first.root }]);
    expect(kinds(p.verify().problems)).toEqual(['checkpoint-segment']);
  });
});
