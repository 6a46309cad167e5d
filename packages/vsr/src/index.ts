export { epochOf, type Quorums, quorumsOf, viewsPerEpoch } from '@kimberlite/base';
export { intervalScale } from './checkpoint/schedule.ts';
export { clockDisagreesWith } from './clock/agreement.ts';
export { clockProblem, type ClockProblem, logTimeUs } from './clock/log-time.ts';
export { clockStepUsMax } from './clock/read-clock.ts';
export { settledView } from './core/send.ts';
export type { ReplicaOptions } from './create-replica.ts';
export { reportsMax, reportsToSend } from './divergence/reports.ts';
export { MemoryDamage } from './divergence/quarantine.ts';
export { type Divergence, type QuarantineCause, trustedState } from './divergence/state.ts';
export { markOfApplied, ReplayMismatch, type StateMark } from './divergence/state-marks.ts';
export { encodeReplica, hashReplica } from './encode-replica.ts';
export { hearsOthers, isCaughtUp, isLeading } from './failure-detection/reachability.ts';
export { Preview } from './preview.ts';
export { decodeBatch, encodeBatch } from './protocol/batch.ts';
export type * from './protocol/client-messages.ts';
export { type ReplicaMark, replicaMarks } from './protocol/coverage.ts';
export {
  decodeDurableState,
  encodeDurableState,
  initialDurableState,
  joiningDurableState,
  replacedDurableState,
  restoredDurableState,
} from './protocol/durable-codec.ts';
export * from './protocol/durable-state.ts';
export * from './protocol/effect.ts';
export type * from './protocol/event.ts';
export {
  addressBytesMax,
  encodeMembership,
  foundingGroup,
  type Group,
  type MemberChange,
  type Membership,
  membersOf,
  primaryIn,
  quorumsOfGroup,
  readMembership,
} from './protocol/group.ts';
export { type LogHistory, type LogSummary, viewSpansMax } from './protocol/log-summary.ts';
export type * from './protocol/message.ts';
export * from './protocol/state-machine.ts';
export { clientsWithRunningQueries } from './reads/answers.ts';
export { isBackupRead } from './reads/backup-reads.ts';
export { decodeSystemOp, systemClient, type SystemOp, systemOpIn } from './protocol/system-op.ts';
export { defaultTiming, queryRunMsMax, type Timing } from './protocol/timing.ts';
export { whyNotServing } from './requests/serving.ts';
export { firstVersion, foundingVersion, whyNotSpoken } from './protocol/version.ts';
export { cloneReplica, createReplica, type Replica } from './released-fields.ts';
export { createReplay, type Foundation, type Replay, type ReplayOptions, type Restoring } from './replay.ts';
export type { Replica as ReplicaState } from './replica.ts';
export {
  intakeProblem,
  isApplyingInherited,
  isNewRequest,
  type RequestId,
  requestStage,
} from './requests/intake-status.ts';
export { checkpointsLag } from './checkpoint/state.ts';
export { hasAmpleSpace } from './space/fit-op.ts';
export { checkpointBytes, storedCheckpointBytes } from './space/state.ts';
export { type SessionLimits, smallSessionTable } from './sessions/eviction.ts';
export { type DivergenceStatus, replicaStatus, type ReplicaStatus } from './status.ts';
export { step } from './step.ts';
export { branchState } from './execution/branch.ts';
export { checkpointsKept } from './protocol/durable-codec.ts';
export { offeredVersion } from './upgrade/state.ts';
export { type Feature, features, isInForce } from '@kimberlite/base';
export * from './protocol/segmented-states.ts';
export { keepAlive, noteArrival } from './failure-detection/handlers.ts';
export { type Completeness, completenessOf } from './segments/check.ts';
export { holdState } from './segments/retention.ts';
export type * from './protocol/segmented-states.ts';
export { type ReplaySegments, runSteps, segmentsInMemory, type Steps, walkSegments } from './replay-segments.ts';
export type { ReplayStorage } from './replay-store.ts';
