export {
  type Applied,
  type AppliedBatch,
  applyBatch,
  applyCommitted,
  Batch,
  type CommittedCommand,
} from './commands/apply.ts';
export { beforeRequest } from './commands/write-limits.ts';
export { WorkEstimate } from './commands/work-estimate.ts';
export { Auditor, type AuditStep } from './state/memory-audit.ts';
export { OrderedMap } from './collections/ordered-map.ts';
export { Digest, hashSlackBytes } from './state/digest.ts';
export { changesOf } from './changes/change-log.ts';
export { beginRestore, finishRestore } from './restore/restore.ts';
export { refounded } from './version-1/restore.ts';
export { showCell, showRow, toJson } from './values/cell.ts';
export { columnRules } from './values/column-rules.ts';
export { isCanonicalDecimal } from './values/decimal.ts';
export { columnTypes, type ExpectedTypes, isColumnType, typeSet } from './values/column-types.ts';
export { toBase64 } from './values/text-forms.ts';
export type * from './command.ts';
export {
  type Access,
  type CommandDefinition,
  commandDefinitions,
  commandTypes,
  type CommandWith,
} from './command-definitions.ts';
export type * from './effect.ts';
export type * from './error.ts';
export { eraseOutcome } from './state/erase-outcomes.ts';
export { withLaterRevocations } from './restore/later-revocations.ts';
export type * from './move/move-types.ts';
export { heldUntil, isAway, movedProblem } from './move/gates.ts';
export { hasReclaimableHistory } from './commands/reclaim.ts';
export { findMove } from './move/move-record.ts';
export { moveStatus } from './move/move-status.ts';
export { leavingTenants, moveTableBytes } from './move/move-tables.ts';
export { moveDigest } from './move/move-digest.ts';
export { partBytesDefault } from './move/part-writer.ts';
export { type PartRead, readPart } from './move/read-part.ts';
export * from './mover/index.ts';
export { withLeavingFrozen, withoutMoves } from './restore/restored-moves.ts';
export { isRevoked } from './state/revocations.ts';
export { nextExpiry } from './state/expiry.ts';
export { budgetGrowthBytes } from './memory/budget-growth.ts';
export { pendingBudgetBytes, pendingHeapBytes } from './memory/build-estimate.ts';
export { heapGrowthBytes, keepsSize } from './memory/heap-growth.ts';
export { commandHash, hasFingerprint, windowTenant } from './state/idempotency.ts';
export { isTokenOwner, type OutcomeOwner, type TokenOwner } from './state/outcome-owner.ts';
export { outcomesOf } from './state/idempotency-window.ts';
export { readInternal } from './commands/internal-commands.ts';
export type { Change, ChangeFilter, ChangePlace, ChangesRead, Working } from './changes/change-types.ts';
export { ChangeReading, type ChangeSlice, currentColumns, showChange, sliceChanges } from './changes/read-changes.ts';
export { validateChangeFilter } from './validation/validate-watch.ts';
export { ChangeRouter } from './changes/change-router.ts';
export { ColumnList, type Fields, PackedFields, rowOfFields } from './values/packed-fields.ts';
export { type PreparedShape, prepareShape } from './shapes/prepare-shape.ts';
export { CallReader, type KeyRead, plainCommand } from './shapes/read-call.ts';
export { parseCommand, parseFields } from './shapes/parse-command.ts';
export { acceptsMember } from './shapes/members.ts';
export { storedCellEnd } from './shapes/check-values.ts';
export { CallWriter } from './shapes/write-call.ts';
export { cascadeTables, connectedTables } from './constraints/relations.ts';
export { checkId, columnId, columnTypeId, referenceId, renamedId } from './constraints/setting-ids.ts';
export { conversions } from './values/conversions.ts';
export { namedKey } from './values/key.ts';
export * from './limits.ts';
export { idempotencyIdBytesMax } from './name-limits.ts';
export * from './outcome.ts';
export type { QueryState } from './query/prepare-query.ts';
export { findPackedRow, type PackedRowRead } from './query/point-read.ts';
export { HeldTimers, holdTimersQuery } from './query/held-timers.ts';
export { PackedWriter, unpack as unpackStored } from './codec/packed.ts';
export { queryMemoryBytesMax } from './query/effort.ts';
export { type Answered, answerColumns, query, QueryRun } from './query/query.ts';
export type { AnswerTypes, RelatedTypes } from './query/query-types.ts';
export { answerTypes } from './query/answer-types.ts';
export { hasRelations, queryTables, relatedTablesOf } from './query/query-tables.ts';
export { queryTooSlow } from './rejections/reject-query.ts';
export { invalidInLog, opQueryLimitReached, replyTooLarge, tableNotListed } from './rejections/reject-request.ts';
export type * from './query/query-types.ts';
export { above, below, equal, mapOperands, operatorRules, operatorsOf } from './query/operators.ts';
export * from './query/where-tree.ts';
export { outlineQuery, outlineTable } from './query/outline.ts';
export { type QueryTrace, type Tracer, tracing } from './tracing.ts';
export { computedTypes, operationOf, splitAggregates, termsIn } from './computed/expression-tree.ts';
export type * from './computed/expression-types.ts';
export { withCountsComputed } from './computed/with-counts.ts';
export * from './values/map-members.ts';
export { withSqlNulls } from './query/sql-nulls.ts';
export { openState } from './catalog/open-state.ts';
export { rewritten } from './pages/page-tree.ts';
export { PageCache } from './segments/page-cache.ts';
export { StateStore } from './catalog/state-store.ts';
export { verifyState } from './catalog/verify-state.ts';
export { readAhead } from './commands/read-ahead.ts';
export { searchAhead } from './commands/search-ahead.ts';
export { decode, decoder, type StateDecoder } from './codec/state-decoder.ts';
export { encode, encodeChunks, recomputeStateHash, stateHash } from './codec/encode.ts';
export {
  branchOf,
  budgetUseBytes,
  effectiveBudgetBytes,
  findTenant,
  initialState,
  type KernelState,
  reclaimableBytes,
  spentIn,
  type TenantState,
} from './state/state.ts';
export {
  isStoredRejection,
  restoreOutcome,
  type StoredOutcome,
  storeOutcome,
  withoutKey,
} from './rejections/stored-rejection.ts';
export { withVersion1Wording } from './version-1/wording.ts';
export { validate, validateInVersion } from './validation/validate.ts';
export { validateQuery } from './validation/validate-query.ts';
export { isName, isSelectable } from './validation/name.ts';
export { isRecord } from './values/canonical-json.ts';
export type { RowView } from './values/row-view.ts';
export type * from './values/value.ts';
export type { DueCall } from './commands/run-scheduled.ts';
export { type RetryingTimers, retryingTimers } from './commands/timer-retries.ts';
export type * from './actions/action-commands.ts';
export * from './actions/action-limits.ts';
export * from './actions/action-queue.ts';
export { findAction, type StartedAction } from './actions/action-rows.ts';
export { hasDueCall } from './commands/timers.ts';
export { changedRows } from './runs/change-entries.ts';
export { guardedBy, type LoggedCall, type LoggedRun, runOf } from './runs/logged-run.ts';
export { type CallParts, readLoggedCall, readRun, withRun, writeLoggedCall, writeRun } from './runs/run-codec.ts';
export { VarintReader } from './runs/varints.ts';
export { Fork, type ForkedOp } from './fork/fork.ts';
export { catchUpTenant, PresentQuery, type Reader, type Source, StateReader } from './fork/reader.ts';
export { TableCalls } from './fork/table-calls.ts';
export type { Recording } from './fork/recording.ts';
export { mayFollowRelations, ownConditions } from './query/own-conditions.ts';
export { answerDigest } from './query/result-digest.ts';
export { callFailure, callNotRun, inputFieldsMax } from './rejections/reject-call.ts';
export { checkPart } from './validation/validate-transaction.ts';
export { checkRow } from './validation/validate-value.ts';
export { foldingOf } from './values/case-folding.ts';
export * from './released-names.ts';
