import { expect, test } from 'vitest';
import { editionInSources, editionWarnings } from '../src/deploy/edition-warnings.ts';

const old = undefined;

test.each([
  [[old, old], "defineFunctions(all, { edition: '0.6' })", [0, 1]],
  [[old], 'const EDITION = "0.6";', [0]],
  [[old], "defineTable('books', { columns: { edition: 'text' } })", []],
  [['0.6', old], 'defineFunctions(all, options)', [1]],
  [[old, null], "// edition: '0.6'", []],
  [['0.6'], "defineFunctions(all, { edition: '0.6' })", []],
])('with the answers %j to %s, a deploy warns of the nodes %j', (answers, source, warned) => {
  expect(editionWarnings(new Map(answers.entries()), editionInSources([source]))).toEqual(
    warned.map((replica) => expect.stringContaining(`node ${replica} is too old for the edition 0.6`)),
  );
});
