import {
  bulkBytesMax,
  bulkRowsMax,
  bulkWork,
  type Parsed,
  type Query,
  type Row,
  workRowsMax,
} from '@kimberlite/language';
import { isTransactionPart, type MutationChanges, runOf } from '@kimberlite/language/commands';
import { entryKinds, MutationReader } from '@kimberlite/language/mutations';
import { namedKey, type PackedFields, utf8Key } from '@kimberlite/language/packed';
import { handlerOf } from '../apply/transaction.ts';
import { foundKey } from '../commands/rows/apply-bulk.ts';
import { assignments, checkedKey, insertRow, updateRow } from '../commands/rows/apply-row.ts';
import { assignCells, assignedColumns } from '../commands/rows/assigned-columns.ts';
import { searchTable } from '../commands/rows/search-ahead.ts';
import { recall, windowTenant } from '../draft/idempotency.ts';
import { storeInTable } from '../mutations/store-mutation.ts';
import { Effort, type Steps } from '../query/plan/effort.ts';
import { presentSteps } from '../query/query.ts';
import type { KernelState, TableState } from '../state/state.ts';
import { scanStep } from './build-steps.ts';
import { mayTenantMiss } from './paged-tables.ts';
import { noSteps, type Reached, type Rehearsal, type Step } from './rehearsal.ts';

// Divides a command into steps of about one row each.

/** Runs one slice of a computation in each step. */
function sliced(start: (current: () => KernelState) => Steps<readonly Step[]>): Step {
  let latest: KernelState;
  const slices = start(() => latest);
  const step: Step = {
    kind: 'search',
    run: (state) => {
      latest = state;
      return slices.next().value ?? [step];
    },
  };
  return step;
}

function* querySteps(rehearsal: Rehearsal, current: () => KernelState, query: Query): Steps<readonly Step[]> {
  if (rehearsal.isSpent || !mayTenantMiss(current(), query.tenantId)) return noSteps;
  const effort = new Effort(true, 'pause');
  const slices = presentSteps(effort, { version: rehearsal.version, ...current() }, query);
  while (!effort.startSlice() || slices.next().done !== true) yield;
  rehearsal.work += bulkWork.command + effort.examined;
  return noSteps;
}

const updateStep = (rehearsal: Rehearsal, searched: TableState, command: Parsed<'UpdateWhere'>, match: Row): Step =>
  rehearsal.row(searched.key, (draft, table) => {
    if (table.columns !== searched.columns || assignments.check(table, command) !== undefined) return;
    const assigned = command.assign && assignedColumns(draft, table, command);
    if (assigned && (!assigned.ok || assignCells(table, assigned.value, match, assignments.cells))) return;
    const key = foundKey(table, match);
    const old = table.rows.get(key);
    if (old !== undefined) updateRow(draft, table, { key, old }, command, null);
  });

function* matchSteps(
  rehearsal: Rehearsal,
  current: () => KernelState,
  command: Parsed<'UpdateWhere' | 'DeleteWhere'>,
): Steps<readonly Step[]> {
  const key = namedKey(command.tenantId, command.table);
  if (rehearsal.isSpent || !mayTenantMiss(current(), command.tenantId)) return noSteps;
  const isFirst = !rehearsal.searched.has(key);
  rehearsal.searched.add(key);
  const found = yield* searchTable(current, key, command, rehearsal.version, isFirst);
  for (const { examined } of found?.costs ?? []) rehearsal.work += bulkWork.command + examined;
  if (found?.matches.ok !== true) return noSteps;
  const { table } = found;
  const fitting = Math.ceil((bulkBytesMax * table.rows.size) / (table.rowBytes || 1));
  const matches = found.matches.value.keys.slice(0, Math.min(fitting, command.limit ?? bulkRowsMax));
  rehearsal.countRows(table, matches.length);
  rehearsal.bulkRows += matches.length;
  if (command.type === 'UpdateWhere') return matches.map((match) => updateStep(rehearsal, table, command, match));
  const reached: Reached = new Set();
  return matches.map((match) => rehearsal.removal(table, foundKey(table, match), reached));
}

