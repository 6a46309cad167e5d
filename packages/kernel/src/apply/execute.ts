import { assert } from '@kimberlite/base';
import type { ClaimKey, Expecting, KernelError, Parsed, QueryCommand, TransactionPart } from '@kimberlite/language';
import { bulkRowsMax } from '@kimberlite/language';
import { isTransactionPart } from '@kimberlite/language/commands';
import { applyAdvanceActions } from '../commands/due/apply-actions.ts';
import { applySkipTimer } from '../commands/due/failed-timers.ts';
import { applyHoldWork } from '../commands/due/hold-work.ts';
import { applyAlterTable } from '../commands/schema/alter-table.ts';
import { applyCreateIndex, applyDropIndex } from '../commands/schema/apply-index.ts';
import { applyCreateProjection, applyDropProjection } from '../commands/schema/apply-projection.ts';
import {
  applyDeleteTenant,
  applyDropTable,
  applySetQuota,
  applySetRetention,
} from '../commands/schema/apply-schema.ts';
import { applyOrSkip } from '../commands/schema/skip-schema.ts';
import { createTableAfterIssued, createTenantAfterIssued } from '../commands/tenants/issued-ids.ts';
import { reclaimHistoryTo } from '../commands/tenants/reclaim.ts';
import { applyRevokeTokens } from '../commands/tenants/revoke-tokens.ts';
import { applyStoreRelease } from '../commands/tenants/store-release.ts';
import type { CommandContext } from '../draft/bookkeeping.ts';
import type { Draft } from '../draft/draft.ts';
import { eraseTenantNames } from '../draft/erase-outcomes.ts';
import { applyFreezeTenant, applyMoveTenant } from '../move/apply-move.ts';
import { applyCarryOver } from '../move/carry-over.ts';
import { query } from '../query/query.ts';
import { callNotRun } from '../rejections/reject-call.ts';
import { tenantNotFound } from '../rejections/reject-schema.ts';
import { typesProblem } from '../schema/expected-types.ts';
import { fireTimers } from './timers.ts';
import { applyAlone, applyTransaction, type Handler } from './transaction.ts';

function runQuery(draft: Draft, command: QueryCommand): KernelError | undefined {
  const answer = query(draft, command.query);
  if (!answer.ok) return answer.error;
  const isPresent = command.query.at === undefined;
  assert(!isPresent || answer.value.position === draft.position, 'a query in the log answers at its own position');
  draft.context.result = answer.value;
  return undefined;
}

function applyCheckpoint(draft: Draft): undefined {
  // Erase the names of tenants that were deleted under protocol version 1, whose deletion left them behind.
  eraseTenantNames(draft);
  draft.emit({ type: 'FlushToDisk', op: draft.op, position: draft.position });
  draft.context.result = { scheduled: true };
}

/**
 * Asks each replica to delete its superseded checkpoints and log. The replica chooses the files, because the state does
 * not record which checkpoints a quorum has.
 */
function applyCompact(draft: Draft): undefined {
  draft.emit({ type: 'DeleteFile', name: 'checkpoint/superseded' });
  draft.emit({ type: 'DeleteFile', name: 'log/superseded' });
  draft.context.result = { scheduled: true };
}

const applyClaimKey = (draft: Draft, { tenantId }: ClaimKey): KernelError | undefined =>
  tenantId === 0 || draft.tenant(tenantId) ? undefined : tenantNotFound(tenantId);

type StandaloneType = Exclude<Parsed['type'], 'Transaction' | TransactionPart['type']>;

/** The handlers of the commands that a transaction may hold are in transaction.ts. */
const handlers: { readonly [Type in StandaloneType]: Handler<Parsed<Type>> } = {
  CreateTenant: (draft, command) => applyOrSkip(draft, command, createTenantAfterIssued),
  DeleteTenant: (draft, command) => applyOrSkip(draft, command, applyDeleteTenant),
  CreateTable: (draft, command) => applyOrSkip(draft, command, createTableAfterIssued),
  AlterTable: applyAlterTable,
  DropTable: (draft, command) => applyOrSkip(draft, command, applyDropTable),
  CreateIndex: (draft, command) => applyOrSkip(draft, command, applyCreateIndex),
  DropIndex: (draft, command) => applyOrSkip(draft, command, applyDropIndex),
  CreateProjection: (draft, command) => applyOrSkip(draft, command, applyCreateProjection),
  DropProjection: (draft, command) => applyOrSkip(draft, command, applyDropProjection),
  Query: runQuery,
  Checkpoint: applyCheckpoint,
  Compact: applyCompact,
  SetBudget: (draft, { budgetBytes }) => {
    draft.budgetBytes = budgetBytes;
    return undefined;
  },
  SetQuota: applySetQuota,
  SetRetention: applySetRetention,
  RevokeTokens: applyRevokeTokens,
  ClaimKey: applyClaimKey,
  MoveTenant: applyMoveTenant,
  StoreRelease: applyStoreRelease,
  CarryOver: applyCarryOver,
  FreezeTenant: applyFreezeTenant,
  SkipTimer: applySkipTimer,
  HoldWork: applyHoldWork,
  // The primary replaces each Invoke that it runs with a Transaction, so an Invoke in the log was not run.
  Invoke: () => callNotRun(),
  TimerFired: fireTimers,
  AdvanceActions: applyAdvanceActions,
  // The background work runs after every command, in apply.ts.
  ContinueWork: () => undefined,
  ReclaimHistory: (draft, { limitBytes }) => reclaimHistoryTo(draft, limitBytes),
};

/**
 * Lowers the `limit` of an UpdateWhere or a DeleteWhere to the op's `rowsMax`. Parts of a transaction are not limited,
 * because a mutation that is logged as a transaction has already seen their results.
 */
function withinOpLimit(
  { rowsMax }: CommandContext,
  command: Parsed<TransactionPart['type']>,
): Parsed<TransactionPart['type']> {
  if (rowsMax === undefined || (command.type !== 'UpdateWhere' && command.type !== 'DeleteWhere')) return command;
  return rowsMax < (command.limit ?? bulkRowsMax) ? { ...command, limit: rowsMax } : command;
}

/** Applies one command, or returns its rejection and changes nothing. */
export function execute(draft: Draft, command: Parsed): KernelError | undefined {
  const { types } = command as Expecting;
  const problem =
    types !== undefined && 'tenantId' in command ? typesProblem(draft, command.tenantId, types) : undefined;
  if (problem !== undefined) return problem;
  // A fast path for the most frequent command, which saves the two lookups by type below.
  if (command.type === 'Transaction') return applyTransaction(draft, command);
  if (isTransactionPart(command)) return applyAlone(draft, withinOpLimit(draft.context, command));
  return (handlers[command.type] as Handler<typeof command>)(draft, command);
}
