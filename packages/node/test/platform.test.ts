import { execFileSync } from 'node:child_process';
import { closeSync, constants, mkdtempSync, openSync, readSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32, decodeUtf8, encodeUtf8, isUtf8, sha256Hasher } from '@kimberlite/base';
import { longText } from '@kimberlite/base/internal';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createClock } from '../src/platform/clock.ts';
import { createLogger, openLogStream } from '../src/logging/logger.ts';
import { decodeNatively, nodeCrc32, nodeDecodeText, nodeHasher } from '../../node-base/src/checksums.ts';
import { threadCpuMs } from '../../app-runtime/src/containment/thread-time.ts';
import { backgroundSlackMs, NodeTimers } from '../src/platform/timers.ts';
import { truncateUtf8 } from '../../node-base/src/truncate-utf8.ts';
import { eventually } from './eventually.ts';

describe('native checksums', () => {
  it.each([0, 1, 55, 56, 64, 65, 4096, 100_001])('equal the portable ones for %i bytes', (length) => {
    const bytes = Uint8Array.from({ length }, (_, i) => (i * 31 + 7) & 255);
    expect(nodeHasher(bytes)).toBe(sha256Hasher(bytes));
    expect(nodeCrc32(bytes)).toBe(crc32(bytes));
    expect(nodeCrc32(bytes, 12_345)).toBe(crc32(bytes, 12_345));
    expect(nodeHasher(bytes.subarray(1))).toBe(sha256Hasher(bytes.slice(1)));
  });
});

describe('native text decoding', () => {
  const texts = [
    '',
    'x'.repeat(47),
    'x'.repeat(48),
    'x'.repeat(5000),
    `${'é'.repeat(30)}\ufeff`,
    `\ufeff${'a'.repeat(60)}`,
    '🦜'.repeat(40),
    '\ufffd'.repeat(40),
  ];
  it.each(texts)('equals the portable decoder: %s', (text) => {
    const bytes = encodeUtf8(`<${text}>`);
    expect(nodeDecodeText(bytes, 1, bytes.length - 1)).toBe(text);
    expect(decodeUtf8(bytes, 1, bytes.length - 1)).toBe(text);
  });
  it('refuses what the portable decoder refuses', () => {
    // Cut off, overlong, a surrogate, beyond the last code point, a stray continuation.
    for (const bad of [
      [0xe2, 0x82],
      [0xc0, 0x80],
      [0xe0, 0x80, 0x80],
      [0xed, 0xa0, 0x80],
      [0xf4, 0x90, 0x80, 0x80],
      [0x80],
      [0xff],
    ]) {
      for (const at of [0, 20, 60]) {
        const bytes = Uint8Array.from({ length: 80 }, () => 0x61);
        bytes.set(bad, at);
        const end = bad.length === 2 && bad[0] === 0xe2 ? at + 2 : 80;
        expect(decodeUtf8(bytes, 0, end)).toBe(undefined);
        expect(nodeDecodeText(bytes, 0, end)).toBe(undefined);
        expect(nodeDecodeText(bytes, 0, 60 + (at === 60 ? 20 : 0)) === undefined).toBe(true);
      }
    }
  });
  it('agrees with `isUtf8` on a stray byte at any place of ASCII text', () => {
    for (let at = 0; at < 40; at++) {
      const bytes = Uint8Array.from({ length: 40 }, (_, i) => (i === at ? 0x80 : 0x61));
      expect([isUtf8(bytes, 0, 40), isUtf8(bytes, 0, at), isUtf8(bytes, at + 1, 40)]).toEqual([false, true, true]);
    }
  });
  it('takes over the long texts of a process', () => {
    const before = { ...longText };
    onTestFinished(() => void Object.assign(longText, before));
    decodeNatively();
    const native = vi.spyOn(longText, 'decode');
    for (const text of texts) expect(decodeUtf8(encodeUtf8(`<${text}`), 1)).toBe(text);
    expect(decodeUtf8(Uint8Array.from({ length: 200 }, (_, i) => (i === 150 ? 0xff : 0x61)))).toBe(undefined);
    expect(native).toHaveBeenCalledTimes(8);
  });
  it('equals the portable decoder on random bytes', () => {
    let seed = 7;
    for (let round = 0; round < 3000; round++) {
      const bytes = Uint8Array.from({ length: 64 }, (_, i) => {
        seed = (Math.imul(seed, 1_103_515_245) + 12_345) >>> 0;
        const byte = seed >>> 24;
        return i % 9 === 8 && round % 2 === 0 ? byte : byte & 0x7f;
      });
      expect(nodeDecodeText(bytes, 0, 64)).toBe(decodeUtf8(bytes, 0, 64));
    }
  });
});

