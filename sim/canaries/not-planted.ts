import type { FailureKind } from '@kimberlite/sim';

/** Why a pitfall has no canary. */
export interface NotPlanted {
  readonly pitfall: string;
  readonly reason: string;
}

export const notPlanted: readonly NotPlanted[] = [
  { pitfall: '1b', reason: 'the same bug as 49, which has a canary' },
  {
    pitfall: '7b',
    reason: 'harmless unless a client reuses a request number; canary 7a injects both bugs',
  },
  { pitfall: '3c', reason: 'the log view is only set together with the view; canary 3b moves both back' },
  {
    pitfall: '30',
    reason:
      'the view number determines the primary, so there are no competing candidates; synchronized timeouts only speed up a view change',
  },
  {
    pitfall: '34a',
    reason:
      'repair fetches uncommitted ops first, in small windows; the reverse order costs a few round trips, which breaks no bound',
  },
  {
    pitfall: '39c',
    reason:
      'a run has one process and so one locale; the linter bans locale-dependent calls in pure packages, and a probe tests that rule',
  },
  {
    pitfall: '39d',
    reason:
      'a run has one JavaScript engine; the language specifies number formatting exactly, and floats are stored as 8 bytes',
  },
  {
    pitfall: '43c',
    reason:
      'a run never restores a backup into a new cluster; kernel/test/read-changes tests watches from before a restore',
  },
  {
    pitfall: '64c',
    reason:
      'the simulator cannot run two machines with one replica id; vsr/test checks that a reachable replica is not replaced',
  },
  {
    pitfall: '66a',
    reason:
      'needs two prepares with the same CRC, which random runs do not produce; the id type requires 128 bits of SHA-256',
  },
  {
    pitfall: '68g',
    reason:
      'as for 64c; delayed messages from the old machine are dropped for their old epoch, and randomized tests in vsr/test run both machines at once',
  },
];

/** Why no canary expects a failure kind. */
export const notNamed: Readonly<Partial<Record<FailureKind, string>>> = {
  nondeterminism:
    'needs two runs of one seed, but a canary has one; sim/test/campaign injects a difference between two runs',
  undecided: 'means that a run was stopped before its verdict, which canary runs never request',
};
