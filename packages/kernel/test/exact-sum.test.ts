import fc from 'fast-check';
import { expect, test } from 'vitest';
import { pack } from '../../language/src/packed/packed.ts';
import { ExactSum } from '../src/aggregates/exact-sum.ts';

const finite = fc.oneof(
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.constantFrom(0, 0.1, 0.2, -0.3, 1e300, -1e300, 5e-324, 2.2250738585072014e-308, 1e-310, 2 ** 53, 1.5),
);

function sumOf(values: readonly (number | bigint)[]): ExactSum {
  const sum = new ExactSum();
  for (const value of values) sum.add(value);
  return sum;
}

/** A copy holds its value as a bigint, so it is rounded by other code. */
const bothForms = (values: readonly number[]): ExactSum[] => [sumOf(values), sumOf(values).copy()];

test('the sum of one value is exactly that value', () => {
  fc.assert(
    fc.property(finite, (value) => {
      for (const sum of bothForms([value])) expect(sum.toFloat()).toBe(value + 0);
    }),
    { numRuns: 2000 },
  );
});

test('the order of terms does not matter, and subtracting a term undoes it exactly', () => {
  fc.assert(
    fc.property(
      fc.array(finite, { minLength: 1, maxLength: 30 }),
      fc.array(finite, { maxLength: 30 }),
      (kept, gone) => {
        const sum = sumOf([...gone, ...kept]);
        for (const value of gone) sum.subtract(value);
        expect(sum.parts()).toEqual(sumOf([...kept].reverse()).parts());
        expect(sum.copy().parts()).toEqual(sum.parts());
        expect(pack(sum.copy().cells())).toEqual(pack(sumOf(kept).cells()));
        expect(ExactSum.fromCells(...sum.cells()).parts()).toEqual(sum.parts());
      },
    ),
    { numRuns: 500 },
  );
});

test('the sum of two terms equals their floating-point sum', () => {
  fc.assert(
    fc.property(finite, finite, (a, b) => {
      for (const sum of bothForms([a, b])) expect(sum.toFloat()).toBe(a + b + 0);
    }),
    { numRuns: 5000 },
  );
});

test('a mean is the nearest double of the exact quotient', () => {
  fc.assert(
    fc.property(finite, fc.integer({ min: 1, max: 2 ** 31 }), (a, count) => {
      for (const sum of bothForms([a])) expect(sum.over(count)).toBe(a / count + 0);
    }),
    { numRuns: 5000 },
  );
  expect(sumOf([1e308, 1e308, 1e308]).over(3)).toBe(1e308);
});

test('keeps the precision that floating-point addition loses', () => {
  expect(sumOf([1e300, 1, -1e300]).toFloat()).toBe(1);
  expect(sumOf(new Array<number>(10).fill(0.1)).toFloat()).toBe(1);
  expect(sumOf(new Array<number>(10).fill(0.1)).cells()).toEqual([1, 2 ** -54]);
  expect(sumOf([2n ** 62n, 2n ** 62n, 3]).toInt()).toBe(2n ** 63n + 3n);
  expect(sumOf([1.7e308, 1.7e308]).toFloat()).toBe(Number.POSITIVE_INFINITY);
});
