import { type Op, op as toOp, replicasMax } from '@kimberlite/base';
import type { CheckpointMark } from '../protocol/durable-state.ts';
import type { StateReport } from '../protocol/message.ts';
import type { StateAuditor, StateMachine } from '../protocol/state-machine.ts';
import type { Replica } from '../replica.ts';

/** What one replica said of its state, and said again may have corrected. */
export interface PeerReports {
  /** Descending by op, thinned out. */
  readonly reports: readonly StateReport[];
  /** Of checkpoints, descending by op. */
  readonly marks: readonly CheckpointMark[];
}

/** Why a replica is not to be believed. `restart`: it was so before it booted. `memory`: it found the damage itself. */
export type QuarantineCause = 'state' | 'sessions' | 'checkpoint' | 'memory' | 'restart';

/** A replica that has diverged: it acks, confirms, leads and answers nothing until its state is made anew. */
export interface Quarantine {
  readonly cause: QuarantineCause;
  /** Where it differs, or what was applied when the damage was found. */
  readonly op: number;
  /** The own hash there, or what is damaged. */
  readonly own: string;
  /** What a majority has there. Null: nobody was asked. */
  readonly majority: string | null;
  /** Applied before; it is over when that op is applied again, on a state that a quorum vouches for. */
  readonly until: number;
  /** Made anew, its state came out the same: it is not damage, and nothing this replica can do would help. */
  readonly isLasting: boolean;
}

/** No majority agrees, and none can: nobody knows who is right, so nobody goes on. */
export interface Dispute {
  readonly cause: 'state' | 'sessions' | 'checkpoint';
  readonly op: number;
  readonly own: string;
}

/** Immutable: replaced as a whole. */
export interface Divergence {
  /** By replica, self included. */
  readonly testimonies: readonly PeerReports[];
  /** Something was said that nobody has looked at yet. */
  readonly isFresh: boolean;
  readonly quarantine: Quarantine | null;
  readonly dispute: Dispute | null;
  /** Damage to the own memory that was found in this step. */
  readonly damage: string | null;
  /** What the last quarantine that ended was for. */
  readonly healed: Pick<Quarantine, 'op' | 'own'> | null;
  /** Highest op at which a majority, this replica included, was seen to agree. */
  readonly agreed: number;
}

export interface AuditState<S> {
  /** The newest of the own ones. */
  report: StateReport | null;
  /** Looks for damage to the state in memory, a little at a time. Null: the state machine cannot tell. No part of the state. */
  auditor: StateAuditor<S> | null;
  /** How many sessions this round has audited, in table order. Null: the state's turn. */
  cursor: number | null;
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

export const createAuditState = <S>(machine: StateMachine<S>): AuditState<S> => ({
  report: null,
  auditor: machine.auditor?.() ?? null,
  cursor: 0,
});

export const cloneAuditState = <S>(audit: AuditState<S>): AuditState<S> => ({ ...audit });

/** What it says counts for nothing, and it says nothing to clients. */
export const mayHaveDiverged = <S>(r: Replica<S>): boolean =>
  r.divergence.quarantine !== null || r.divergence.dispute !== null;

/** The state as it is now, to be shown to clients; null while it is not here, or not believed. */
export const trustedState = <S>(r: Replica<S>): S | null =>
  r.execution.stateLoaded && !mayHaveDiverged(r) ? r.state : null;

export const isQuarantined = <S>(r: Replica<S>): boolean => r.divergence.quarantine !== null;

/**
 * The own memory is damaged there. Looked at when the step is over, and not sooner: a state that is small is made anew at
 * once, and a quarantine that ended in the step in which it began would be told to nobody.
 */
export function noteMemoryDamage<S>(r: Replica<S>, where: string): void {
  r.divergence = { ...r.divergence, damage: r.divergence.damage ?? where };
}

/**
 * What the superblock says: not 0 while this replica has diverged, or may have, or has a checkpoint of that time. A boot then
 * begins as one that has.
 */
export function quarantinedOp<S>(r: Replica<S>): Op {
  const { refs, damaged } = r.checkpointing;
  const inDoubt = r.divergence.quarantine ?? r.divergence.dispute;
  if (inDoubt !== null) return toOp(Math.max(1, inDoubt.op));
  // It may have ended before a superblock said that it had begun.
  const last = Math.max(r.durable.quarantined, r.divergence.healed?.op ?? 0);
  return toOp(refs.some(({ checksum }) => damaged.has(checksum)) ? last : 0);
}
