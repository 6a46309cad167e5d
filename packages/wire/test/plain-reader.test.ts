import fc from 'fast-check';
import { expect, it } from 'vitest';
import { decodeCommands, decodeQueryAnswer, encodeCommands, encodeQueryAnswer } from '../src/index.ts';
import * as browserEngine from '../src/encoding/browser-msgpack-engine.ts';
import { decodeChanges, encodeCallResult } from '../src/client/changes.ts';
import { decodeText } from '../src/encoding/browser-decode-text.ts';
import { decodeText as decodeOnNode } from '../src/encoding/decode-text.ts';
import { decodeCallResults, decodeFunctionAnswer } from '../src/client/function-bodies.ts';
import { unpack as unpackInBrowser } from '../src/encoding/browser-unpack-message.ts';
import { pack, unpack } from '../src/encoding/msgpack.ts';

const mark = '\ufeff';

it.each([0, 1, 61, 62, 200, 5000])('a text keeps the U+FEFF it begins with, before %i other characters', (length) => {
  const text = `${mark}${'a'.repeat(length)}`;
  expect(unpack(pack(text))).toEqual({ ok: true, value: text });
  const insert = { type: 'Insert', tenantId: 1, table: 't', row: { id: 1, text } } as const;
  expect(decodeCommands(encodeCommands([insert]))).toEqual({ ok: true, value: [insert] });
});

const leaf = fc.oneof(
  fc.constantFrom(null, true, false),
  fc.maxSafeInteger(),
  fc.integer({ min: -40_000, max: 70_000 }),
  fc.double({ noNaN: true }).map((n) => (Object.is(n, -0) ? 0 : n)),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 64n - 1n }),
  fc.string({ maxLength: 300, unit: 'grapheme' }),
  fc.uint8Array({ maxLength: 300 }),
);
const { value } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { depthSize: 'small' },
    leaf,
    fc.array(tie('value'), { maxLength: 20 }),
    fc.dictionary(
      fc.string({ maxLength: 40, unit: 'grapheme' }).filter((key) => key !== '__proto__'),
      tie('value'),
      { maxKeys: 20, noNullPrototype: true },
    ),
  ),
}));

it('other values beside such a text are read unchanged', () => {
  fc.assert(
    fc.property(value, (beside) => {
      const alone = unpack(pack([beside, '']));
      const marked = unpack(pack([beside, mark]));
      expect(alone).toEqual({ ok: true, value: [beside, ''] });
      expect(marked).toEqual({ ok: true, value: [beside, mark] });
    }),
    { numRuns: 300 },
  );
});

it('the browser engine and msgpackr read what the other writes', () => {
  fc.assert(
    fc.property(value, fc.constantFrom(0, 16), (sent, reservedBytes) => {
      expect(unpack(browserEngine.write(sent, reservedBytes).subarray(reservedBytes))).toEqual({
        ok: true,
        value: sent,
      });
      expect(browserEngine.read(pack(sent), true)).toEqual(sent);
    }),
    { numRuns: 300 },
  );
});

it('a browser accepts exactly the bytes that Node does', () => {
  const expectSame = (bytes: Uint8Array, valuesMax?: number): void => {
    const expected = unpack(bytes, valuesMax);
    expect(unpackInBrowser(bytes, valuesMax)).toEqual(expected.ok ? expected : { ok: false, error: expect.anything() });
  };
  for (let depth = 60; depth < 70; depth++) expectSame(Uint8Array.of(...Array(depth).fill(0x91), 0x90));
  for (let token = 0; token < 256; token++)
    for (let length = 0; length < 10; length++) expectSame(Uint8Array.of(token, ...Array(length).fill(0)));
  expectSame(pack(JSON.parse('{"__proto__":1}')));
  fc.assert(
    fc.property(value, fc.nat(), fc.nat(255), fc.integer({ min: 1, max: 40 }), (sent, at, byte, valuesMax) => {
      const bytes = pack(sent).slice();
      expectSame(bytes, valuesMax);
      expectSame(bytes.subarray(0, at % bytes.length));
      expectSame(bytes.with(at % bytes.length, byte));
    }),
    { numRuns: 300 },
  );
});

it('the answer of a function decodes as any other, and no value makes its decoder throw', () => {
  const error = { code: 'FunctionFailed', message: 'no', retryable: false };
  for (const answer of [
    { ok: true, value: { rows: [{ json: '' }], position: 3, timestamp: 4 } },
    { ok: false, error },
  ]) {
    const body = encodeQueryAnswer(answer);
    expect(decodeFunctionAnswer(body)).toEqual(decodeQueryAnswer(body));
  }
  fc.assert(fc.property(value, (sent) => !decodeFunctionAnswer(pack([0, 0, sent, 0, -1, 0, 0])).ok));
});

it('a browser decodes the same texts as Node', () => {
  const piece = fc.constantFrom(
    [0x61],
    [0xef, 0xbb, 0xbf],
    [0xed, 0xa0],
    [0x80],
    [0xc0],
    [0xc3],
    [0xf0, 0x9f, 0x98],
    [0xf4, 0x90],
  );
  const agree = (pieces) => {
    const bytes = Uint8Array.from([0xff, ...pieces.flat(), 0x80]);
    expect(decodeText(bytes, 1, bytes.length - 1)).toBe(decodeOnNode(bytes, 1, bytes.length - 1));
  };
  fc.assert(fc.property(fc.array(piece, { maxLength: 4 }), agree), { seed: 1, numRuns: 1_000 });
});

it('the small decoder of live results agrees with that of changes, and never throws', () => {
  for (const body of [encodeCallResult(7, { json: '1' }), encodeCallResult(2 ** 50, { error: '{}' }), new Uint8Array()])
    expect(decodeCallResults(body).value).toEqual(
      decodeChanges(body).value.map(({ position, after }) => ({ position, after })),
    );
  const decodes = (sent) => [sent, [0, sent], [0, [sent]]].every((body) => 'ok' in decodeCallResults(pack(body)));
  fc.assert(fc.property(value, decodes), { seed: 1 });
});
