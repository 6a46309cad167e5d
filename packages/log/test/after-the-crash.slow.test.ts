import { op as toOp, type Prepare, type Result } from '@kimberlite/base';
import { type LogError, type LogReader, openLogReader } from '@kimberlite/log';
import { expect, test } from 'vitest';
import {
  type Bench,
  bench as makeBench,
  chain,
  format,
  formatted,
  identity,
  open,
  recover,
  smallGeometry,
  unwrap,
} from './harness.ts';

const reader = (bench: Bench): LogReader =>
  unwrap(
    bench.clockwork.await<Result<LogReader, LogError>>((done) =>
      openLogReader({ ...identity, disk: bench.disk }, done),
    ),
  );

const ignored = (): void => {};

test('an offline reader finds every acknowledged op after a power loss', () => {
  const bench = formatted();
  const opened = unwrap(open(bench));
  recover(opened);
  const acknowledged: number[] = [];
  // The last prepare's header record is not durable yet.
  for (const prepare of chain([100, 200, 300])) {
    const { op } = prepare.header;
    opened.log.append(prepare, () => void acknowledged.push(op));
    bench.clockwork.run(() => acknowledged.includes(op));
  }
  bench.disk.nextCrashKeeps = 'nothing';
  bench.disk.crash();
  expect(acknowledged).toEqual([1, 2, 3]);
  expect([...reader(bench).headers.keys()]).toEqual(acknowledged);
});

/** Appends prepares of these sizes, and waits until they are durable. */
function written(bench: Bench, sizes: readonly number[]): { readonly next: Prepare; readonly close: () => void } {
  const { log } = unwrap(open(bench));
  const prepares = chain([...sizes, 10]);
  const next = prepares.pop();
  if (next === undefined) throw new Error('one more');
  for (const prepare of prepares) log.append(prepare, ignored);
  bench.clockwork.run();
  return { next, close: () => bench.clockwork.await<void>((done) => log.close(() => done())) };
}

test('a log whose last segment file is missing recreates it and continues', () => {
  const bench = formatted();
  const { next, close } = written(bench, [700_000, 700_000, 10]);
  close();
  const segments = bench.disk.fileNames().filter((name) => name.startsWith('segment-'));
  for (const file of segments.slice(1)) bench.clockwork.await((done) => bench.disk.remove(file, done));
  const { log } = unwrap(open(bench));
  let isDurable = false;
  log.append(next, () => void (isDurable = true));
  bench.clockwork.run();
  expect(bench.fatal).toEqual([]);
  expect(isDurable).toBe(true);
});

test('a log that waits for disk space can be closed', () => {
  const bench = formatted();
  const { log } = unwrap(open(bench));
  const [first, second, third] = chain([700_000, 700_000, 700_000]);
  if (first === undefined || second === undefined || third === undefined) throw new Error('three');
  log.append(first, ignored);
  bench.clockwork.run();
  bench.disk.faults.capacityBytes = bench.disk.usedBytes() + 1_000;
  log.append(second, ignored);
  bench.clockwork.run();
  log.append(third, ignored);
  let isClosed = false;
  log.close(() => void (isClosed = true));
  bench.clockwork.run();
  expect(isClosed).toBe(true);
});

test('a trim that a repair delayed finishes when the disk becomes full', () => {
  const bench = makeBench(3);
  unwrap(format(bench, undefined, smallGeometry));
  const opened = unwrap(open(bench));
  recover(opened);
  const { log } = opened;
  // Each prepare fills a segment. The second is missing, and is appended later.
  const prepares = chain(Array.from({ length: 12 }, () => 700_000));
  const [missing, eleventh, twelfth] = [prepares[1], prepares[10], prepares[11]];
  if (missing === undefined || eleventh === undefined || twelfth === undefined) throw new Error('twelve');
  for (const prepare of prepares.slice(0, 10)) if (prepare !== missing) log.append(prepare, ignored);
  bench.clockwork.run();
  bench.disk.faults.capacityBytes = bench.disk.usedBytes() + 1_000;
  log.append(eleventh, ignored);
  bench.clockwork.run();
  const durable: number[] = [];
  for (const prepare of [missing, twelfth]) log.append(prepare, () => void durable.push(prepare.header.op));
  log.trim(toOp(9), []);
  for (let i = 0; i < 5; i++) {
    bench.clockwork.run();
    log.tryAgain();
  }
  bench.clockwork.run();
  expect(durable).toEqual([2, 12]);
  expect(log.isFull()).toBe(false);
});

test('a log continues if its last used segment is missing but the empty next one exists', () => {
  const bench = formatted();
  const { next, close } = written(bench, [700_000, 700_000, 10]);
  close();
  const segments = bench.disk.fileNames().filter((name) => name.startsWith('segment-'));
  expect(segments).toHaveLength(3);
  bench.clockwork.await((done) => bench.disk.remove(segments[1] ?? '', done));
  const { log } = unwrap(open(bench));
  const durable: number[] = [];
  for (const prepare of [next, ...chain([700_000, 700_000], 0, next)])
    log.append(prepare, () => void durable.push(prepare.header.op));
  bench.clockwork.run();
  expect(bench.fatal).toEqual([]);
  expect(durable).toEqual([4, 5, 6]);
});

test('a log without any segment file is refused with the name of the missing file', () => {
  const bench = formatted();
  written(bench, [10]).close();
  for (const file of bench.disk.fileNames().filter((name) => name.startsWith('segment-')))
    bench.clockwork.await((done) => bench.disk.remove(file, done));
  const opened = open(bench);
  expect(opened).toMatchObject({ ok: false, error: { kind: 'damaged', file: 'segment-00000001.wal' } });
});
