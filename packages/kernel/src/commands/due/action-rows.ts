import { assert } from '@kimberlite/base';
import type { ActionCaller } from '@kimberlite/language';
import { keyPart, namedKey } from '@kimberlite/language/packed';
import { showRow } from '@kimberlite/language/values';
import type { Draft } from '../../draft/draft.ts';
import {
  actionColumns,
  actionListColumns,
  actionsTable,
  failedActionsTable,
  readyActionsTable,
} from '../../rows/internal-tables.ts';
import type { KernelState } from '../../state/state.ts';
import { addInternalRow, removeRow, setColumns } from '../rows/write-row.ts';
import { addTable } from '../schema/apply-schema.ts';

// Reads and writes the rows of `$actions`, and keeps the lists of ready and failed actions in step with them.

/** A row of `$actions`. */
export type ActionRow = {
  readonly runId: string;
  readonly action: string;
  readonly state: 'pending' | 'running' | 'failed';
  readonly attempt: number;
  readonly failures: number;
  readonly attempts: number;
  readonly backoffMs: number;
  readonly startedAt: number;
  readonly dueAt: number | null;
  readonly lastError: string | null;
  /**
   * Identifies the current attempt until its result is recorded. It is kept after the attempt's lease expires, so that
   * a late result is still accepted.
   */
  readonly holder: string | null;
  readonly caller: ActionCaller;
  readonly input: string;
};

export interface StartedAction {
  readonly tenantId: number;
  readonly key: string;
  readonly version: number;
  /**
   * The action's next deadline: when it may start if pending, when its lease ends if running, or when it is removed if
   * failed. Undefined while it is ready to run.
   */
  readonly expiresAt: number | undefined;
  readonly row: ActionRow;
}

/** The cells of a row of `$readyActions` or `$failedActions`. */
export type ActionListEntry = readonly [action: string, since: number, runId: string];

type Tables = Pick<KernelState, 'tables'>;

export const textKey = (text: string): string => keyPart('text', false, text);

export function readAction({ tables }: Tables, tenantId: number, key: string): StartedAction | undefined {
  const stored = tables.get(namedKey(tenantId, actionsTable))?.rows.get(key);
  if (stored === undefined) return undefined;
  const { version, expiresAt } = stored;
  return { tenantId, key, version, expiresAt, row: showRow(actionColumns, stored) as ActionRow };
}

export const findAction = (state: Tables, tenantId: number, runId: string): StartedAction | undefined =>
  readAction(state, tenantId, textKey(runId));

type Listed = Pick<StartedAction, 'tenantId' | 'expiresAt' | 'row'>;

/**
 * The action's entry in `$readyActions` or `$failedActions`. Undefined if it is in neither, because it is running or
 * not yet due.
 */
function entryOf({ expiresAt, row: { state, action, dueAt, startedAt, runId } }: Listed) {
  if (state !== 'failed' && expiresAt !== undefined) return undefined;
  const since = dueAt ?? startedAt;
  return {
    name: state === 'failed' ? failedActionsTable : readyActionsTable,
    key: textKey(action) + keyPart('timestamp', false, since) + textKey(runId),
    row: { action, since, runId },
  };
}

export function listAction(draft: Draft, action: Listed): void {
  const entry = entryOf(action);
  if (entry === undefined) return;
  const parts = { tenantId: action.tenantId, name: entry.name, columns: actionListColumns, keyPlaces: [0, 1, 2] };
  const table = draft.table(action.tenantId, entry.name) ?? addTable(draft, parts, true);
  assert(!('code' in table), 'no quota applies to a list of actions');
  addInternalRow(draft, table, entry.key, entry.row);
}

/**
 * Removes a row if it exists. It can be missing only if memory is damaged, which the comparison with the peers will
 * find.
 */
function remove(draft: Draft, tenantId: number, name: string, key: string): void {
  const table = draft.table(tenantId, name);
  const row = table?.rows.get(key);
  if (table !== undefined && row !== undefined) removeRow(draft, table, key, row);
}

function unlistAction(draft: Draft, action: Listed): void {
  const entry = entryOf(action);
  if (entry !== undefined) remove(draft, action.tenantId, entry.name, entry.key);
}

export function removeAction(draft: Draft, action: StartedAction): void {
  unlistAction(draft, action);
  remove(draft, action.tenantId, actionsTable, action.key);
}

/** Updates a started action's row whatever the quotas, so that a full tenant's actions can still end. */
export function updateAction(
  draft: Draft,
  action: StartedAction,
  set: Partial<ActionRow>,
  expiresAt: number | undefined,
): void {
  const { tenantId, key } = action;
  unlistAction(draft, action);
  const table = draft.table(tenantId, actionsTable);
  const old = table?.rows.get(key);
  assert(table !== undefined && old !== undefined, 'an updated action exists');
  const failure = setColumns(draft, table, { key, old }, set, expiresAt);
  assert(failure === undefined, 'an internal row fits its table');
  listAction(draft, { tenantId, expiresAt, row: { ...action.row, ...set } });
}
