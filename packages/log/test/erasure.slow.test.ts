import { op, type Prepare, randomInt, type Result, seedRandom, view } from '@kimberlite/base';
import { formatLog, type Log, type LogError, type LogReader, openLogReader, type ScrubStep } from '@kimberlite/log';
import { expect, test } from 'vitest';
import { type Image, keyOf } from './crash-images.ts';
import { Machine, verify } from './crash-machine.ts';
import { chain, identity, present, smallGeometry, unwrap } from './harness.ts';

// View 1 truncates ops 2 to 4. The log is erased up to its op 2.
const earlier = chain([100, 100, 100, 100]);
const later = chain([100, 900, ...new Array<number>(9).fill(100)], 1, present(earlier[0]));
const point = present(later[0]).header;
const erased = [...earlier, present(later[0])];
const retained = later.slice(1, -1);
const concurrent = present(later.at(-1));

function imageWith(prepares: readonly Prepare[], geometry = smallGeometry): Image {
  const m = new Machine(new Map());
  const options = { ...identity, disk: m.disk, superblock: Uint8Array.of(1), geometry };
  unwrap(m.await<Result<void, LogError>>((done) => formatLog(options, done)));
  const { log } = m.open();
  for (const prepare of prepares) log.append(prepare, () => {});
  m.rest();
  return m.disk.image();
}

function erase(m: Machine, log: Log): boolean {
  log.trim(op(point.op + 1), []);
  return [1, 2, 3].some(() => {
    const isErased = m.await<boolean>((done) => log.erase(point, done));
    m.rest();
    return isErased;
  });
}

const holdsErased = (image: Image): boolean =>
  [...image.values()].some(({ sectors }) =>
    [...sectors.values()].some((sector) => erased.some(({ bytes }) => Buffer.from(sector).includes(bytes))),
  );

function expectRecovery(image: Image, acknowledged: readonly Prepare[]): void {
  const ids = acknowledged.map(({ header }) => header.id);
  const m = new Machine(image);
  expect(verify(m).problems).toEqual([]);
  const reader = unwrap(
    m.await<Result<LogReader, LogError>>((done) => openLogReader({ ...identity, disk: m.disk }, done)),
  );
  const read = acknowledged.map(({ header }) => m.await<Prepare | null>((done) => reader.read(header.op, done)));
  expect(read.map((prepare) => prepare?.header.id)).toEqual(ids);
  const { log, recover } = m.open();
  const { slots, headCertain } = recover({ view: view(1), logView: view(1), suffix: [], base: point });
  expect(slots.slice(0, ids.length)).toMatchObject(ids.map((id) => ({ id, state: 'durable' })));
  expect([headCertain, erase(m, log), holdsErased(m.disk.image())]).toEqual([true, true, false]);
}

test('a power cut at any point of an erasure loses nothing, and the erasure can be finished', () => {
  const start = imageWith([...erased, ...retained]);
  expect(holdsErased(start)).toBe(true);
  const cases = new Map<string, readonly [Image, readonly Prepare[]]>();
  for (const seed of [1, 2]) {
    const random = seedRandom(seed);
    let acknowledged = retained;
    const m: Machine = new Machine(
      start,
      (count) => randomInt(random, 0, Math.max(0, count - 1)),
      () => {
        for (const image of m.disk.images(4))
          cases.set(`${acknowledged.length} ${keyOf(image)}`, [image, acknowledged]);
      },
    );
    const { log } = m.open();
    log.append(concurrent, () => {
      acknowledged = [...retained, concurrent];
    });
    expect(erase(m, log)).toBe(true);
    for (let isOver = false; !isOver;) {
      const step = m.await<ScrubStep>((done) => log.scrub([], done));
      expect(step.found).toEqual([]);
      isOver = step.passEnded;
    }
  }
  for (const [image, acknowledged] of cases.values()) expectRecovery(image, acknowledged);
}, 300_000);

test('a torn first write in the next segment is not damage, however far the previous record is', () => {
  const start = imageWith(
    [...erased, present(retained[0])].filter((prepare) => prepare !== earlier[3]),
    { ...smallGeometry, segmentBytes: 18 * 2 ** 20 },
  );
  const torn = new Map<string, Image>();
  const m: Machine = new Machine(start, undefined, () => {
    for (const image of m.disk.images(8)) {
      const key = keyOf(new Map([...image].filter(([name]) => name === 'segment-00000002.wal')));
      if (!torn.has(key)) torn.set(key, image);
    }
  });
  expect(erase(m, m.open().log)).toBe(true);
  for (const image of torn.values()) expect(verify(new Machine(image)).problems).toEqual([]);
}, 300_000);

test('an erasure waits until truncated prepares are replaced', () => {
  const m = new Machine(imageWith(erased));
  const { log } = m.open();
  expect(erase(m, log)).toBe(false);
  for (const prepare of retained) log.append(prepare, () => {});
  expect([erase(m, log), holdsErased(m.disk.image())]).toEqual([true, false]);
});

test('an erasure waits until a damaged prepare is repaired', () => {
  const m = new Machine(imageWith([...erased, ...retained]));
  const { log } = m.open();
  m.await((done) => m.disk.writeDurable('segment-00000001.wal', 4096 * (erased.length + 1), new Uint8Array(512), done));
  expect(erase(m, log)).toBe(false);
  log.append(present(retained[0]), () => {});
  expect(erase(m, log)).toBe(true);
  expectRecovery(m.disk.image(), retained);
});
