import { expect, test } from 'vitest';
import { Revisions, storedRow } from '../src/stored-data.ts';

const problemsOf = ({ findings }: Revisions) => findings.verdict({}, []).problems;

test('a missing, stale or misplaced row is a violation', () => {
  const revisions = new Revisions();
  revisions.endWrite(storedRow(1, 1));
  revisions.check(0, null);
  revisions.check(1, storedRow(1, 0));
  revisions.check(2, storedRow(3, 0));
  revisions.check(3, storedRow(3, 1));
  expect(problemsOf(revisions)).toEqual([
    'stored data: row 0 is missing',
    'stored data: row 1 has revision 0, but 1 was acknowledged last',
    'stored data: row 2 has the wrong text',
    'stored data: row 3 has revision 1, but 0 was acknowledged last',
  ]);
});

test('a write without an outcome may or may not show, and is the last of its row', () => {
  const revisions = new Revisions();
  revisions.check(1, revisions.beginWrite(1));
  revisions.check(1, storedRow(1, 0));
  expect(problemsOf(revisions)).toEqual([]);
  expect(revisions.beginWrite(1)).toBeNull();
});
