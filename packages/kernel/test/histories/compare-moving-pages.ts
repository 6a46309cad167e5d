import { expect } from 'vitest';
import { type KernelState, type Query, type Row, toJson } from '../../src/index.ts';
import { allRows, pageMaxFor, rowsInPages, showQuery } from './answers.ts';
import { someCommand } from './commands.ts';
import type { Draw } from './draw.ts';
import { applied } from './history.ts';
import { someOrder, someWhere } from './questions.ts';
import { columnsOf, findTable, keyColumnsOf, namesOf, tableNames, tenantId } from './tables.ts';

const questionsPerHistory = 4;

/** Applies a few commands. None alters columns, which could change the query's meaning between pages. */
function later(draw: Draw, state: KernelState): KernelState {
  let now = state;
  for (let left = draw.below(3); left > 0; left--) {
    const command = someCommand(draw, now);
    if (command.type !== 'AlterTable' && command.type !== 'DropTable') now = applied(now, command);
  }
  return now;
}

/** Deletes the last row of a page. The next page must still start at its position. */
function withoutLast(state: KernelState, table: string, shown: readonly Row[]): KernelState {
  const last = shown.at(-1);
  if (last === undefined) return state;
  const { $version: _, ...key } = last;
  return applied(state, { type: 'Delete', tenantId, table, key });
}

function turnPages(draw: Draw, start: KernelState): void {
  const table = findTable(start, draw.oneOf(tableNames));
  if (table === undefined) return;
  const columns = columnsOf(table);
  const question: Query = {
    tenantId,
    table: table.name,
    ...(draw.chance(0.5) ? { where: someWhere(draw, columns) } : {}),
    orderBy: someOrder(draw, columns),
    select: ['$version', ...namesOf(keyColumnsOf(table))],
  };
  const textOf = (row: Row): string => JSON.stringify(toJson(row));
  const before = allRows(start, question).map(textOf);
  let state = start;
  const read = rowsInPages(draw, question, pageMaxFor(before.length), (shown) => {
    state = later(draw, draw.chance(0.3) ? withoutLast(state, table.name, shown) : state);
    return state;
  }).map(textOf);
  const after = new Set(allRows(state, question).map(textOf));
  const stayed = before.filter((row) => after.has(row));
  const isStayed = new Set(stayed);
  expect(read.filter((row) => isStayed.has(row)).sort(), showQuery(question)).toEqual(stayed.sort());
}

/** Paging during writes returns each unchanged row exactly once. */
export function compareMovingPages(draw: Draw, state: KernelState): void {
  for (let i = 0; i < questionsPerHistory; i++) turnPages(draw, state);
}
