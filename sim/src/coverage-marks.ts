import { type LogMark, logMarks } from '@kimberlite/log';
import { type ReplicaMark, replicaMarks } from '@kimberlite/vsr';

export type CoverageMark = ReplicaMark | LogMark;

/** Branches that runs rarely or never reach, with the reason. Each has a unit test in its own package. */
const beyondRuns: Partial<Record<CoverageMark, string>> = {
  'no-majority': 'needs two wrong states among three, but faults leave a quorum correct',
  'diverged-again': 'needs a rebuild that diverges identically, which takes a bug rather than a fault',
  'applied-twice-skipped': 'needs a duplicate request in the log, which no primary prepares',
  'op-refused-for-space': 'needs a transaction that rewrites more than the free space, which the workloads do not send',
  'mending-below-memory': 'needs more ops than memory retains, which most runs do not reach',
  'prepare-there-already': 'needs a rewrite of a stored prepare, which replicas rarely request',
  'headers-of-one-op-kept-apart': 'needs two views to replace one op during one write, but views change more slowly',
};

/** The branches of the protocol and the log that a large campaign must reach. */
export const coverageMarks: readonly CoverageMark[] = [...replicaMarks, ...logMarks].filter(
  (mark) => beyondRuns[mark] === undefined,
);
