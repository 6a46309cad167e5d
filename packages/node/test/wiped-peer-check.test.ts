import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';
import { WipedPeerCheck } from '../src/peers/wiped-peer-check.ts';
import { RecordingLogger } from './records.ts';

const directory = mkdtempSync(join(tmpdir(), 'kimberlite-wiped-peer-'));
afterAll(() => rmSync(directory, { recursive: true }));

const open = (): WipedPeerCheck => new WipedPeerCheck(directory, new RecordingLogger(), 3);

it('a lower view is refused unless the incarnation is newer, also after a restart', async () => {
  const first = open();
  expect(first.problem(2, { incarnation: 0, view: 0 })).toBe(null);
  first.record(2, { incarnation: 0, view: 4 });
  first.record(2, { incarnation: 0, view: 9 });
  first.record(2, { incarnation: 0, view: 7 });
  expect(first.problem(2, { incarnation: 0, view: 9 })).toBe(null);
  expect(first.problem(2, { incarnation: 0, view: 8 })).toMatch(/kimberlite recover/);
  expect(first.problem(1, { incarnation: 0, view: 0 })).toBe(null);
  await first.close();

  const again = open();
  expect(again.problem(2, { incarnation: 0, view: 0 })).toMatch(/view 0, was view 9/);
  // A replacement gets its own view (Table H, replica replacement), which may be below the lost replica's highest.
  expect(again.problem(2, { incarnation: 1, view: 6 })).toBe(null);
  again.record(2, { incarnation: 1, view: 6 });
  expect(again.problem(2, { incarnation: 0, view: 12 })).toMatch(/another machine/);
  await again.close();
});

it('the original group size follows the configuration until a peer connects, and is then fixed', async () => {
  const own = join(directory, 'founded');
  mkdirSync(own);
  const configured = (count: number): WipedPeerCheck => new WipedPeerCheck(own, new RecordingLogger(), count);
  expect(configured(5).founded).toBe(5);
  const corrected = configured(3);
  corrected.record(2, { incarnation: 0, view: 20 });
  await corrected.close();
  expect(configured(5).founded).toBe(3);
  expect(configured(5).problem(2, { incarnation: 0, view: 19 })).toMatch(/was view 20/);
});

it('the initial state is saved even before a peer connects', async () => {
  const own = join(directory, 'began');
  mkdirSync(own);
  const first = new WipedPeerCheck(own, new RecordingLogger(), 3);
  expect(first.origin()).toEqual({});
  first.begin('op 9 (ab)');
  await first.close();
  const again = new WipedPeerCheck(own, new RecordingLogger(), 5);
  again.begin('nothing');
  expect([again.origin(), again.founded]).toEqual([{ began: 'op 9 (ab)' }, 5]);
});

it('the first op is saved, and is adopted only from the first peer that connects', async () => {
  const own = join(directory, 'first-op');
  mkdirSync(own);
  const late = new WipedPeerCheck(own, new RecordingLogger(), 3);
  late.record(1, { incarnation: 0, view: 5, firstOp: 'ab' });
  late.record(2, { incarnation: 0, view: 5, firstOp: 'cd' });
  await late.close();
  expect(new WipedPeerCheck(own, new RecordingLogger(), 3).origin()).toEqual({ firstOp: 'ab' });
  rmSync(join(own, 'peers.json'));
  const early = new WipedPeerCheck(own, new RecordingLogger(), 3);
  early.record(1, { incarnation: 0, view: 0 });
  early.record(2, { incarnation: 0, view: 5, firstOp: 'cd' });
  expect(early.origin()).toEqual({});
  await early.close();
});

it('a failed save is retried', async () => {
  const own = join(directory, 'full');
  // Makes the save fail, as a full disk would.
  mkdirSync(join(own, 'peers.json.new'), { recursive: true });
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  try {
    const logger = new RecordingLogger();
    const full = new WipedPeerCheck(own, logger, 3);
    full.record(2, { incarnation: 0, view: 7 });
    await vi.waitFor(() => expect(logger.text('warn')).toContain('cannot save the peer history'), 30_000);
    rmSync(join(own, 'peers.json.new'), { recursive: true });
    vi.advanceTimersByTime(10_000);
    await full.close();
  } finally {
    vi.useRealTimers();
  }
  expect(new WipedPeerCheck(own, new RecordingLogger(), 3).problem(2, { incarnation: 0, view: 6 })).toMatch(
    /was view 7/,
  );
});

it('a flipped bit anywhere resets the history, and locks out no replica', async () => {
  const one = open();
  one.record(2, { incarnation: 0, view: 3 });
  await one.close();
  const path = join(directory, 'peers.json');
  const bytes = readFileSync(path);
  for (let at = 0; at < bytes.length * 8; at++) {
    const flipped = Buffer.from(bytes);
    flipped.writeUInt8(flipped.readUInt8(at >> 3) ^ (1 << (at & 7)), at >> 3);
    writeFileSync(path, flipped);
    expect(open().problem(2, { incarnation: 0, view: 3 })).toBe(null);
  }
});

it.each(['', '{', '[1]', '{"checksum":"","replicas":[{"incarnation":-1,"view":0}]}', '{"length":3}'])(
  'starts empty from a damaged file: %s',
  (text) => {
    writeFileSync(join(directory, 'peers.json'), text);
    expect(open().problem(2, { incarnation: 0, view: 0 })).toBe(null);
  },
);
