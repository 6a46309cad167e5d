import { op as toOp, type Result } from '@kimberlite/base';
import {
  type Disk,
  inspectSuperblock,
  type LogError,
  type LogReader,
  openLogReader,
  type SuperblockInspection,
  type VerifyReport,
  verifyLog,
} from '@kimberlite/log';
import { expect, test } from 'vitest';
import { append, type Bench, chain, close, formatted, identity, open, present, recover, unwrap } from './harness.ts';

// Inspects a directory after a power loss and before the next start. What the last write left after the end of the log
// was never acknowledged, and is not damage.

const verify = (b: Bench): VerifyReport =>
  unwrap(b.clockwork.await((done) => verifyLog({ ...identity, disk: b.disk, running: false }, done)));

const readerOf = (b: Bench): LogReader =>
  unwrap(b.clockwork.await<Result<LogReader, LogError>>((done) => openLogReader({ ...identity, disk: b.disk }, done)));

const sizes = [10, 5000, 9000, 300, 20_000, 64, 5000, 5000];

test('the remains of the last write are only a note, and a reader finds the log intact before them', () => {
  let notes = 0;
  let withoutBeginning = 0;
  const prepares = chain(sizes);
  for (let seed = 1; seed <= 150; seed++) {
    const b = formatted(seed);
    const opened = unwrap(open(b));
    recover(opened);
    const acknowledged: number[] = [];
    for (const prepare of prepares) opened.log.append(prepare, () => void acknowledged.push(prepare.header.op));
    for (let i = 0; i < seed % 47; i++) b.clockwork.step();
    b.disk.crash();
    const { problems, unfinished } = verify(b);
    expect(problems, `seed ${seed}`).toEqual([]);
    notes += unfinished.length;
    withoutBeginning += unfinished.filter(({ op }) => op === null).length;
    // There is no gap below any listed op, so a restore accepts the log.
    const ops = [...readerOf(b).headers.keys()].sort((x, y) => x - y);
    expect(ops, `seed ${seed}`).toEqual(ops.map((_, i) => i + 1));
    for (const op of acknowledged) expect(ops, `seed ${seed}`).toContain(op);
  }
  expect(notes).toBeGreaterThan(10);
  expect(withoutBeginning).toBeGreaterThan(10);
});

test('a superblock write interrupted by a crash is not damage', () => {
  let torn = 0;
  for (let seed = 1; seed <= 60; seed++) {
    const b = formatted(seed);
    const { log } = unwrap(open(b));
    // Mostly equal, like two successive states of a replica.
    for (const value of [1, 2]) {
      const payload = new Uint8Array(2000).fill(7).fill(value, 400, 1200);
      log.writeSuperblock(value, payload, () => {});
      for (let i = 0; i < (value === 1 ? 100 : seed % 7); i++) b.clockwork.step();
    }
    b.disk.crash();
    const { copies } = unwrap(
      b.clockwork.await<Result<SuperblockInspection, LogError>>((done) =>
        inspectSuperblock({ ...identity, disk: b.disk }, done),
      ),
    );
    torn += copies.filter(({ state }) => state === 'bad').length;
    expect(verify(b).problems, `seed ${seed}`).toEqual([]);
  }
  expect(torn).toBeGreaterThan(20);
});

test('a missing header record is damage if no crash can explain it', () => {
  const b = formatted();
  const opened = unwrap(open(b));
  append(b, opened, chain(new Array<number>(30).fill(700_000)));
  close(b, opened);
  for (const op of [2, 30]) {
    const file = op > 16 ? 'headers-00000002.wal' : 'headers-00000001.wal';
    const offset = 4096 + ((op - 1) % 16) * 256;
    b.clockwork.await<unknown>((done) => b.disk.write(file, offset, new Uint8Array(256), done));
  }
  expect(verify(b).problems).toMatchObject([{ kind: 'header-missing', op: 2 }]);
});

test('a reader does not mistake an old gap for a torn write', () => {
  for (const hides of ['trimmed', 'rotten'] as const) {
    const b = formatted(7);
    const prepares = chain([...sizes, ...new Array<number>(9).fill(10)]);
    const first = unwrap(open(b)).log;
    for (const prepare of prepares.slice(0, sizes.length)) first.append(prepare, () => {});
    for (let i = 0; i < 7; i++) b.clockwork.step();
    b.disk.crash();
    // Op 4 follows a gap, and opening writes its header record.
    const { log } = unwrap(open(b));
    expect([...readerOf(b).headers.keys()]).toEqual([1, 4]);
    if (hides === 'trimmed') log.trim(toOp(17), []);
    b.clockwork.run();
    const next = present(prepares.at(-1));
    let isAcknowledged = false;
    log.append(next, () => void (isAcknowledged = true));
    b.clockwork.run(() => isAcknowledged);
    if (hides === 'rotten') b.disk.flipBit('headers-00000001.wal', 4096 + 3 * 256 + 5, 1);
    b.disk.nextCrashKeeps = 'nothing';
    b.disk.crash();
    expect([...readerOf(b).headers.keys()], hides).toContain(next.header.op);
  }
});

test('a superblock copy that a running node is writing is read again', () => {
  const b = formatted();
  const opened = unwrap(open(b));
  b.clockwork.await<void>((done) => opened.log.writeSuperblock(1, new Uint8Array(9000).fill(9), () => done()));
  let reads = 0;
  const disk: Disk = Object.create(b.disk, {
    read: {
      value: (...[file, offset, lengthBytes, done]: Parameters<Disk['read']>) =>
        b.disk.read(file, offset, lengthBytes, (read) => {
          // Earlier reads identify the owner. This one sees a half-written copy.
          if (read.ok && file === 'superblock' && ++reads === 5) read.value.fill(1, 4096, 8192);
          done(read);
        }),
    },
  });
  const report = b.clockwork.await<Result<VerifyReport, LogError>>((done) =>
    verifyLog({ ...identity, disk, running: true }, done),
  );
  expect(unwrap(report).problems).toEqual([]);
  expect(reads).toBe(9);
});

test('a running node may trim its log while it is verified', () => {
  for (let after = 1; after < 40; after += 8) {
    const b = formatted();
    const opened = unwrap(open(b));
    append(b, opened, chain(new Array<number>(40).fill(200_000)));
    let reads = 0;
    const disk: Disk = Object.create(b.disk, {
      read: {
        value: (...args: Parameters<Disk['read']>) => {
          if (reads++ === after) opened.log.trim(toOp(30), []);
          b.disk.read(...args);
        },
      },
    });
    const report = b.clockwork.await<Result<VerifyReport, LogError>>((done) =>
      verifyLog({ ...identity, disk, running: true }, done),
    );
    expect(report, `after ${after} reads`).toMatchObject({ ok: true, value: { problems: [] } });
  }
});
