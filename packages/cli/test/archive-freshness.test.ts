import { expect, test } from 'vitest';
import { judgeFreshness } from '../src/restore-drill/freshness.ts';

// The archive lacked op 10. Times are in seconds.
test.each([
  ['has caught up', 'running', 10, 1, 2, undefined, 'fresh'],
  ['has caught up during a restore of an hour', 'running', 99, 1, 3600, undefined, 'fresh'],
  ['was far behind, and has caught up since', 'running', 10, 90, 2, undefined, 'stale'],
  ['may be taken over', 'running', 9, 1, 30, 10, 'undecided'],
  ['has a dead archiver', 'running', 9, 1, 60, 10, 'stale'],
  ['uploads seldom, as the objective allows', 'running', 9, 200, 2, 600, 'fresh'],
  ['is being handed over', 'stopped', 9, 1, 2, undefined, 'undecided'],
  ['has no archiver, whatever the objective', 'stopped', 9, 1, 6, 600, 'stale'],
  ['is a single backup', 'none', 9, 1, 2, undefined, 'stale'],
  ['is a nightly backup within the objective', 'none', 9, 80_000, 2, 86_400, 'fresh'],
] as const)('an archive that %s', (_, archiver, op, lost, since, maxLoss, expected) => {
  const loss = { ms: lost * 1000, isExact: true, firstOp: 10 };
  expect(
    judgeFreshness({ loss, end: { op, archiver }, sinceMs: since * 1000, maxLossMs: maxLoss && maxLoss * 1000 }),
  ).toBe(expected);
});