describe('clock', () => {
  it('stays within a millisecond of the wall clock, follows its jumps, and has microseconds', () => {
    let wallMs = 1_700_000_000_000;
    let monotonicMs = 5;
    const clock = createClock(
      () => Math.floor(wallMs),
      () => monotonicMs,
    );
    const seen: number[] = [];
    const check = (): void => {
      const { realtimeUs, monotonicUs } = clock.read();
      expect(monotonicUs).toBe(Math.floor(monotonicMs * 1000));
      expect(Math.abs(realtimeUs - Math.floor(wallMs) * 1000)).toBeLessThan(1000);
      seen.push(realtimeUs);
    };
    for (let i = 0; i < 100; i++) {
      check();
      wallMs += 0.0371;
      monotonicMs += 0.0371;
    }
    expect(new Set(seen).size).toBe(100);
    wallMs -= 3_600_000;
    check();
    wallMs += 7_200_000;
    check();
  });
});

describe('timers', () => {
  it('fire once, replace each other by name, and can be cancelled', async () => {
    const fired: string[] = [];
    const timers = new NodeTimers((name) => fired.push(name));
    timers.set('heartbeat', 1);
    timers.set('heartbeat', 2);
    timers.set('repair', 1);
    timers.cancel('repair');
    timers.set('ping', 10);
    await eventually('the last one fired', () => fired.includes('ping'));
    expect(fired).toEqual(['heartbeat', 'ping']);
    timers.set('prepare', 0);
    timers.close();
    timers.set('prepare', 0);
    timers.set('abdicate', 1);
    let deferred = false;
    timers.defer(() => {
      deferred = true;
    });
    await eventually('the deferred callback ran', () => deferred);
    expect(fired).toHaveLength(2);
  });

  it('postpone a timeout without replacing it each time, and fire when the last delay is over', () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const platform = vi.spyOn(globalThis, 'setTimeout');
    const fired: string[] = [];
    const timers = new NodeTimers((name) => fired.push(name));
    for (let i = 0; i < 50; i++) {
      vi.advanceTimersByTime(1);
      timers.set('heartbeat-timeout', 200);
    }
    expect(platform).toHaveBeenCalledTimes(1);
    platform.mockRestore();
    vi.advanceTimersByTime(199);
    expect(fired).toEqual([]);
    vi.advanceTimersByTime(2);
    expect(fired).toEqual(['heartbeat-timeout']);
  });

  it('start audit slices only while a steady caller waits anyway, and go on without it', async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const startMs = performance.now();
    const firedMs: number[] = [];
    const timers = new NodeTimers(() => {
      firedMs.push(performance.now() - startMs);
      timers.set('audit', 250);
    });
    timers.set('audit', 250);
    for (let call = 0; call < 80; call++) {
      vi.advanceTimersByTime(6);
      timers.fireIfDue('audit');
      vi.advanceTimersByTime(1);
      timers.noteCallWaits();
      await new Promise((resolve) => process.nextTick(resolve));
    }
    expect(firedMs).toEqual([36 * 7, 72 * 7]);
    vi.advanceTimersByTime(2 * (250 + backgroundSlackMs));
    expect(firedMs).toHaveLength(4);
    timers.close();
  });

  it('run background work with the next other work, or alone after a short wait', () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const fired: string[] = [];
    const timers = new NodeTimers((name) => fired.push(name));
    timers.set('ping', 500);
    timers.set('audit', 1000);
    timers.set('heartbeat', 540);
    vi.advanceTimersByTime(539);
    expect(fired).toEqual([]);
    vi.advanceTimersByTime(2);
    expect(fired).toEqual(['heartbeat', 'ping']);
    vi.advanceTimersByTime(460 + backgroundSlackMs);
    expect(fired).toEqual(['heartbeat', 'ping', 'audit']);
  });

  it('handle input that arrived during a stall before an overdue timeout', async () => {
    const { createServer, connect } = await import('node:net');
    const fired: string[] = [];
    const timers = new NodeTimers((name) => fired.push(name));
    let received = 0;
    const server = createServer((socket) => {
      socket.on('data', () => {
        received += 1;
        timers.set('heartbeat-timeout', 60_000);
      });
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const address = server.address();
    const client = connect(address !== null && typeof address === 'object' ? address.port : 0, '127.0.0.1');
    await new Promise<void>((resolve) => client.once('connect', () => resolve()));
    client.write('first');
    await eventually('the connection works', () => received === 1);
    timers.set('heartbeat-timeout', 5);
    client.write('a heartbeat');
    // Stall the process until the timeout is overdue.
    const until = performance.now() + 30;
    while (performance.now() < until);
    await eventually('it was received', () => received === 2);
    let polls = 0;
    await eventually('ten polls passed', () => ++polls > 10);
    expect(fired).toEqual([]);
    timers.close();
    client.destroy();
    server.close();
  });
});

