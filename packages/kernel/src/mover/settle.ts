import { assert } from '@kimberlite/base';
import type { MoveStatus } from '@kimberlite/language';
import {
  decide,
  failed,
  isOutgoing,
  type MoveName,
  type MoveOutcome,
  type MovePlan,
  type Mover,
  type Moving,
  otherMove,
  recordAt,
  rejectedBy,
} from './requests.ts';

/**
 * Ends a move in which the source has stopped serving the tenant. The target either activates its copy or has discarded
 * it, and both are final. The source finishes the move or takes the tenant back only on proof of which happened. A
 * missing record at the target is no proof, because the tenant may have moved on to a third cluster.
 */
export function* settle(released: MoveStatus, sourceCluster: string | null): Mover {
  const { tenantId, move, copy, digest, position, timestamp } = released;
  assert(copy !== null && digest !== null && position !== null && timestamp !== null, 'a release names its copy');
  const activated = yield* decide('target', released, { step: 'activate', copy, digest, position, timestamp });
  if (activated.type === 'applied') {
    const finished = yield* decide('source', released, { step: 'finish' });
    if (finished.type === 'applied') return { type: 'moved' };
    // The rejection counts only if this move is still `released`. Another mover may have finished it, and the tenant
    // may even be moving back.
    const source = yield* recordAt('source');
    return source?.move === move && source.phase === 'released'
      ? rejectedBy('source', finished.error)
      : { type: 'moved' };
  }
  const target = yield* recordAt('target');
  if (target?.move === move && target.copy === copy)
    return target.phase === 'discarded' ? yield* takeBack(released) : rejectedBy('target', activated.error);
  const source = yield* recordAt('source');
  if (source?.move !== move) return failed('other-move', `another command has ended this move of tenant ${tenantId}`);
  if (source.phase === 'moved') return { type: 'moved' };
  // A delayed `receive` may have overwritten the record that proves the copy was discarded. Ask the target for that
  // proof again, which it gives if it has activated no copy since.
  if (target?.phase === 'discarded' || (target?.phase === 'arriving' && target.cluster === sourceCluster)) {
    yield* decide('target', target, { step: 'discard' });
    const proof = yield* decide('target', released, { step: 'discard', copy });
    if (proof.type === 'applied' && proof.record?.copy === copy) return yield* takeBack(released);
  }
  return failed(
    'undecided',
    `the source has released tenant ${tenantId}, but the target has no record of its move ${move}`,
  );
}

function* takeBack(released: MoveStatus): Mover {
  assert(released.copy !== null, 'a release names its copy');
  const answer = yield* decide('source', released, { step: 'cancel', copy: released.copy });
  return answer.type === 'applied' ? { type: 'aborted' } : rejectedBy('source', answer.error);
}

/** Removes what a cancelled move has left at the target. It does not wait for a target that is down. */
export function* discardCopy(plan: MovePlan, move?: string): Mover {
  const answer = yield { type: 'record', at: 'target' };
  if (answer.type !== 'record') return { type: 'aborted', isCopyLeft: true };
  const { record } = answer;
  if (record?.phase !== 'arriving' || record.cluster !== plan.source.cluster || record.move !== (move ?? record.move))
    return { type: 'aborted' };
  // Cancel the move at the source before discarding the copy. Success proves that the source has not handed the tenant
  // over to this copy, and never will.
  const cancelled = yield* decide('source', record, { step: 'cancel' });
  if (cancelled.type === 'rejected') return { type: 'aborted', isCopyLeft: true };
  const refusal = yield* discard(record);
  return refusal === null ? { type: 'aborted' } : { type: 'aborted', isCopyLeft: true };
}

/**
 * Discards the target's copy. Returns the target's refusal, such as for a full disk, or null. A `MoveConflict` gives
 * null, because the copy is then already activated or gone.
 */
function* discard(name: MoveName): Moving<MoveOutcome | null> {
  const answer = yield* decide('target', name, { step: 'discard' });
  return answer.type === 'rejected' && answer.error.code !== 'MoveConflict' ? rejectedBy('target', answer.error) : null;
}

/**
 * Aborts a move and leaves the tenant at the source. If the target already serves the tenant, it completes the move
 * instead. With `isTargetLost` the target is not asked: the operator guarantees that it will never serve the tenant.
 */
export function* abortMove(plan: MovePlan, { isTargetLost = false }: { readonly isTargetLost?: boolean } = {}): Mover {
  const withoutTarget = { type: 'aborted', isCopyLeft: true } as const;
  let source = yield* recordAt('source');
  if (source === null || !isOutgoing(source)) return isTargetLost ? withoutTarget : yield* discardCopy(plan);
  if (source.cluster !== plan.target.cluster) return otherMove(source);
  if (source.phase === 'leaving') {
    const { move } = source;
    const answer = yield* decide('source', source, { step: 'cancel' });
    if (answer.type === 'applied') return isTargetLost ? withoutTarget : yield* discardCopy(plan, move);
    // The cancel was refused, probably because a running mover has just handed the tenant over. Read the record again
    // to find out.
    source = yield* recordAt('source');
    if (source?.move !== move || source.phase === 'leaving') return rejectedBy('source', answer.error);
  }
  if (source.phase === 'moved') return { type: 'moved' };
  yield { type: 'progress', stage: 'switching' };
  if (isTargetLost) return yield* takeBack(source);
  const target = yield* recordAt('target');
  const refusal = target?.move === source.move ? yield* discard(source) : null;
  return refusal ?? (yield* settle(source, plan.source.cluster));
}
