import type { Execute, RunResult } from '../run.ts';
import {
  type Candidate,
  eventsBelow,
  failureOf,
  isSameFailure,
  optionsOf,
  pinned,
  type Size,
  sizeOf,
  weightOf,
} from './candidate.ts';
import { passes, type Proposal, type Smallest } from './passes.ts';

/** The most runs executed while shrinking. None is longer than the smallest failing run so far. */
export const shrinkRunsMax = 600;
/** The most repetitions of the list of passes. */
const roundsMax = 6;
/** The run that confirms a hang may take this many times the events of the run that showed it. */
const confirmFactor = 20;

export interface ShrinkProgress {
  readonly runs: number;
  readonly pass: string;
  readonly original: Size;
  readonly smallest: Size;
}

export interface Shrunk {
  readonly candidate: Candidate;
  readonly result: RunResult;
  readonly original: Size;
  readonly size: Size;
  /** Calls of all clients, before and after. */
  readonly calls: readonly [before: number, after: number];
  readonly runs: number;
}

const callsIn = ({ stats }: RunResult): number => stats.calls;

/** A hang found with a shortened timeout counts only if the run also hangs with the original timeout. */
function isConfirmed(execute: Execute, candidate: Candidate, failing: RunResult, fullTimeoutSeconds: number): boolean {
  if (failureOf(failing).kind !== 'liveness' || candidate.plan.patienceSeconds >= fullTimeoutSeconds) return true;
  const withFullTimeout = { ...candidate, plan: { ...candidate.plan, patienceSeconds: fullTimeoutSeconds } };
  const options = { ...optionsOf(withFullTimeout), eventsMax: confirmFactor * failing.stats.events };
  return isSameFailure(failureOf(failing), execute(candidate.seed, options).failure);
}

/**
 * Searches for a smaller run that fails the same checker, and yields after each proposal. When `shouldContinue` returns
 * false, it stops and returns the smallest run so far.
 */
export function* shrink(
  failing: RunResult,
  execute: Execute,
  shouldContinue: () => boolean = () => true,
): Generator<ShrinkProgress, Shrunk, void> {
  const failure = failureOf(failing);
  const original = sizeOf(failing);
  const fullTimeoutSeconds = failing.plan.patienceSeconds;
  let best = failing;
  let smallest: Smallest = { candidate: pinned(failing), size: original, failure, calls: callsIn(failing) };
  let runs = 0;

  const accept = ({
    candidate,
    eventsMax: proposalEventsMax = Number.POSITIVE_INFINITY,
    relaxesPlan,
  }: Proposal): boolean => {
    const below = weightOf(smallest.size) + (relaxesPlan === true ? 1 : 0);
    const eventsMax = Math.min(proposalEventsMax, eventsBelow(below, candidate));
    if (eventsMax < 1) return false;
    runs += 1;
    const result = execute(candidate.seed, { ...optionsOf(candidate), eventsMax });
    if (!isSameFailure(failure, result.failure) || weightOf(sizeOf(result)) >= below) return false;
    if (!isConfirmed(execute, candidate, result, fullTimeoutSeconds)) return false;
    best = result;
    // Keep only the actions that ran, dropping impossible ones and those after the failure.
    const done = { ...candidate, script: result.script };
    smallest = { candidate: done, size: sizeOf(result), failure: failureOf(result), calls: callsIn(result) };
    return true;
  };

  // Do not shrink a run that failed because too little happened in it, or because it was cut short. A smaller run would
  // explain nothing.
  const isShrinkable = failure.kind !== 'hollow' && failure.kind !== 'undecided';
  for (let round = 0; isShrinkable && round < roundsMax; round++) {
    const before = weightOf(smallest.size);
    for (const [pass, propose] of passes) {
      for (const proposal of propose(() => smallest)) {
        if (runs >= shrinkRunsMax || !shouldContinue()) return done();
        accept(proposal);
        yield { runs, pass, original, smallest: smallest.size };
      }
    }
    if (weightOf(smallest.size) === before) break;
  }
  return done();

  function done(): Shrunk {
    const { candidate, size } = smallest;
    return { candidate, result: best, original, size, calls: [callsIn(failing), callsIn(best)], runs };
  }
}
