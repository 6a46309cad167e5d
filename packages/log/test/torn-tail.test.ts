import type { Result } from '@kimberlite/base';
import { fileName, type LogError, type LogReader, openLogReader } from '@kimberlite/log';
import { expect, test } from 'vitest';
import { append, chain, close, formatted, identity, open, smallGeometry, unwrap } from './harness.ts';

const file = fileName('segment', 1);
const secondOp = 8192;
const zeros = new Uint8Array(512);

/** Acknowledges two small ops and `later`, zeroes their header block, and overwrites part of op 2. */
function readDamaged(at: number, bytes: Uint8Array, later = [10, 10], segmentBytes = smallGeometry.segmentBytes) {
  const b = formatted(1, { ...smallGeometry, segmentBytes });
  const opened = unwrap(open(b));
  append(b, opened, chain([10, 2000, ...later]));
  close(b, opened);
  b.clockwork.await((done) => b.disk.write(fileName('headers', 1), 4096, new Uint8Array(4096), done));
  b.clockwork.await((done) => b.disk.write(file, secondOp + at, bytes, done));
  return unwrap(
    b.clockwork.await<Result<LogReader, LogError>>((done) => openLogReader({ ...identity, disk: b.disk }, done)),
  );
}

test.each([
  ['a corrupt frame', () => readDamaged(5, Uint8Array.of(1))],
  ['a corrupt body', () => readDamaged(700, Uint8Array.of(1, 1))],
  ['a zeroed sector before a later segment', () => readDamaged(0, zeros, [600_000, 600_000])],
  ['a zeroed sector before more than one write', () => readDamaged(0, zeros, new Array(8).fill(2 ** 20), 9 * 2 ** 20)],
])('%s is damage, and the later ops are kept', (_, read) => {
  const reader = read();
  expect([...reader.headers.keys()].slice(0, 3)).toEqual([1, 3, 4]);
  expect(reader).toMatchObject({ cutOff: [], damagedGaps: [{ file, offset: secondOp, nextOp: 3 }] });
});

test.each([0, 1024])('a zeroed sector at %i may be a torn write, so the omitted ops are listed', (at) => {
  const reader = readDamaged(at, zeros);
  expect([...reader.headers.keys()]).toEqual([1]);
  expect(reader).toMatchObject({ cutOff: [{ op: 3 }, { op: 4 }], damagedGaps: [] });
});
