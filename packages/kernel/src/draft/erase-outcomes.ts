import type { CommandResult, KernelError, KernelErrorCode, Outcome } from '@kimberlite/language';
import { isQueryAnswer, returnedBy } from '@kimberlite/language';
import { restoreOutcome, storedForm, storeOutcome } from '@kimberlite/language/commands';
import { Digest, tenantKey } from '@kimberlite/language/packed';
import { erasedAnswer, erasedRejection } from '@kimberlite/language/rejections';
import { addOutcome, findOutcome, outcomesOf, removeOutcome } from '../state/idempotency-window.ts';
import { buildOutcome, type NewOutcome, type OutcomeView } from '../state/outcome-record.ts';
import { findTenant, type KernelState } from '../state/state.ts';
import type { Draft } from './draft.ts';
import { changeWindow } from './idempotency.ts';
import { findMove } from './move-record.ts';

// Outcomes that are kept for retries outlive their tenant, and can quote its rows, keys and names.

/** Rejections that need not be erased, because they hold only numbers, ids and addresses. */
const harmless: readonly KernelErrorCode[] = [
  'TenantNotFound',
  'TenantMoved',
  'TenantFrozen',
  'InvalidTenantId',
  'QuotaExceeded',
  'DiskFull',
  'PositionUnavailable',
];
/**
 * The text fields of an error that erasure keeps, because the kernel chooses their values and they hold no tenant data.
 */
const keptFields: readonly string[] = ['code', 'at', 'bound'];

function blank(value: unknown): unknown {
  if (typeof value === 'string') return '';
  if (typeof value !== 'object' || value === null) return value;
  return Array.isArray(value) ? [] : {};
}

function blankFields(error: KernelError): KernelError {
  const fields = Object.entries(error).sort(([a], [b]) => (a < b ? -1 : 1));
  const blanked = fields.map(([name, value]) => [name, keptFields.includes(name) ? value : blank(value)]);
  return Object.fromEntries(blanked) as KernelError;
}

function withoutRows(result: CommandResult): CommandResult {
  if ('results' in result) return { results: result.results.map((part) => part && withoutRows(part)) };
  if (returnedBy(result).length === 0) return result;
  const kept = Object.entries(result).filter(([name]) => name !== 'row' && name !== 'rows');
  return { ...Object.fromEntries(kept), erased: true };
}

type Tenants = Pick<KernelState, 'tenants' | 'moves' | 'timestamp'>;

/**
 * How long a tenant's stored replies are kept from erasure after it has been handed to another cluster: ten minutes. A
 * call that was in flight may still ask for its reply.
 */
const movedRepliesKeptUs = 600_000_000;

function isMoving(state: Tenants, tenantId: number): boolean {
  const record = findMove(state, tenantId);
  if (record?.phase === 'moved') return state.timestamp < (record.timestamp ?? 0) + movedRepliesKeptUs;
  return record?.phase === 'arriving';
}

/**
 * Whether the tenant that had this id at `position` still exists, or is moving. A tenant created after that position
 * does not count, because it has only reused the id.
 */
function existsSince(state: Tenants, tenantId: number | null | undefined, position: number): boolean {
  if (typeof tenantId !== 'number') return false;
  return (findTenant(state, tenantId)?.created ?? position) < position || isMoving(state, tenantId);
}

/**
 * Returns the outcome without any data that may belong to a deleted tenant, or the same object if it has none. Writes
 * stay successes and rejections keep their codes, so a retry still learns whether its command took effect. `owner` is
 * the tenant of a write that returned rows. If the tenant is unknown, it is treated as deleted.
 */
export function eraseOutcome(state: Tenants, outcome: Outcome, owner?: number): Outcome {
  const { position } = outcome;
  if (outcome.ok) {
    const { result } = outcome;
    if (result === undefined) return outcome;
    if (isQueryAnswer(result)) return { ok: false, error: erasedAnswer(), position };
    // Erase a move's cursor once the move is over, because it contains a row's primary key.
    if ('move' in result && result.move?.cursor != null && !isMoving(state, result.move.tenantId))
      return { ...outcome, result: { move: { ...result.move, cursor: null } } };
    const isKept = returnedBy(result).length === 0 || existsSince(state, owner, position);
    return isKept ? outcome : { ...outcome, result: withoutRows(result) };
  }
  const { error } = outcome;
  const kind = storedForm(error)?.kind;
  if (harmless.includes(error.code) || kind === 'erasedAnswer' || kind === 'erasedRejection') return outcome;
  if (error.code === 'MoveConflict' && error.reason !== 'part') return outcome;
  if ('tenantId' in error && existsSince(state, error.tenantId, position)) return outcome;
  return { ok: false, error: erasedRejection(blankFields(error)), position };
}

/**
 * Removes the names of deleted tenants from the cluster's idempotency window, where a rejected CreateTenant left them.
 */
export function eraseTenantNames(draft: Draft): void {
  const found = draft.idempotency.get(tenantKey(0));
  if (found === undefined || !draft.rules.erasesOutcomes) return;
  const erased: NewOutcome[] = [];
  for (const remembered of outcomesOf(found)) {
    if (remembered.isCompactSuccess) continue;
    const before = restoreOutcome(remembered.outcome);
    const after = !before.ok && before.error.code === 'TenantAlreadyExists' ? eraseOutcome(draft, before) : before;
    if (after === before) continue;
    const { idKey, position, timestamp, commandHash } = remembered;
    erased.push({ idKey, position, timestamp, commandHash: Digest.fromHex(commandHash), outcome: storeOutcome(after) });
  }
  if (erased.length === 0) return;
  changeWindow(draft, 0, (window) => {
    for (const parts of erased) {
      removeOutcome(window, findOutcome(window, parts.idKey) as OutcomeView, draft.edit);
      addOutcome(window, buildOutcome(0, parts, false), parts.idKey, draft.edit);
    }
  });
}
