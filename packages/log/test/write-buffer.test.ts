import { expect, it } from 'vitest';
import { WriteBuffer } from '../src/write/write-buffer.ts';

it('reuses its memory, and leaves nothing of an earlier write in the padding of the next', () => {
  const buffer = new WriteBuffer();
  const first = buffer.take(16).fill(7);
  const second = buffer.take(8);
  expect(second.buffer).toBe(first.buffer);
  expect(second).toEqual(new Uint8Array(8));
  expect(buffer.take(16)).toEqual(new Uint8Array(16));
});

it('does not keep the memory of a very large write', () => {
  const buffer = new WriteBuffer();
  const large = buffer.take(8_388_608);
  expect(buffer.take(8).buffer === large.buffer).toBe(false);
});
