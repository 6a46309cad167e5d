import { type Op, op as toOp, replicasMax } from '@kimberlite/base';
import type { CheckpointMark } from '../protocol/durable-state.ts';
import type { StateReport } from '../protocol/message.ts';
import type { StateAuditor, StateMachine } from '../protocol/state-machine.ts';
import type { Replica } from '../replica.ts';
import type { StateMark } from './state-marks.ts';

/** One replica's latest state-hash and checkpoint reports. */
export interface PeerReports {
  /** Descending by op. Older reports are kept at wider spacings. */
  readonly reports: readonly StateReport[];
  /** Checkpoint reports, descending by op. */
  readonly marks: readonly CheckpointMark[];
}

/**
 * The kind of hash that differed. `memory`: the replica detected corruption itself. `restart`: the quarantine began
 * before this boot.
 */
export type QuarantineCause = 'state' | 'sessions' | 'checkpoint' | 'memory' | 'restart';

/** A diverged replica does not ack, confirm reads, act as primary or answer clients until its state is rebuilt. */
export interface Quarantine {
  readonly cause: QuarantineCause;
  /** The op at which the state differs, or the applied op when corruption was found. */
  readonly op: number;
  /** The local hash at `op`, or a description of the corrupt data. */
  readonly own: string;
  /** The majority's hash at `op`. Null if no comparison was made. */
  readonly majority: string | null;
  /** The quarantine ends when this op has been applied again on a trusted state. */
  readonly until: number;
  /** The rebuilt state diverged identically. The cause is not corruption, so another rebuild would not help. */
  readonly isLasting: boolean;
}

/** No majority can agree on a hash. The correct state is unknown, so the replicas stop serving. */
export interface Dispute {
  readonly cause: 'state' | 'sessions' | 'checkpoint';
  readonly op: number;
  readonly own: string;
}

/** The state of divergence detection. Immutable: every change replaces the object. */
export interface Divergence {
  /** Reports by replica id, including this replica's. */
  readonly testimonies: readonly PeerReports[];
  /** Some reports have not been evaluated yet. */
  readonly isFresh: boolean;
  readonly quarantine: Quarantine | null;
  readonly dispute: Dispute | null;
  /** Memory corruption found during this step. */
  readonly damage: string | null;
  /** The op and hash of the last quarantine that ended. */
  readonly healed: Pick<Quarantine, 'op' | 'own'> | null;
  /** Highest op at which a majority, this replica included, was seen to agree. */
  readonly agreed: number;
}

export interface AuditState<S> {
  /** This replica's newest regular report. */
  report: StateReport | null;
  /** Checks the state for memory corruption. Null if the state machine has no auditor. Not encoded. */
  auditor: StateAuditor<S> | null;
  /** How many sessions this pass has audited, in table order. Null while it audits the state machine. */
  cursor: number | null;
  /** The state hashes recorded before this boot that the replay has yet to reach and check, ascending by op. */
  marks: readonly StateMark[];
}

export const noReports: PeerReports = { reports: [], marks: [] };

const quarantineAtBoot = (op: number): Quarantine => ({
  cause: 'restart',
  op,
  own: '',
  majority: null,
  until: Number.MAX_SAFE_INTEGER,
  isLasting: false,
});

export const createDivergence = (quarantinedOp: number): Divergence => ({
  testimonies: Array.from({ length: replicasMax }, () => noReports),
  isFresh: false,
  quarantine: quarantinedOp === 0 ? null : quarantineAtBoot(quarantinedOp),
  dispute: null,
  damage: null,
  healed: null,
  agreed: 0,
});

export const createAuditState = <S>(machine: StateMachine<S>, marks: readonly StateMark[]): AuditState<S> => ({
  report: null,
  auditor: machine.auditor?.() ?? null,
  cursor: 0,
  marks: [...marks].sort((a, b) => a.op - b.op),
});

export const cloneAuditState = <S>(audit: AuditState<S>): AuditState<S> => ({ ...audit });

/**
 * Whether the replica is quarantined or in a dispute. It then counts in no commit or read quorum and answers no client.
 */
export const mayHaveDiverged = <S>(r: Replica<S>): boolean =>
  r.divergence.quarantine !== null || r.divergence.dispute !== null;

/** The current state, or null if it is not loaded, may have diverged, or is older than one that was dropped. */
export const trustedState = <S>(r: Replica<S>): S | null =>
  r.execution.stateLoaded && !mayHaveDiverged(r) && r.applied >= r.segments.droppedAt ? r.state : null;

export const isQuarantined = <S>(r: Replica<S>): boolean => r.divergence.quarantine !== null;

/**
 * Records memory corruption for the end of the step. A small state is rebuilt at once, so acting sooner could start and
 * end a quarantine within one step, where the host would not see it.
 */
export function noteMemoryDamage<S>(r: Replica<S>, where: string): void {
  r.divergence = { ...r.divergence, damage: r.divergence.damage ?? where };
}

/**
 * The superblock's `quarantined` field. It is nonzero while the replica may have diverged or keeps a checkpoint from
 * that time, so that a boot starts in quarantine.
 */
export function quarantinedOp<S>(r: Replica<S>): Op {
  const { refs, damaged } = r.checkpointing;
  const inDoubt = r.divergence.quarantine ?? r.divergence.dispute;
  if (inDoubt !== null) return toOp(Math.max(1, inDoubt.op));
  // Also use the op of the last ended quarantine, which may have ended before the superblock recorded its start.
  const last = Math.max(r.durable.quarantined, r.divergence.healed?.op ?? 0);
  return toOp(refs.some(({ checksum }) => damaged.has(checksum)) ? last : 0);
}
