import { expect } from 'vitest';
import type { KernelState, Query, Where } from '../../src/index.ts';
import type { ProjectionState } from '../../src/state/derived.ts';
import type { TableState } from '../../src/state/state.ts';
import { allRows, ask, pageMaxFor, rowsInPages, showQuery, wholeAnswer } from './answers.ts';
import type { AnyCommand } from './commands.ts';
import type { Draw } from './draw.ts';
import { applied } from './history.ts';
import { someOrder, someWhere } from './questions.ts';
import { columnsOf, findTable, namesOf, tableNames, tenantId } from './tables.ts';

const questionsPerTable = 8;
const questionsPerProjection = 3;

function withoutIndexes(state: KernelState): KernelState {
  const drops: AnyCommand[] = [];
  for (const at = state.indexes.ascend(); at.key !== undefined; at.next()) {
    drops.push({ type: 'DropIndex', tenantId, index: at.value.name });
  }
  const bare = applied(state, ...drops);
  expect(bare.indexes.size).toBe(0);
  return bare;
}

/** Indexes do not change a query's answer, even if they are created or dropped between pages. */
function compareTable(draw: Draw, state: KernelState, bare: KernelState, table: TableState, seen: Set<string>): void {
  const columns = columnsOf(table);
  for (let i = 0; i < questionsPerTable; i++) {
    const question: Query = {
      tenantId,
      table: table.name,
      where: someWhere(draw, columns),
      ...(draw.chance(0.7) ? { orderBy: someOrder(draw, columns) } : {}),
    };
    const expected = allRows(bare, question);
    const { rows, plan } = wholeAnswer(state, { ...question, explain: true });
    seen.add(`${plan?.access}${plan?.sorted === true ? ', sorted' : ''}`);
    expect(rows, showQuery(question)).toEqual(expected);
    const either = (): KernelState => (draw.chance(0.5) ? state : bare);
    const paged = rowsInPages(draw, question, pageMaxFor(rows.length), either);
    expect(paged, `in pages: ${showQuery(question)}`).toEqual(expected);
  }
}

function projectionQuestion(draw: Draw, { name, view }: ProjectionState): Query {
  const { columns } = view;
  const question: Query = {
    tenantId,
    table: name,
    ...(draw.chance(0.6) ? { where: someWhere(draw, columns) } : {}),
  };
  if (draw.chance(0.7)) return { ...question, orderBy: someOrder(draw, columns) };
  const groupBy = namesOf(draw.some(columns, 2));
  return { ...question, groupBy, aggregates: { groups: 'count' }, orderBy: ['groups'] };
}

/** A projection equals the same grouping of the current rows, also when it is read in pages. */
function compareProjection(
  draw: Draw,
  state: KernelState,
  bare: KernelState,
  projection: ProjectionState,
  seen: Set<string>,
): void {
  const { name, table, where, groupBy, aggregates, filled, problem } = projection;
  if (filled !== null) {
    seen.add(problem === null ? 'projection, building' : 'projection, failed');
    expect(ask(state, { tenantId, table: name }).ok).toBe(false);
    return;
  }
  seen.add('projection');
  const asked = where === undefined ? {} : { where: where.value() as Where };
  const afresh: Query = { tenantId, table, groupBy, aggregates, ...asked };
  expect(allRows(state, { tenantId, table: name }), showQuery(afresh)).toEqual(allRows(bare, afresh));
  for (let i = 0; i < questionsPerProjection; i++) {
    const question = projectionQuestion(draw, projection);
    const rows = allRows(state, question);
    const paged = rowsInPages(draw, question, pageMaxFor(rows.length), () => state);
    expect(paged, `in pages: ${showQuery(question)}`).toEqual(rows);
  }
}

/** Checks that answers found in different ways are equal. Records the cases covered in `seen`. */
export function compareAnswers(draw: Draw, state: KernelState, seen: Set<string>): void {
  const bare = withoutIndexes(state);
  for (const name of tableNames) {
    const table = findTable(state, name);
    if (table !== undefined) compareTable(draw, state, bare, table, seen);
  }
  for (const at = state.projections.ascend(); at.key !== undefined; at.next()) {
    compareProjection(draw, state, bare, at.value, seen);
  }
}
