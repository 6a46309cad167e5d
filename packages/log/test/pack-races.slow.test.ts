import { type CheckpointRef, type Checksum, type Op, randomInt, type Result, seedRandom } from '@kimberlite/base';
import { formatLog, type LogError, openPackReader, parseFileName, type SegmentReader } from '@kimberlite/log';
import { expect, it } from 'vitest';
import { type Image, keyOf } from './crash-images.ts';
import { Machine } from './crash-machine.ts';
import { hasher, identity, present, smallGeometry, unwrap } from './harness.ts';
import { PackBench, range, stepsOf, tree, unreadable, writeTree } from './pack-harness.ts';

it.each([1, 2] as const)('keeps %i copies for every checkpoint file through a crash at any disk call', (copies) => {
  const states = [range(8), range(8, 4), range(4, 20), range(6), [0, 21]].map((values) => tree(values));
  const images = new Map<string, Image>();
  const random = seedRandom(copies);
  const m: Machine = new Machine(
    new Map(),
    (count) => randomInt(random, 0, Math.max(0, count - 1)),
    () => {
      for (const image of m.disk.images(3)) {
        const named = new Map([...image].filter(([file]) => /^(pack|checkpoint)-/.test(file)));
        images.set(keyOf(named), named);
      }
    },
  );
  m.await((done) =>
    formatLog({ ...identity, disk: m.disk, superblock: Uint8Array.of(1), geometry: smallGeometry }, done),
  );
  const { log } = m.open();
  log.segments.setCopies(copies);
  for (const [i, state] of states.entries()) {
    const ref = present(m.await<CheckpointRef | null>((done) => writeTree(log, i + 1, state, done)));
    log.trim((i + 2) as Op, [ref]);
    if (i % 3 === 1) expect(m.await((done) => log.erase(ref.header, done))).toBe(true);
  }
  m.rest();
  expect(images.size).toBeGreaterThan(20);
  for (const image of images.values()) {
    for (const lost of copies === 1 ? [''] : image.keys()) {
      const after = new Machine(new Map([...image].filter(([file]) => file !== lost)));
      const reader = unwrap(
        after.await<Result<SegmentReader, LogError>>((done) => openPackReader({ disk: after.disk, hasher }, done)),
      );
      for (const known of [...image.keys()].map(parseFileName)) {
        if (known?.type === 'checkpoint') expect(unreadable(reader, present(states[known.op - 1]))).toEqual([]);
      }
    }
  }
});

it.each(['write', 'hold'])('keeps dead segments that a %s revives at any step of reclaiming', (how) => {
  const p = new PackBench();
  for (const steps of range(30)) {
    const old = tree(range(8, 100 * steps));
    p.checkpoint(old);
    p.advance(tree([100 * steps + 50]));
    for (let i = 0; i < steps; i++) p.b.clockwork.step();
    if (how === 'write') {
      const slowly = function* () {
        yield* stepsOf(old);
        yield* range(100).map(() => null);
      };
      p.write(old, slowly());
    } else {
      p.log.segments.hold([old.root]);
      p.store(old.segments.filter(({ name }) => !p.log.segments.has(name)));
    }
    p.b.clockwork.run();
    expect(unreadable(p.log.segments, old)).toEqual([]);
  }
});

it.each([false, true])('completes a fetch on a disk that abandoned ones have filled; pauses: %s', (pauses) => {
  for (const abandoned of [1, 20, 60, 150]) {
    const p = new PackBench(1, abandoned);
    const { clockwork, disk } = p.b;
    const [own, target] = [tree([99]), tree(range(8), 1000)];
    p.checkpoint(own);
    for (const i of range(abandoned)) p.store(tree([100 + i], 2000 + 20_000 / abandoned).segments);
    // These look dead until their branch arrives.
    p.store(target.segments.slice(0, 4));
    p.log.segments.hold([target.root], target.root);
    disk.faults.capacityBytes = disk.usedBytes();
    const walk = p.log.segments.walk(target.root);
    for (let attempts = 0; attempts < 50; attempts++) {
      const missing = clockwork.await<readonly Checksum[]>((done) => walk.next(8, done));
      if (missing.length === 0) break;
      if (pauses && missing.includes(present(target.segments[7]).name)) clockwork.run();
      p.store(target.segments.filter(({ name }) => missing.includes(name)));
    }
    clockwork.run();
    expect([...unreadable(p.log.segments, own), ...unreadable(p.log.segments, target)]).toEqual([]);
  }
});

it.each(range(4, 1))('survives crashes, closes and read errors during reclaiming, seed %i', (seed) => {
  const random = seedRandom(seed);
  const p = new PackBench(seed % 2 === 0 ? 2 : 1, seed);
  const { clockwork, disk } = p.b;
  const draw = () =>
    tree(
      range(12).map(() => randomInt(random, 0, 40)),
      10_000,
    );
  for (const round of range(24)) {
    const state = draw();
    p.advance(state);
    if (round % 3 === 0) expect(p.verify(true).problems).toEqual([]);
    disk.faults.readErrorChance = 0.1;
    p.log.erase(present(p.kept[0]).header, () => {});
    p.log.segments.store(draw().segments, () => {});
    let isOpen = true;
    const scrub = (): void => void (isOpen && p.log.scrub([], scrub));
    scrub();
    for (let steps = randomInt(random, 0, 120); steps > 0; steps--) clockwork.step();
    writeTree(p.log, ++p.op, draw(), () => {});
    for (let steps = randomInt(random, 0, 60); steps > 0; steps--) clockwork.step();
    isOpen = false;
    if (round % 2 === 0) {
      clockwork.await<void>((done) => p.log.close(done));
      expect(clockwork.step()).toBe(false);
    }
    disk.faults.readErrorChance = 0;
    expect(unreadable(p.restart().segments, state)).toEqual([]);
    expect(p.verify(true).problems).toEqual([]);
  }
  expect(p.b.fatal).toEqual([]);
});
