import { assert, type CheckpointRef } from '@kimberlite/base';
import { isNormalPrimary, isSoleVoter } from '../core/role.ts';
import { withoutReplica } from '../protocol/replica-set.ts';
import { refuseEveryQuery } from '../reads/waiting-queries.ts';
import { startRepair } from '../repair/fetch.ts';
import type { Replica } from '../replica.ts';
import { acknowledge } from '../replication/commit.ts';
import { startPrepares } from '../replication/pipeline.ts';
import { openAdmission, refuseQueued } from '../requests/admission.ts';
import { flush } from '../superblock/flush.ts';
import { voteToLeave } from '../view-change/votes.ts';
import { dropUntrustedCheckpoints, isRebuilt, rebuildState } from './rebuild.ts';
import { markToSend, noteReports } from './reports.ts';
import { type Dispute, isQuarantined, mayHaveDiverged, type Quarantine } from './state.ts';
import { findings } from './verdict.ts';

/** Stops a sole voter whose state in memory is damaged. */
export class MemoryDamage extends Error {}

/** Runs after each event. Evaluates new reports and memory damage, and ends a quarantine once the state is rebuilt. */
export function checkDivergence<S>(r: Replica<S>): void {
  const { damage } = r.divergence;
  if (damage !== null) r.divergence = { ...r.divergence, damage: null };
  if (isQuarantined(r)) {
    if (isRebuilt(r)) endQuarantine(r);
    return;
  }
  if (damage !== null) return quarantineForDamage(r, damage);
  if (!r.divergence.isFresh || !r.execution.stateLoaded || isSoleVoter(r)) return;
  const own = markToSend(r);
  if (own !== null) noteReports(r, r.self, [], [own]);
  r.divergence = { ...r.divergence, isFresh: false };
  let dispute: Dispute | null = null;
  for (const { cause, op, own: hash, verdict } of findings(r)) {
    if (verdict.type === 'agreed') r.divergence = { ...r.divergence, agreed: Math.max(r.divergence.agreed, op) };
    if (verdict.type === 'split') dispute ??= { cause, op, own: hash };
    if (verdict.type !== 'against') continue;
    r.mark('diverged-from-majority');
    return quarantine(r, { cause, op, own: hash, majority: verdict.majority });
  }
  setDispute(r, dispute);
}

/** Quarantines a replica that detected memory corruption itself. No majority is needed. */
function quarantineForDamage<S>(r: Replica<S>, where: string): void {
  if (isSoleVoter(r)) {
    throw new MemoryDamage(
      `the state in memory is damaged (${where}) and there is no other voter; restart this node to rebuild the state from disk`,
    );
  }
  r.mark('memory-damaged');
  quarantine(r, { cause: 'memory', op: r.applied, own: where, majority: null });
}

/** Quarantines a replica whose rewritten checkpoint differs from a quorum's. */
export function quarantineForCheckpoint<S>(r: Replica<S>, own: CheckpointRef, majority: string): void {
  const { op } = own.header;
  assert(!isSoleVoter(r), () => `the rewritten checkpoint at op ${op} has a different checksum`);
  quarantine(r, { cause: 'checkpoint', op, own: own.checksum, majority });
}

function quarantine<S>(r: Replica<S>, why: Omit<Quarantine, 'until' | 'isLasting'>): void {
  if (isQuarantined(r)) return;
  const { healed } = r.divergence;
  // Do not rebuild again if the last rebuild diverged identically. Memory corruption always gets a rebuild, even if it
  // recurs in the same place.
  const isLasting = why.cause !== 'memory' && healed?.op === why.op && healed.own === why.own;
  r.divergence = { ...r.divergence, quarantine: { ...why, until: r.applied, isLasting }, dispute: null };
  suspendService(r);
  if (isLasting) r.mark('diverged-again');
  else rebuildState(r);
  flush(r);
  if (isNormalPrimary(r)) voteToLeave(r);
}

/** Refuses all pending work and withdraws this replica's own acks, because its state is not trusted. */
function suspendService<S>(r: Replica<S>): void {
  refuseQueued(r, 'quarantined');
  refuseEveryQuery(r, 'quarantined');
  r.intake.admissions.clear();
  r.intake.serving = false;
  for (const [op, acks] of r.replication.acks) r.replication.acks.set(op, withoutReplica(acks, r.self));
}

function endQuarantine<S>(r: Replica<S>): void {
  assert(r.execution.stateLoaded, 'a quarantine ends only with a loaded state');
  r.mark('healed');
  r.divergence = { ...r.divergence, quarantine: null, healed: r.divergence.quarantine, isFresh: true };
  dropUntrustedCheckpoints(r);
  flush(r);
  resumeService(r);
}

function setDispute<S>(r: Replica<S>, dispute: Dispute | null): void {
  const before = r.divergence.dispute;
  if (before === null && dispute === null) return;
  r.divergence = { ...r.divergence, dispute };
  if (before !== null && dispute !== null) return;
  // Persist the dispute. After a restart the replica must return to the stable checkpoint, because its newest one may
  // hold the disputed state.
  flush(r);
  if (dispute === null) return resumeService(r);
  r.mark('no-majority');
  suspendService(r);
}

/** Sends the withheld acks and resumes admitting requests. */
function resumeService<S>(r: Replica<S>): void {
  assert(!mayHaveDiverged(r), 'service resumes only with a trusted state');
  for (let op = r.commit + 1; op <= r.head; op++) acknowledge(r, op);
  openAdmission(r);
  startPrepares(r);
  startRepair(r);
}
