import { markOfApplied, type StateMark } from './divergence/state-marks.ts';
import { applyOp } from './execution/apply.ts';
import { adoptContent } from './execution/replace-state.ts';
import type { Applied, AppliedRequest, StateMachine } from './protocol/state-machine.ts';
import { createIdleReplica } from './replay.ts';
import type { Replica } from './replica.ts';
import { copySessions } from './sessions/state.ts';

/** The total size of the states that are kept for reuse. At worst, each request copies the whole state. */
const keptBytesMax = 32 * 1_048_576;

interface Kept<S> {
  readonly state: S;
  readonly request: AppliedRequest;
  readonly applied: Applied<S>;
}

const requestFields = ['op', 'timestamp', 'client', 'session', 'checksum', 'version'] as const;

const isFor = <S>(kept: Kept<S>, state: S, request: AppliedRequest): boolean =>
  kept.state === state && requestFields.every((field) => kept.request[field] === request[field]);

/**
 * Computes the state that a replica's uncommitted ops lead to, without changing the replica. A backup needs this to
 * record the state hash of an op that a client has seen acknowledged, because it learns of the commit later than the
 * client.
 */
export class Preview<S> {
  private readonly machine: StateMachine<S>;
  /** The previewed requests that the replica has yet to apply, in order. */
  private kept: Kept<S>[] = [];

  constructor(machine: StateMachine<S>) {
    this.machine = machine;
  }

  /** Replaces the state machine's `apply` in the replica, so that a previewed request does not run twice. */
  readonly apply = (state: S, request: AppliedRequest): Applied<S> => {
    const next = this.kept.shift();
    if (next !== undefined && isFor(next, state, request)) return next.applied;
    if (next !== undefined) this.kept = [];
    return this.machine.apply(state, request);
  };

  /**
   * Returns the state hash after the last op that can be applied from prepares in memory, committed or not. The state
   * must be loaded. Throws what `apply` throws.
   */
  mark(r: Replica<S>): StateMark {
    if (r.applied === r.head) return markOfApplied(r);
    const copy = this.copyOf(r);
    while (copy.applied < r.head) {
      const prepare = r.wal.bodies.get(copy.applied + 1);
      if (prepare?.header.parent !== copy.execution.appliedId) break;
      applyOp(copy, prepare);
    }
    return markOfApplied(copy);
  }

  private copyOf(r: Replica<S>): Replica<S> {
    let next = 0;
    const copy = createIdleReplica({
      cluster: r.cluster,
      hasher: r.hasher,
      stateMachine: {
        ...this.machine,
        apply: (state, request) => this.applyAndKeep(next++, state, request),
        branch: (state) => state,
      },
      checkpointInterval: r.checkpointing.interval,
      foundedIn: r.versions.inForce,
      versions: r.versions.range,
      sessionLimits: r.clientTable.limits,
    });
    const { schedule, erasure } = r.checkpointing;
    const { living, applied: membership } = r.members;
    const sessions = copySessions(r.clientTable.sessions);
    const at = { op: r.applied, id: r.execution.appliedId, timestamp: r.execution.appliedTimestamp };
    adoptContent(copy, at, {
      state: r.state,
      sessions,
      schedule,
      erasure,
      living,
      membership,
      inForce: r.versions.inForce,
    });
    return copy;
  }

  private applyAndKeep(index: number, state: S, request: AppliedRequest): Applied<S> {
    const known = this.kept[index];
    if (known !== undefined && isFor(known, state, request)) return known.applied;
    if (known !== undefined) this.kept.length = index;
    const applied = this.machine.apply(state, request);
    const hasSpace = index * (this.machine.sizeBytes?.(applied.state) ?? 0) <= keptBytesMax;
    if (hasSpace && index === this.kept.length) this.kept.push({ state, request, applied });
    return applied;
  }
}
