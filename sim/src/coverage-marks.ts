import { type LogMark, logMarks } from '@kimberlite/log';
import { type ReplicaMark, replicaMarks } from '@kimberlite/vsr';

export type CoverageMark = ReplicaMark | LogMark;

/** Branches that few runs come to, or none, and why. Each has a test of its own, in the package where it is. */
const beyondRuns: Partial<Record<CoverageMark, string>> = {
  'no-majority': 'two wrong states among three: the faults leave a quorum right',
  'diverged-again': 'the same wrong state made anew: a bug of the build, not a fault of its surroundings',
  'applied-twice-skipped': 'a request twice in the log: no primary puts it there',
  'mending-below-memory': 'more ops than memory keeps: most runs have too few',
  'prepare-there-already': 'a prepare written again that is there: the replica hardly ever asks for it',
  'headers-of-one-op-kept-apart': 'two views that replace one op within one write: views change more slowly',
};

/** Every branch of the protocol and the log that a campaign must have taken. What is missing was not tested. */
export const coverageMarks: readonly CoverageMark[] = [...replicaMarks, ...logMarks].filter(
  (mark) => beyondRuns[mark] === undefined,
);
