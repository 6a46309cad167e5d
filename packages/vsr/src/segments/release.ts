import { refuseQuery } from '../core/send.ts';
import type { SegmentedStates } from '../protocol/segmented-states.ts';
import { queryRunMsMax } from '../protocol/timing.ts';
import { refuseAnswers } from '../reads/answers.ts';
import type { Captured } from '../reads/state.ts';
import type { Replica } from '../replica.ts';
import { abandonWalk } from './fetch.ts';
import { oldestUnwritten, updateHeld } from './retention.ts';
import type { Rooted } from './state.ts';

// A base is a checkpoint whose segments a state in memory reads from. These functions release bases even if queries
// still read them. Those queries are refused, and their clients repeat them.

/** How long a reader may still use an old state, with a wide margin. */
const staleReadsUs = 5 * queryRunMsMax * 1000;

function refuseQueriesUpTo<S>(r: Replica<S>, lastGeneration: number): void {
  const isOld = ({ generation }: Captured<S>): boolean => generation <= lastGeneration;
  refuseAnswers(r, 'unavailable', isOld);
  for (const [key, { query, captured }] of r.reading.queries) {
    if (captured === null || !isOld(captured)) continue;
    r.reading.queries.delete(key);
    refuseQuery(r, query, 'unavailable');
  }
}

/**
 * Resets the segment state when the replica's state is replaced. The new state gets its own cache, because the old
 * cache may hold corrupt pages.
 */
export function replaceBase<S>(r: Replica<S>, opened: (Rooted & { readonly states: SegmentedStates<S> }) | null): void {
  const s = r.segments;
  if (s.port === null) return;
  if (s.base !== null) refuseQueriesUpTo(r, s.generation);
  s.states = opened?.states ?? s.port.create();
  s.base = opened && { ref: opened.ref, root: opened.root };
  s.firstGeneration = ++s.generation;
  s.retired = [];
  s.adoptable = s.adopting = s.unconfirmed = null;
  s.adoptedBytes = s.appliedBytes;
  s.fetch.needs.clear();
  s.fetch.incomplete = [];
  if (s.fetch.check === 'walking' || s.fetch.loss !== null) s.fetch.check = 'due';
  updateHeld(r);
}

/**
 * For an erasure, releases every checkpoint before `op` that states in memory still read from. Returns false while the
 * current state or an unwritten checkpoint needs one.
 */
export function releaseForErasure<S>(r: Replica<S>, op: number): boolean {
  const s = r.segments;
  if (s.base === null) return true;
  const last = s.retired.findLast(({ ref }) => ref.header.op < op)?.generation ?? -1;
  if (s.base.ref.header.op < op || oldestUnwritten(r) <= last) return false;
  refuseQueriesUpTo(r, last);
  s.retired = s.retired.filter(({ generation }) => generation > last);
  s.fetch.erasedUntilUs = r.now + staleReadsUs;
  s.fetch.needs.clear();
  abandonWalk(r);
  return s.fetch.storing === 0;
}
