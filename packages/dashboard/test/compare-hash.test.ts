import { expect, it } from 'vitest';
import { compareHash } from '../src/replay/compare-hash.ts';

const replayed = { stateHash: 'e98ee5998cfc4dabacda5b4e5954608f', op: 64 };

it.each([
  ['nothing', '', 'good', /^Replayed/],
  ['the whole hash', ` ${replayed.stateHash.toUpperCase()} `, 'good', /hashes match/],
  ['what `kimberlite status` prints', 'e98ee599@64', 'good', /prefix matches/],
  ["what the cluster's page shows", 'e98ee5998cfc @ 64', 'good', /prefix matches/],
  ['another state', 'e98ee598@64', 'bad', /hashes differ/],
  ['a hash of another op', 'e98ee598@128', 'wait', /taken at op 128, but this log ends at op 64/],
  ['the beginning of one that is being typed', 'e98', 'wait', /32 hexadecimal digits/],
])('%s', (_, given, kind, text) => {
  expect(compareHash(given, replayed)).toEqual([kind, expect.stringMatching(text)]);
});
