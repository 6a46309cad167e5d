import { isNatural, ok } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { unpack } from '../src/encoding/msgpack.ts';
import { decodeQueryAnswer, encodeQueryAnswer, encodeQueryCall, readCallAnswer, readQueryCall } from '../src/index.ts';

/** The body cut at each byte, with one more byte, and with each byte replaced by each kind of token. */
function* variants(body: Uint8Array): Generator<Uint8Array> {
  yield Uint8Array.of(...body, 0);
  for (let at = 0; at < body.length; at++) {
    yield body.slice(0, at);
    for (const byte of [0, 0x90, 0xa0, 0xa1, 0xc0, 0xcb, 0xcc, 0xce, 0xcf, 0xd0, 0xd9, 0xdb, 0xff])
      yield body.with(at, byte);
  }
}

const cases = [
  [0, ''],
  [200, '\uFEFF"é"'],
  [70_000, 'x'.repeat(32)],
  [2 ** 40, 'x'.repeat(256)],
] as const;

test.each(cases)('an answer at %i is read as the general decoder reads it', (position, json) => {
  const body = encodeQueryAnswer(ok({ rows: [{ json }], position, timestamp: 1.8e15 }));
  expect(readCallAnswer(body)).toEqual({ json: new TextEncoder().encode(json), position, timestamp: 1.8e15 });
  for (const variant of variants(body)) {
    const read = readCallAnswer(variant);
    const text = read && Buffer.from(read.json).toString();
    if (text === null || text.includes('\uFFFD')) continue;
    expect(decodeQueryAnswer(variant).value.value).toEqual({
      ...read,
      json: undefined,
      rows: [{ json: text }],
      types: {},
    });
  }
});

test.each(cases)('a call of tenant %i is read as the general decoder reads it', (tenant, text) => {
  for (const given of [undefined, 'token']) {
    const body = encodeQueryCall({ tenantId: tenant, name: 'list', input: text, token: given });
    for (const variant of [body, ...variants(body)]) {
      const [tenantId, name, input, token] = variant[0] === body[0] ? (unpack(variant).value ?? []) : [];
      const isCall =
        isNatural(tenantId) && typeof name === 'string' && typeof input === 'string' && typeof token === typeof given;
      expect(readQueryCall(variant)).toEqual(isCall ? { tenantId, name, input, token } : null);
    }
  }
});