describe('logger', () => {
  it('does not block on a stalled reader, and delivers every line once it resumes', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'kimberlite-logger-'));
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
    const pipe = join(directory, 'pipe');
    execFileSync('mkfifo', [pipe]);
    const fd = openSync(pipe, constants.O_RDWR | constants.O_NONBLOCK);
    onTestFinished(() => closeSync(fd));
    const logger = createLogger({ level: 'info', replica: 0, position: () => undefined, to: openLogStream(fd) });
    // More than a pipe holds.
    const count = 1000;
    for (let line = 0; line < count; line++) logger.write('info', 'x'.repeat(200), { line });
    const bytes = Buffer.alloc(65_536);
    let text = '';
    await eventually('all of it is there', () => {
      try {
        text += bytes.toString('latin1', 0, readSync(fd, bytes));
      } catch {
        // Nothing to read now.
      }
      return text.split('\n').length > count;
    });
    const lines = text.trimEnd().split('\n');
    expect(lines.map((line) => (JSON.parse(line) as { line: number }).line)).toEqual([...lines.keys()]);
  });

  it('adds replica, view and op to each line, unless the line has its own', () => {
    const lines: string[] = [];
    const logger = createLogger({
      level: 'info',
      replica: 2,
      position: () => ({ view: 7, op: 40 }),
      to: { write: (line) => void lines.push(line) },
    });
    logger.write('info', 'here', { peer: 1 });
    logger.write('warn', 'there', { view: 8 });
    logger.write('debug', 'unheard', {});
    const [first, second] = lines.map((line) => JSON.parse(line) as Record<string, unknown>);
    expect(first).toMatchObject({ level: 'info', replica: 2, view: 7, op: 40, msg: 'here', peer: 1 });
    expect(second).toMatchObject({ level: 'warn', view: 8, op: 40, msg: 'there' });
    expect(lines).toHaveLength(2);
    logger.write('info', 'later', { view: 50_000_000_002 });
    expect(JSON.parse(lines[2] ?? '')).toMatchObject({ view: 50_000_000_002, epoch: 5, viewInEpoch: 2 });
    expect(lines[1]?.match(/"view"/g)).toHaveLength(1);
  });
});

it('text is truncated at a character boundary', () => {
  expect(truncateUtf8('é'.repeat(10), 20)).toBe('é'.repeat(10));
  expect(truncateUtf8('é'.repeat(11), 20)).toBe(`${'é'.repeat(8)}…`);
  expect(new TextEncoder().encode(truncateUtf8('😀'.repeat(50), 123)).length).toBeLessThanOrEqual(123);
});

it("reading the thread's CPU time keeps the result of an interrupted stat", () => {
  const { statValues } = process.binding('fs');
  statSync('.');
  const before = [...statValues];
  expect(threadCpuMs()).toBeGreaterThan(0);
  expect([...statValues]).toEqual(before);
});

it("an application that replaces process.threadCpuUsage does not change its handlers' clock", () => {
  const replaced = vi.spyOn(process, 'threadCpuUsage').mockReturnValue({ user: 0, system: 0 });
  onTestFinished(() => replaced.mockRestore());
  expect(threadCpuMs()).toBeGreaterThan(0);
});
