import type { KernelError, MovePeer, MoveStatus, MoveStep, MoveTenant } from '@kimberlite/language';
import type { PartRead } from '../move/read-part.ts';

// The mover is a generator that yields requests, and its driver performs them. It keeps nothing that it cannot read
// back from the two clusters, so a driver may drop it at any request.

export type MoveSide = 'source' | 'target';

export interface MovePlan extends Readonly<Record<MoveSide, MovePeer>> {
  readonly tenantId: number;
  /** 32 random hex digits, new for each attempt. A move that is under way keeps its own id. */
  readonly move: string;
  /** How long one attempt to switch may hold the tenant's writes. @default 1200 */
  readonly fenceMs?: number;
}

/**
 * While `switching`, the tenant may be served nowhere, so a driver should not stop until the next stage or the outcome.
 */
export type MoveStage = 'copying' | 'following' | 'building' | 'switching';

export type MoveRequest =
  /** Reads the tenant's row of `$moves`. A read that is not linearizable is safe, but may end the attempt early. */
  | { readonly type: 'record'; readonly at: MoveSide }
  /** The command must take effect at most once. */
  | { readonly type: 'command'; readonly at: MoveSide; readonly command: MoveTenant }
  | { readonly type: 'part'; readonly cursor: string | null; readonly from: 'any' | 'primary' }
  | { readonly type: 'wait'; readonly ms: number }
  | { readonly type: 'progress'; readonly stage: MoveStage };

export type StepAnswer =
  | { readonly type: 'applied'; readonly record: MoveStatus | null }
  | {
      readonly type: 'rejected';
      readonly error: Pick<KernelError, 'code' | 'message'> & {
        readonly reason?: unknown;
        readonly retryable?: boolean;
      };
    }
  /** There was no answer. A command may have taken effect, or may do so later. */
  | { readonly type: 'unknown' };

export type MoveAnswer =
  | StepAnswer
  | { readonly type: 'record'; readonly record: MoveStatus | null }
  | { readonly type: 'part'; readonly read: PartRead }
  | { readonly type: 'done' };

export type MoveFailure =
  /** The tenant is in another move, or has left for another cluster. */
  | 'other-move'
  /** A cluster refused a step. */
  | 'rejected'
  /** The copy differs from the state that it was read from. */
  | 'mismatch'
  /** In every attempt to switch, the pause of the tenant's writes ended before the copy had caught up. */
  | 'busy'
  /** The source has released the tenant, and the target no longer records what became of its copy. */
  | 'undecided';

export type MoveOutcome =
  | { readonly type: 'moved' }
  /** `isCopyLeft`: the target was not reached, and may still hold a hidden copy. */
  | { readonly type: 'aborted'; readonly isCopyLeft?: true }
  | { readonly type: 'failed'; readonly reason: MoveFailure; readonly message: string };

export type Moving<T> = Generator<MoveRequest, T, MoveAnswer>;
export type Mover = Moving<MoveOutcome>;

export type MoveName = Pick<MoveStatus, 'tenantId' | 'move'>;

/** The wait before a step is repeated. It is short, because the tenant's calls may be waiting. */
export const retryMs = 50;

export const failed = (reason: MoveFailure, message: string): MoveOutcome => ({ type: 'failed', reason, message });

export const rejectedBy = (at: MoveSide, { message }: { readonly message: string }): MoveOutcome =>
  failed('rejected', `the ${at} refused: ${message}`);

export function* send(at: MoveSide, { tenantId, move }: MoveName, step: MoveStep): Moving<StepAnswer> {
  const answer = yield { type: 'command', at, command: { type: 'MoveTenant', tenantId, move, ...step } };
  return answer.type === 'applied' || answer.type === 'rejected' ? answer : { type: 'unknown' };
}

/** Repeats a step until the cluster decides it. Only the driver has a clock, so it limits the wait. */
export function* decide(
  at: MoveSide,
  name: MoveName,
  step: MoveStep,
): Moving<Exclude<StepAnswer, { type: 'unknown' }>> {
  for (;;) {
    const answer = yield* send(at, name, step);
    if (answer.type === 'applied' || (answer.type === 'rejected' && answer.error.reason !== 'clock')) return answer;
    yield { type: 'wait', ms: retryMs };
  }
}

export function* recordAt(at: MoveSide): Moving<MoveStatus | null> {
  for (;;) {
    const answer = yield { type: 'record', at };
    if (answer.type === 'record') return answer.record;
    yield { type: 'wait', ms: retryMs };
  }
}

/** Whether the cluster that has this record is the source of its move. */
export const isOutgoing = ({ phase }: MoveStatus): boolean =>
  phase === 'leaving' || phase === 'released' || phase === 'moved';

export const otherMove = ({ tenantId, phase, cluster, endpoints }: MoveStatus): MoveOutcome =>
  failed(
    'other-move',
    `tenant ${tenantId} ${phase === 'moved' ? 'has moved' : 'is in another move,'} to cluster ${cluster} at ${endpoints.join(',')}`,
  );