function changeSteps(
  rehearsal: Rehearsal,
  tenantId: number,
  position: number,
  { memory, from, to }: MutationChanges,
): Step[] {
  const steps: Step[] = [];
  for (const reader = new MutationReader(memory, from, to); reader.next();) {
    const { kind, keyAt, value, head, tail, expiresAt, bytesAt, at } = reader;
    if (kind === entryKinds.counter) continue;
    const key = reader.readKey();
    const entry = { kind, keyAt, value, head, tail, expiresAt, bytesAt, at, memory };
    steps.push(
      rehearsal.row(namedKey(tenantId, reader.table), (draft, table) => {
        // Use the position at which the mutation ran. It becomes the row's version, and the logged check value for the
        // row covers that version.
        draft.position = position;
        storeInTable(draft, table, entry, key);
      }),
    );
  }
  return steps;
}

const keyStep = (rehearsal: Rehearsal, tableKey: string, fields: PackedFields): Step =>
  rehearsal.row(tableKey, (_, table) => {
    const key = checkedKey(table, fields, rehearsal.version);
    if (typeof key === 'string') table.rows.has(key);
  });

function transactionSteps(rehearsal: Rehearsal, state: KernelState, command: Parsed<'Transaction'>): Step[] {
  const { tenantId, reads = [] } = command;
  const run = runOf(command);
  if (run?.changes != null) return changeSteps(rehearsal, tenantId, run.position, run.changes);
  const steps: Step[] = [];
  for (const { table, key } of [...command.if, ...reads])
    if (table !== undefined && key !== undefined) steps.push(keyStep(rehearsal, namedKey(tenantId, table), key));
  for (const { query } of reads) if (query) steps.push(sliced((current) => querySteps(rehearsal, current, query)));
  return steps.concat(command.commands.flatMap((part) => ownSteps(rehearsal, state, part)));
}

function ownSteps(rehearsal: Rehearsal, state: KernelState, command: Parsed): readonly Step[] {
  const { type } = command;
  if (type === 'Transaction') return transactionSteps(rehearsal, state, command);
  if (type === 'Query') return [sliced((current) => querySteps(rehearsal, current, command.query))];
  if (type === 'UpdateWhere' || type === 'DeleteWhere')
    return [sliced((current) => matchSteps(rehearsal, current, command))];
  if (type === 'CreateIndex' || type === 'CreateProjection' || type === 'AlterTable')
    return [scanStep(namedKey(command.tenantId, command.table), '', workRowsMax)];
  if (!isTransactionPart(command)) return noSteps;
  rehearsal.work += bulkWork.row;
  if (type !== 'InsertMany' && type !== 'Delete')
    return [rehearsal.onFork((draft) => handlerOf(command).apply(draft, command))];
  const table = state.tables.get(namedKey(command.tenantId, command.table));
  if (table === undefined) return noSteps;
  if (type === 'Delete') {
    const key = checkedKey(table, command.key, rehearsal.version);
    return typeof key === 'string' ? [rehearsal.removal(table, key, new Set())] : noSteps;
  }
  rehearsal.countRows(table, command.rows.length);
  rehearsal.bulkRows += command.rows.length;
  return command.rows.map((row) => rehearsal.row(table.key, (draft, own) => insertRow(draft, own, row, command, null)));
}

/** Lists the steps that prefetch what a command needs. Making the list reads nothing. */
export function commandSteps(rehearsal: Rehearsal, state: KernelState, command: Parsed): readonly Step[] {
  const id = (command as { readonly idempotencyId?: string }).idempotencyId;
  const steps = ownSteps(rehearsal, state, command);
  if (id === undefined) return steps;
  return [...steps, rehearsal.onFork((draft) => recall(draft, windowTenant(command), utf8Key(id)))];
}
