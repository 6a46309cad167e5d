import fc from 'fast-check';
import { expect, test } from 'vitest';
import { compareAnswers } from './compare-answers.ts';
import { compareBatches } from './compare-batches.ts';
import { compareHeld } from './compare-held.ts';
import { compareMovingPages } from './compare-moving-pages.ts';
import { comparePast } from './compare-past.ts';
import { Draw } from './draw.ts';
import { emptyStart, type History, histories, largeStart, settled } from './history.ts';

// Random histories of one tenant, with altered tables, indexes, projections, expiring rows, transactions and quotas.
// Each `compare-` file computes something in two ways and checks that the results agree.
//
// For a long run with other seeds:
//   HISTORIES_SEED=1 HISTORIES_TIMES=1000 npx vitest run packages/kernel/test/histories

const seed = Number(process.env.HISTORIES_SEED ?? 20261123);
const times = Number(process.env.HISTORIES_TIMES ?? 1);
const timeout = times * 120_000;

const small = histories(emptyStart(), 120);
const large = histories(largeStart(), 40);

/** Compares in many small histories and a few large ones, which take ten times as long. */
function inHistories(compare: (draw: Draw, history: History) => void): void {
  const check = (history: History): void => {
    if (history.thrown !== undefined) throw history.thrown;
    compare(new Draw(history.seed), history);
  };
  fc.assert(fc.property(small, check), { seed, numRuns: 60 * times });
  fc.assert(fc.property(large, check), { seed, numRuns: 5 * times });
}

test('single commands and batches with restarts between them give the same state', { timeout }, () => {
  inHistories(compareBatches);
});

test('later commands do not change a retained state', { timeout }, () => {
  inHistories(compareHeld);
});

test('an answer is the same with and without indexes, and a projection matches its rows', { timeout }, () => {
  const seen = new Set<string>();
  inHistories((draw, { last }) => {
    compareAnswers(draw, last, seen);
    const now = settled(last);
    if (now !== last) compareAnswers(draw, now, seen);
  });
  expect([...seen].sort()).toEqual([
    'index',
    'index, sorted',
    'primary-key',
    'primary-key, sorted',
    'projection',
    'projection, building',
    'projection, failed',
    'scan',
    'scan, sorted',
  ]);
});

test('paging during writes returns each unchanged row once', { timeout }, () => {
  inHistories((draw, { last }) => compareMovingPages(draw, last));
});

test('a query of the past returns the rows of that moment', { timeout }, () => {
  const seen = new Set<string>();
  inHistories((draw, { last, states }) => comparePast(draw, last, states, seen));
  expect([...seen].sort()).toEqual(['before the table', 'kept', 'let go of']);
});
