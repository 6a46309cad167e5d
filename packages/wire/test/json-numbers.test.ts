import fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseJson, parseJsonOrLines } from '../src/index.ts';

const seeded = { seed: 1, numRuns: 500 };

test.each([
  '0.1',
  '-0',
  '0e999',
  '1.50000000000000000000',
  '1E+2',
  '-12.5e-3',
  '9007199254740992',
  '100000000000000000000000',
  '0.10000000000000001',
  '1.9999999999999998E23',
  '5e-324',
  '1.000000000000000056e-01',
  // C's print of 600.000030517578125, which is a tie.
  '600.00003051757812',
])('%s is accepted', (number) => {
  expect(parseJson(`{"a":[${number}]}`)).toEqual({ ok: true, value: { a: [Number(number)] } });
});

test.each([
  '9007199254740993',
  '9007199254740993.0',
  '-1234567890123456789',
  // A double holds this one, but prints it as 1234567890123456800.
  '1234567890123456768',
  '1.234567890123456789e18',
  '0.1234567890123456789',
  '1.00000000000000001',
  '99999999.999999999',
  '1e400',
  '1e-400',
])('%s is refused', (number) => {
  const error = expect.stringContaining(`the number ${number} would become ${Number(number)}; write it as a string`);
  expect(parseJson(`{"a":[1,"\\\\",${number}]}`)).toEqual({ ok: false, error });
});

test('every double is accepted, in its shortest form and with 17 digits', () => {
  const check = (value: number): boolean => parseJson(`[${value},${value.toExponential(16)}]`).ok;
  fc.assert(fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), check), seeded);
});

test('an integer is refused exactly if it would be printed as another', () => {
  const check = (int: bigint): boolean => parseJson(`${int}`).ok === (String(Number(int)) === `${int}`);
  fc.assert(fc.property(fc.bigInt(-(2n ** 64n), 2n ** 64n), check), seeded);
});

test('digits in strings are text, whatever is escaped around them', () => {
  const texts = fc.array(fc.string({ unit: fc.constantFrom('"', '\\', '9007199254740993', '1e999', ' ') }));
  const check = (strings: string[]): boolean => {
    const json = JSON.stringify(strings);
    return parseJson(json).ok && !parseJson(`[${json},1e999]`).ok;
  };
  fc.assert(fc.property(texts, check), seeded);
});

test('an error repeats only the start of a long number', () => {
  const parsed = parseJson(`0.${'0'.repeat(1_000_000)}1`);
  expect(parsed).toEqual({ ok: false, error: expect.stringMatching(/^.{50,200}$/) });
});

test('JSON lines name the line of a rounded number, and stop at their limit', () => {
  const error = expect.stringMatching(/^Line 1: .*1e999/);
  expect(parseJsonOrLines('{"a":1e999}\n{}')).toEqual({ ok: false, error });
  expect(parseJsonOrLines('1\n\n2\n{', 2)).toEqual({ ok: true, value: [1, 2] });
  expect(parseJsonOrLines(' ').ok).toBe(false);
});
