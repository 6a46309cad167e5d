import { assert } from '@kimberlite/base';
import { cloneCheckpointing } from './checkpoint/state.ts';
import { cloneClockState } from './clock/state.ts';
import { cloneAuditState } from './divergence/state.ts';
import { cloneExecutionState } from './execution/state.ts';
import { cloneFailureDetector } from './failure-detection/state.ts';
import { cloneLogState } from './log/state.ts';
import { cloneMembers } from './membership/state.ts';
import { cloneReadState } from './reads/state.ts';
import { cloneRecoveryState } from './recovery/state.ts';
import { cloneRepairState } from './repair/state.ts';
import type { Replica } from './replica.ts';
import { cloneReplicationState } from './replication/state.ts';
import { cloneIntakeState } from './requests/state.ts';
import { cloneRetransmissionState } from './retransmission/state.ts';
import { cloneSegmentState } from './segments/state.ts';
import { cloneClientTable } from './sessions/state.ts';
import { cloneShutdownState } from './shutdown/state.ts';
import { cloneStateSyncState } from './state-sync/state.ts';
import { cloneSuperblockState } from './superblock/state.ts';
import { cloneVersions } from './upgrade/state.ts';
import { cloneViewChangeState } from './view-change/state.ts';

/** Returns an independent copy. Immutable values are shared. */
export function cloneReplica<S, E>(r: Replica<S, E>): Replica<S, E> {
  assert(r.stateSync.loading === null, 'a replica cannot be cloned while it loads a checkpoint');
  return {
    ...r,
    wal: cloneLogState(r.wal),
    superblock: cloneSuperblockState(r.superblock),
    replication: cloneReplicationState(r.replication),
    intake: cloneIntakeState(r.intake),
    execution: cloneExecutionState(r.execution),
    clientTable: cloneClientTable(r.clientTable),
    reading: cloneReadState(r.reading),
    detector: cloneFailureDetector(r.detector),
    viewChange: cloneViewChangeState(r.viewChange),
    repair: cloneRepairState(r.repair),
    retransmission: cloneRetransmissionState(r.retransmission),
    stateSync: cloneStateSyncState(r.stateSync),
    audit: cloneAuditState(r.audit),
    clock: cloneClockState(r.clock),
    recovery: cloneRecoveryState(r.recovery),
    shutdown: cloneShutdownState(r.shutdown),
    checkpointing: cloneCheckpointing(r.checkpointing),
    segments: cloneSegmentState(r.segments),
    space: { ...r.space },
    members: cloneMembers(r.members),
    versions: cloneVersions(r.versions),
    shares: r.shares.clone(),
    armed: new Set(r.armed),
    random: { ...r.random },
    out: [...r.out],
    last: { ...r.last },
  };
}
