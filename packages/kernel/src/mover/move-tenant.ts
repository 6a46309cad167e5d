import { backoffMs } from '@kimberlite/base';
import type { MoveStatus } from '@kimberlite/language';
import { Copier, type Setback, setbackOf } from './copier.ts';
import {
  decide,
  failed,
  isOutgoing,
  type MoveOutcome,
  type MovePlan,
  type Mover,
  type Moving,
  otherMove,
  recordAt,
  rejectedBy,
  retryMs,
  send,
} from './requests.ts';
import { discardCopy, settle } from './settle.ts';

/**
 * How long the tenant's writes are held during a switch. A held call then still has time to reach the target within two
 * seconds.
 */
const fenceMsDefault = 1200;
/**
 * The most attempts to switch over. Each attempt pauses (fences) the tenant's writes, so the mover does not try for
 * ever.
 */
const fencesMax = 8;
/** The wait after a failed fence doubles up to this many times the fence's length. */
const backoffFencesMax = 8;
/**
 * The mover gives up after this many consecutive rejections without progress. A race with another mover causes far
 * fewer.
 */
const rejectionsMax = 20;

/** Moves a tenant, or continues its move. */
export function* moveTenant(plan: MovePlan): Mover {
  const { tenantId, fenceMs = fenceMsDefault } = plan;
  const move = yield* join(plan);
  if (typeof move !== 'string') return move;
  let fences = 0;
  let rejections = 0;
  let pauseMs = 0;
  let cursor: string | null | undefined;
  for (;;) {
    const source = yield* recordAt('source');
    // Stop if the source no longer records this move. Do not begin a new one, because an operator may have aborted it.
    if (source?.move !== move)
      return source !== null && isOutgoing(source) ? otherMove(source) : yield* discardCopy(plan, move);
    if (source.phase === 'moved') return { type: 'moved' };
    yield { type: 'progress', stage: source.phase === 'released' ? 'switching' : fences > 0 ? 'following' : 'copying' };
    if (source.phase === 'released') return yield* settle(source, plan.source.cluster);
    if (fences === fencesMax)
      return failed(
        'busy',
        `the copy of tenant ${tenantId} did not become current in ${fences} pauses of ${fenceMs} ms`,
      );
    if (pauseMs > 0) yield { type: 'wait', ms: pauseMs };

    const target = yield* recordAt('target');
    if (target?.cursor !== cursor) rejections = 0;
    cursor = target?.cursor;
    pauseMs = retryMs * (rejections + 1);
    // Compare the cluster too. A restore or fork of the source has the same move id, but a different history.
    const isOurs = target?.move === move && target.cluster === plan.source.cluster;
    const copier = isOurs && target.phase === 'arriving' ? new Copier(target) : null;
    let result = copier === null ? yield* prepareTarget(plan, source, target) : yield* copier.catchUp();
    if (copier !== null && result === null) {
      pauseMs = backoffMs(fenceMs, fences++, { maxMs: fenceMs * backoffFencesMax });
      result = yield* copier.switchOver(fenceMs);
    }
    if (result !== null && result.type !== 'setback') return result;
    if (result?.lasting && ++rejections === rejectionsMax) return result.lasting;
  }
}

/** Returns the id of the move that is under way, and begins one if there is none. */
function* join(plan: MovePlan): Moving<string | MoveOutcome> {
  const { tenantId, target } = plan;
  for (let attempt = 0; ; attempt++) {
    const source = yield* recordAt('source');
    if (source !== null && isOutgoing(source))
      return source.cluster === target.cluster ? source.move : otherMove(source);
    // The tenant is returning to the cluster that it came from. Finish that earlier move first, because its mover may
    // have stopped before the last step.
    if (source?.phase === 'arrived' && source.cluster === target.cluster)
      yield* decide('target', source, { step: 'finish' });
    // Use a new move id for each attempt. If an id were sent twice, a delayed `begin` could revive a cancelled move,
    // whose copy is gone.
    const move = BigInt.asUintN(128, BigInt(`0x${plan.move}`) + (BigInt(attempt) << 96n))
      .toString(16)
      .padStart(32, '0');
    const answer = yield* send('source', { tenantId, move }, { step: 'begin', ...target });
    if (answer.type === 'applied') return move;
    if (answer.type === 'rejected' && (answer.error.code !== 'MoveConflict' || attempt >= rejectionsMax))
      return rejectedBy('source', answer.error);
    yield { type: 'wait', ms: retryMs };
  }
}

/** Takes one step towards an empty copy at the target. */
function* prepareTarget(plan: MovePlan, leaving: MoveStatus, target: MoveStatus | null): Moving<Setback | MoveOutcome> {
  // The target's copy for this move is discarded or came from another cluster, so cancel the move. If another mover has
  // activated the copy instead, the source refuses to cancel.
  if (target?.move === leaving.move) return setbackOf('source', yield* send('source', leaving, { step: 'cancel' }));
  if (target?.phase === 'arriving' && target.cluster === plan.source.cluster) {
    // The target holds a copy from another move of the same source. A source runs one move of a tenant at a time, so if
    // it accepts a harmless step of this move, the other was cancelled and its copy can be discarded.
    const probe = yield* send('source', leaving, { step: 'fence', forMs: 0 });
    if (probe.type !== 'applied') return setbackOf('source', probe);
    return setbackOf('target', yield* send('target', target, { step: 'discard' }));
  }
  return setbackOf('target', yield* send('target', leaving, { step: 'receive', ...plan.source }));
}
