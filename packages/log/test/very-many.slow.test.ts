import { type Op, type Result } from '@kimberlite/base';
import { type LogError, verifyLog, type VerifyReport } from '@kimberlite/log';
import { expect, test } from 'vitest';
import { append, bench, chain, close, formatted, identity, open, present, recover, states, unwrap } from './harness.ts';

// Lists too long to pass as the arguments of one call.

test('a segment full of garbage is reported by verify, and its ops are faulty on open', () => {
  const b = formatted(1, { segmentBytes: 33_554_432, headerSlots: 16 });
  const prepares = chain([700_000, 20, 700_000]);
  const opened = unwrap(open(b));
  append(b, opened, prepares);
  close(b, opened);
  const file = 'segment-00000001.wal';
  const contents = b.disk.snapshot();
  const garbage = present(contents.get(file)).slice().fill(7, 4096);
  const hurt = bench(1, {}, new Map(contents).set(file, garbage));
  const report = unwrap(
    hurt.clockwork.await<Result<VerifyReport, LogError>>((done) =>
      verifyLog({ ...identity, disk: hurt.disk, running: false }, done),
    ),
  );
  expect(report.problems.filter(({ kind }) => kind === 'prepare').map(({ op }) => op)).toEqual([1, 2, 3]);
  expect(states(recover(unwrap(open(hurt))))).toEqual(['faulty', 'faulty', 'faulty']);
});

test('the log is trimmed while very many small prepares wait for space', () => {
  const b = formatted();
  const { log } = unwrap(open(b));
  const prepares = chain(new Array<number>(130_000).fill(100));
  const ignored = (): void => {};
  for (const prepare of prepares.slice(0, 20)) log.append(prepare, ignored);
  b.clockwork.run();
  b.disk.faults.capacityBytes = b.disk.usedBytes() + 1000;
  for (const prepare of prepares.slice(20)) log.append(prepare, ignored);
  b.clockwork.run();
  expect(log.isFull()).toBe(true);
  // The most that a replica keeps waiting.
  expect(log.waitingBytes()).toBeLessThan(33_554_432);
  log.trim(10 as Op, []);
  b.clockwork.run();
  expect(b.fatal).toEqual([]);
});
