import { expect, test } from 'vitest';
import { encodeOutcomes } from '../../packages/wire/src/index.ts';
import { isErased } from '../src/checkers/replies.ts';

const rejected = (error, position = 1) => ({
  ok: false,
  position,
  error: { retryable: false, message: 'why', ...error },
});
const reused = { code: 'DuplicateIdempotencyId', idempotencyId: 'key', firstPosition: 1 };
const missing = { code: 'TableNotFound', tenantId: 1, table: 't' };

test('only a rejection that names no tenant may lose its details in a resent reply', () => {
  const accepts = (executed, sent) => isErased({ outcomes: [executed] }, encodeOutcomes([sent]));
  expect(accepts(rejected(reused), rejected({ ...reused, idempotencyId: '', message: 'erased' }))).toBe(true);
  expect(accepts(rejected(reused), rejected(reused, 2))).toBe(false);
  expect(accepts(rejected(reused), rejected({ ...reused, code: 'InvalidCommand', path: '' }))).toBe(false);
  expect(accepts(rejected(missing), rejected(missing))).toBe(true);
  expect(accepts(rejected(missing), rejected({ ...missing, table: '' }))).toBe(false);
});
