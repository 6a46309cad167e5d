import { type Column, type ColumnType, keyBytesMax, type Value } from '../../src/index.ts';
import type { Draw } from './draw.ts';

/**
 * Edge cases: the extremes of each type, adjacent values, equivalent forms (signed zero, an int as text, bytes as
 * base64), and text too long for a key. There are few, so that rows often share values.
 */
const oddValues: Readonly<Record<ColumnType, readonly Value[]>> = {
  int: [
    ...[0, -0, 1, -1, 2, 3, 255, 256, Number.MAX_SAFE_INTEGER, 2n ** 60n],
    ...['9223372036854775807', '-9223372036854775808'],
  ],
  float: [0, -0, 1.5, -1.5, 1e300, -1e300, 5e-324, 0.1, 0.2, 3],
  text: [
    ...['', 'a', 'ab', 'b', 'a\u0000', '\u0000', '\uffff', '\u{1f600}', 'é', 'a\u0001', '\ud7ff', 'zz'],
    'x'.repeat(keyBytesMax),
  ],
  bytes: ['', 'AA==', 'AAE=', '/w==', '//8=', new Uint8Array([0, 255]), new Uint8Array([1])],
  bool: [true, false],
  timestamp: [0, -1, '2026-11-23T07:05:09Z', '12', 5],
  json: [{ a: 1, '10': [null], '9': 'x' }, [], 'x', 5, false, { b: { c: 'é' } }],
  decimal: [0, '-0.0', 9, '10', '10.00', '10.05', 0.1, '-9', -10.5, '1e-38', '9'.repeat(38), '-999999999999.99'],
  uuid: [...'09aAf'].map((digit) => 'xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx'.replaceAll('x', digit)),
};

export const columnTypes = Object.keys(oddValues) as readonly ColumnType[];

export const oddValue = (draw: Draw, type: ColumnType): Value => draw.oneOf(oddValues[type]);

/** A valid value for the column. */
export const valueFor = (draw: Draw, { type, nullable }: Column): Value =>
  nullable && draw.chance(0.25) ? null : oddValue(draw, type);
