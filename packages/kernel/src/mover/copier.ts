import { assert } from '@kimberlite/base';
import type { MoveStatus } from '@kimberlite/language';
import { firstCursor, formatCursor, parseCursor } from '../schema/part-cursor.ts';
import {
  decide,
  failed,
  type MoveOutcome,
  type MoveSide,
  type Moving,
  rejectedBy,
  send,
  type StepAnswer,
} from './requests.ts';
import { settle } from './settle.ts';

/**
 * A round copies parts until the target equals the source. The copy counts as caught up once a round needs at most this
 * many parts, so the final round, during which the tenant's writes are paused, should be as short.
 */
const caughtUpPartsMax = 4;
/**
 * The most parts in one round while writes are fenced. Needing more shows that the fence has ended, or that the copy
 * has restarted.
 */
const fencedPartsMax = 16;
/**
 * The most rounds per fence. One may not be enough, because writes and revocations that were prepared before the fence
 * can still commit.
 */
const fencedRoundsMax = 3;
/**
 * After this many parts, the mover confirms its cursor so that the source can trim its journal of changed rows. It
 * confirms sooner if the journal has a backlog.
 */
const confirmEveryParts = 4;
const buildPollMs = 250;

/**
 * A step did not succeed, because a cluster's move record has changed or an answer is missing. The mover must read both
 * clusters' records again.
 */
export interface Setback {
  readonly type: 'setback';
  /**
   * The outcome to report if this setback keeps happening. Null for a missing answer, because the code that performs
   * the mover's requests has its own timeout.
   */
  readonly lasting: MoveOutcome | null;
}

const unanswered: Setback = { type: 'setback', lasting: null };

export function setbackOf(at: MoveSide, answer: StepAnswer): Setback | MoveOutcome {
  if (answer.type !== 'rejected') return unanswered;
  const { code, retryable } = answer.error;
  const lasting = rejectedBy(at, answer.error);
  return code === 'MoveConflict' || retryable === true ? { type: 'setback', lasting } : lasting;
}

type CopyRound = { readonly type: 'current'; readonly digest: string; readonly parts: number };

/** Brings one copy up to date, and switches to it. */
export class Copier {
  private readonly arriving: MoveStatus;
  private readonly copy: number;
  private cursor: string | null;
  private stored = 0;

  constructor(arriving: MoveStatus) {
    assert(arriving.copy !== null, 'an arriving tenant has a copy');
    this.arriving = arriving;
    this.copy = arriving.copy;
    this.cursor = arriving.cursor;
  }

  /**
   * Copies until the target is close to the source's state, and then returns null. Only the first round may read from a
   * backup replica, which can lag; later rounds read from the primary.
   */
  *catchUp(): Moving<Setback | MoveOutcome | null> {
    for (let isFirst = true; ; isFirst = false) {
      const round = yield* this.round(isFirst ? 'copying' : 'following');
      if (round.type !== 'current') return round;
      if (!isFirst && round.parts <= caughtUpPartsMax) return null;
    }
  }

  /**
   * Pauses the tenant's writes for up to `forMs`, copies the last changes, and tries to hand the tenant over to the
   * target.
   */
  *switchOver(forMs: number): Moving<Setback | MoveOutcome> {
    const { arriving, copy } = this;
    yield { type: 'progress', stage: 'switching' };
    let answer = yield* send('source', arriving, { step: 'fence', forMs });
    let result = setbackOf('source', answer);
    for (let rounds = answer.type === 'applied' ? fencedRoundsMax : 0; rounds > 0; rounds--) {
      const round = yield* this.round('switching');
      if (round.type !== 'current') {
        result = round;
        break;
      }
      answer = yield* decide('source', arriving, { step: 'release', copy, digest: round.digest });
      if (answer.type === 'applied' && answer.record?.phase === 'released')
        return yield* settle(answer.record, arriving.cluster);
      result = setbackOf('source', answer);
      if (answer.type === 'applied' || answer.error.reason !== 'digest') break;
    }
    yield* send('source', arriving, { step: 'fence', forMs: 0 });
    return result;
  }

  /**
   * Checks that the first part belongs to this move. A lagging replica may have served it from an earlier move of the
   * tenant, whose cursor no other replica would continue. The check is a `confirm` that trims nothing, which the source
   * rejects for such a cursor.
   */
  private *checkFirstPart(cursor: string): Moving<Setback | MoveOutcome | null> {
    const start = formatCursor({ ...firstCursor(), since: parseCursor(cursor)?.since ?? 0 });
    const answer = yield* send('source', this.arriving, { step: 'confirm', cursor: start });
    return answer.type === 'applied' ? null : setbackOf('source', answer);
  }

  /** Copies parts to the target until it has caught up with the source. */
  private *round(stage: 'copying' | 'following' | 'switching'): Moving<CopyRound | Setback | MoveOutcome> {
    const { arriving, copy } = this;
    const isFenced = stage === 'switching';
    for (let parts = 1; !isFenced || parts <= fencedPartsMax; parts++) {
      const found = yield { type: 'part', cursor: this.cursor, from: stage === 'copying' ? 'any' : 'primary' };
      if (found.type !== 'part') return found.type === 'rejected' ? setbackOf('source', found) : unanswered;
      const { part, cursor, digest, isBuilding, pendingChanges } = found.read;
      if (isFenced && isBuilding) break;
      const stale = this.cursor === null ? yield* this.checkFirstPart(cursor) : null;
      if (stale !== null) return stale;
      const answer = yield* send('target', arriving, { step: 'store', copy, part });
      if (answer.type !== 'applied') return setbackOf('target', answer);
      this.cursor = cursor;
      if (!isFenced) {
        yield { type: 'progress', stage: isBuilding ? 'building' : stage };
        if (++this.stored % confirmEveryParts === 0 || pendingChanges > 0)
          yield* send('source', arriving, { step: 'confirm', cursor });
      }
      if (isBuilding) yield { type: 'wait', ms: buildPollMs };
      if (digest === null) continue;
      // The digests must be equal. The source's is of the state from which this part was read, so a concurrent write
      // cannot explain a difference.
      const own = answer.record?.digest;
      if (own === digest) return { type: 'current', digest, parts };
      return failed(
        'mismatch',
        `the copy of tenant ${arriving.tenantId} differs from the original: its digest is ${own}, not ${digest}`,
      );
    }
    return unanswered;
  }
}
