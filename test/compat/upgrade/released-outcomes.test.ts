import { expect, test } from 'vitest';
import { problemsOf } from './released-outcomes.ts';

const exception = { file: 'a.test.ts', test: 'excused', failsWith: 'expected 6', reason: 'It pins the version.' };
const stale = expect.stringContaining('"excused" does not fail');

test.each([
  ['excused', 'failed', 'expected 6 to be 5', []],
  ['excused', 'skipped', '', []],
  ['excused', 'failed', 'timed out', ['"excused" fails: timed out']],
  ['excused', 'passed', '', [stale]],
  ['other', 'failed', 'expected 6 to be 5', ['"other" fails: expected 6 to be 5', stale]],
])('an exception excuses only its own failure: %s, %s, "%s"', (name, status, message, problems) => {
  expect(problemsOf([{ name, status, message }], [exception])).toEqual(problems);
});
