import { gzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { shrinkBufferPool } from '../src/buffer-pool.ts';

it('a small buffer or compressed copy holds on to little memory', () => {
  const { poolSize } = Buffer;
  onTestFinished(() => void (Buffer.poolSize = poolSize));
  shrinkBufferPool();
  // The first ones use up the present pool.
  const last = Array.from({ length: 100 }, () => Buffer.allocUnsafe(1000))[99];
  expect(last.buffer.byteLength).toBeLessThan(9000);
  expect(gzipSync('text').buffer.byteLength).toBeLessThanOrEqual(16_384);
});
