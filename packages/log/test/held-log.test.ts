import { pipelineMax } from '@kimberlite/base';
import { type LogHold, openLog } from '@kimberlite/log';
import { expect, test } from 'vitest';
import { append, chain, close, formatted, identity, recover, smallGeometry, unwrap } from './harness.ts';

// Eleven prepares fill a log file, and sixteen a headers file.
const prepares = chain(new Array(80).fill(100_000));
const opsFrom = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, i) => first + i);

function heldLog(appended = prepares, trimmedAt = 61) {
  const b = formatted();
  const hold = { afterOp: 0 as number | null, bytesMax: Infinity, erasedOp: 0 };
  const open = (given?: LogHold) => {
    const options = { ...identity, disk: b.disk, hold: given, onFatal: (error) => expect.fail(error.message) };
    const made = unwrap(b.clockwork.await((done) => openLog(options, done)));
    recover(made);
    return made;
  };
  let opened = open(hold);
  const trim = (op: number) => {
    opened.log.trim(op, []);
    b.clockwork.run();
  };
  append(b, opened, appended);
  trim(trimmedAt);
  return {
    disk: b.disk,
    hold,
    trim,
    sizeBytes: () => opened.log.held.sizeBytes(),
    isTrimmed: (file: string) => opened.log.held.isTrimmed(file),
    erase: (op: number) => b.clockwork.await((done) => opened.log.erase({ op, view: 0 }, done)),
    read(first: number, isCommitted = (_header) => false): number[] {
      const wanted = { first, opsMax: 20, bytesMax: Infinity, isCommitted };
      return b.clockwork.await((done) => opened.log.held.read(wanted, done)).map(({ header }) => header.op);
    },
    change(changes: Partial<LogHold>) {
      Object.assign(hold, changes);
      opened.log.held.release();
      b.clockwork.run();
    },
    reopen(given?: LogHold) {
      close(b, opened);
      b.disk.crash();
      opened = open(given);
    },
  };
}

test('trimmed ops stay readable across a restart, until they are no longer wanted', () => {
  const log = heldLog();
  log.reopen(log.hold);
  expect(log.read(1)).toEqual(opsFrom(1, 20));
  log.change({ afterOp: 31 });
  expect(log.read(32)).toEqual(opsFrom(32, 51));
  log.change({ afterOp: 60 });
  expect([log.sizeBytes(), log.read(32)]).toEqual([0, []]);
});

test('a held file counts as trimmed, and the first file of the log does not', () => {
  const files = ['segment-00000005.wal', 'segment-00000006.wal', 'superblock'];
  expect(files.map(heldLog().isTrimmed)).toEqual([true, false, false]);
});

test('opening without a hold deletes the held files', () => {
  const log = heldLog();
  expect(log.read(1)).not.toEqual([]);
  log.reopen();
  expect(log.read(1)).toEqual([]);
});

test('beyond the bound the oldest files go, and the rest stays readable', () => {
  const log = heldLog();
  const bytesMax = 2.5 * smallGeometry.segmentBytes;
  log.change({ bytesMax });
  expect(log.sizeBytes()).toBeLessThanOrEqual(bytesMax);
  expect([log.read(33), log.read(34)]).toEqual([[], opsFrom(34, 53)]);
  expect([...log.disk.snapshot().keys()]).not.toContain('headers-00000001.wal');
});

test('an erasure deletes the held files, but its repetition after a restart does not', () => {
  const log = heldLog(prepares, 23);
  expect(log.erase(22)).toBe(true);
  expect([log.sizeBytes(), log.read(17)]).toEqual([0, []]);
  log.trim(61);
  log.reopen(log.hold);
  expect(log.erase(22)).toBe(true);
  expect(log.read(23)).toEqual(opsFrom(23, 42));
});

test('prepares that a later view may have replaced are not read', () => {
  // As state sync leaves it: ops 18 to 20 were never committed.
  const stale = chain([1, 1, 1], 0, prepares[16]);
  const log = heldLog([...prepares.slice(0, 17), ...stale, ...prepares.slice(20)]);
  expect(log.read(1)).toEqual(opsFrom(1, 20 - pipelineMax));
  expect(log.read(1, ({ op }) => op === 17)).toEqual(opsFrom(1, 17));
  expect(log.read(18)).toEqual([]);
});
