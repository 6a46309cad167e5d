export { type Applied, type AppliedBatch, applyBatch, applyCommitted, type CommittedCommand } from './apply.ts';
export { Auditor, type AuditStep } from './audit.ts';
export { changesOf } from './change-log.ts';
export { beginRestore, finishRestore } from './restore.ts';
export { refounded } from './refounded.ts';
export { showCell, showRow, toJson } from './cell.ts';
export type * from './command.ts';
export type * from './effect.ts';
export type * from './error.ts';
export { nextExpiry } from './expiry.ts';
export { pendingHeapBytes } from './heap-estimate.ts';
export { heapGrowthBytes, keepsSize } from './heap-growth.ts';
export { outcomesOf } from './idempotency-window.ts';
export { readInternal } from './internal.ts';
export {
  type Change,
  type ChangeFilter,
  type ChangePlace,
  ChangeReading,
  type ChangesRead,
  validateChangeFilter,
} from './read-changes.ts';
export { namedKey } from './key.ts';
export * from './limits.ts';
export type * from './outcome.ts';
export { answerColumns } from './group-rows.ts';
export type { QueryState } from './prepare-query.ts';
export { query } from './query.ts';
export type * from './query-types.ts';
export { decode, decoder, type StateDecoder } from './state-decoder.ts';
export { encode, encodeChunks, recomputeStateHash, stateHash } from './encode.ts';
export { branchOf, type KernelState, initialState, spentIn } from './state.ts';
export { invalidInLog, opQueryLimitReached, replyTooLarge } from './reject.ts';
export {
  isStoredRejection,
  restoreOutcome,
  type StoredOutcome,
  storedRejectionsVersion,
  storeOutcome,
  withoutKey,
} from './stored-rejection.ts';
export { commandTypes, validate } from './validate.ts';
export { validateQuery } from './validate-query.ts';
export type * from './value.ts';
