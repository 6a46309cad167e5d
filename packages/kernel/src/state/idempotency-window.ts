import { assert } from '@kimberlite/base';
import { Digest } from './digest.ts';
import { idempotencyAgeMaxUs, idempotencyEvictionsPerCommand, idempotencyWindowMax } from '../limits.ts';
import type { Edit } from '../collections/ordered-map.ts';
import type { RememberedOutcome } from './state.ts';

// What is remembered comes at the end and goes at the beginning, in the order of positions, and is looked for by its id.
// So it lies in a few runs, one behind the other, which states share: the last one grows in place behind what an older
// state sees of it, as a change log does. Ids are any text, and nothing here has to order them.

/** Outcomes after which another run begins: an id is looked for in each. */
const runLengthMax = 4_096;

interface Run {
  readonly outcomes: RememberedOutcome[];
  readonly byId: Map<string, RememberedOutcome>;
  /** Some state has another run behind it, so it grows no more. */
  isClosed: boolean;
}

/** The idempotency window of one tenant, or (tenant 0) of commands that belong to none. Key: `tenantKey`. */
export interface IdempotencyWindow {
  edit: Edit | null;
  readonly tenantId: number;
  runs: readonly Run[];
  /** Outcomes at the beginning of the first run that are forgotten. */
  gone: number;
  /** Position of the newest outcome. What is behind it in the last run belongs to other states. */
  newest: number;
  /** Outcomes that are remembered. */
  size: number;
  /** Others that are still among them: their ids were used anew, after a day. */
  replaced: number;
  usedBytes: number;
  readonly digest: Digest;
}

export function emptyWindow(tenantId: number, edit: Edit | null): IdempotencyWindow {
  assert(tenantId >= 0, 'a window belongs to a tenant or, as 0, to none');
  return { edit, tenantId, runs: [], gone: 0, newest: 0, size: 0, replaced: 0, usedBytes: 0, digest: new Digest() };
}

const runOf = (outcomes: RememberedOutcome[]): Run => ({
  outcomes,
  byId: new Map(outcomes.map((outcome) => [outcome.idempotencyId, outcome])),
  isClosed: false,
});

/** The newest outcome with this id, however old. */
export function findOutcome({ runs, gone, newest }: IdempotencyWindow, id: string): RememberedOutcome | undefined {
  for (let i = runs.length - 1; i >= 0; i--) {
    const found = (runs[i] as Run).byId.get(id);
    if (found === undefined || found.position > newest) continue;
    const oldest = (runs[0] as Run).outcomes[gone] as RememberedOutcome;
    return found.position < oldest.position ? undefined : found;
  }
  return undefined;
}

/** Whether it is remembered, or its id has a newer outcome. */
const isRemembered = (window: IdempotencyWindow, outcome: RememberedOutcome): boolean =>
  window.replaced === 0 || findOutcome(window, outcome.idempotencyId) === outcome;

/** Yields the window's outcomes, oldest first. */
export function* outcomesOf(window: IdempotencyWindow): Generator<RememberedOutcome, undefined> {
  const { runs, gone, newest } = window;
  for (const [i, { outcomes }] of runs.entries()) {
    for (let place = i === 0 ? gone : 0; place < outcomes.length; place++) {
      const outcome = outcomes[place] as RememberedOutcome;
      if (outcome.position > newest) return undefined;
      if (isRemembered(window, outcome)) yield outcome;
    }
  }
  return undefined;
}

/** The run that takes one more with this id. */
function openRun(window: IdempotencyWindow, id: string): Run {
  const { runs, newest } = window;
  let last = runs[runs.length - 1];
  if (last !== undefined && last.outcomes[last.outcomes.length - 1]?.position !== newest) {
    // Another state has gone on from the same one.
    last = runOf(last.outcomes.filter(({ position }) => position <= newest));
    window.runs = [...runs.slice(0, -1), last];
  }
  if (last !== undefined) {
    // Where the id is there already, an older state would no longer find that one.
    last.isClosed ||= last.outcomes.length >= runLengthMax || last.byId.has(id);
    if (!last.isClosed) return last;
  }
  const next = runOf([]);
  window.runs = [...window.runs, next];
  return next;
}

function subtract(window: IdempotencyWindow, outcome: RememberedOutcome): void {
  window.size -= 1;
  window.usedBytes -= outcome.bytes;
  window.digest.subtract(outcome);
}

/** Adds one to a window of one's own, in the place of any that has its id. */
export function addOutcome(window: IdempotencyWindow, outcome: RememberedOutcome): void {
  const { idempotencyId, position, bytes } = outcome;
  assert(position > window.newest, 'outcomes are remembered in the order of their positions');
  const former = findOutcome(window, idempotencyId);
  if (former !== undefined) {
    subtract(window, former);
    window.replaced += 1;
  }
  const { outcomes, byId } = openRun(window, idempotencyId);
  outcomes.push(outcome);
  byId.set(idempotencyId, outcome);
  window.newest = position;
  window.size += 1;
  window.usedBytes += bytes;
  window.digest.add(outcome);
}

/** The first run without what is forgotten in it: that is not counted any more, so it must not stay in memory for long. */
function letGo(window: IdempotencyWindow): void {
  const [first, ...others] = window.runs;
  const left = first?.outcomes.slice(window.gone) ?? [];
  window.runs = left.length === 0 ? others : [runOf(left), ...others];
  window.gone = 0;
}

/** Forgets what is beyond the window's count, and a few of those past their age. The newest always stays. */
export function forgetOldest(window: IdempotencyWindow, timestamp: number): void {
  let forgotten = 0;
  while (forgotten < idempotencyEvictionsPerCommand) {
    const { outcomes } = window.runs[0] as Run;
    const oldest = outcomes[window.gone] as RememberedOutcome;
    if (isRemembered(window, oldest)) {
      if (window.size <= idempotencyWindowMax && timestamp - oldest.timestamp <= idempotencyAgeMaxUs) return;
      subtract(window, oldest);
      forgotten += 1;
    } else window.replaced -= 1;
    window.gone += 1;
    if (window.gone * 2 >= outcomes.length) letGo(window);
  }
}
