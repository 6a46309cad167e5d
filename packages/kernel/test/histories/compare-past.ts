import { expect } from 'vitest';
import type { KernelState, Moment, Query, Row } from '../../src/index.ts';
import type { TableState } from '../../src/state/state.ts';
import type { Column } from '../../../language/src/values/value.ts';
import { allRows, ask, pageMaxFor, rowsInPages, showQuery } from './answers.ts';
import { restored } from './compare-batches.ts';
import type { Draw } from './draw.ts';
import { someOrder, someWhere } from './questions.ts';
import { columnsOf, findTable, namesOf, tableNames, tenantId } from './tables.ts';

const momentsPerHistory = 5;

const cellsOf = (rows: readonly Row[]) => rows.map((row) => Object.values(row));

/** Returns false if the changes since that moment were trimmed, which the query must report. */
function isKept(now: KernelState, table: string, at: Moment): boolean {
  const answer = ask(now, { tenantId, table, at, limit: 1 });
  if (answer.ok) return true;
  const { error } = answer;
  if (error.code !== 'PositionUnavailable') throw new Error(error.message);
  expect(error.oldest).toBeGreaterThan('position' in at ? at.position : 0);
  return false;
}

/** Compares the past rows in the columns that exist at both times. A renamed column keeps its place. */
function compareRows(now: KernelState, table: TableState, then: KernelState, old: TableState): void {
  const shared = [...old.columns.keys()].filter((place) => (table.columns[place] as Column).name !== '');
  const select = ({ columns }: TableState): readonly string[] => [
    ...namesOf(shared.map((place) => columns[place] as Column)),
    '$version',
    '$expiresAt',
  ];
  const { name } = table;
  const at = { position: then.position };
  const past = allRows(now, { tenantId, table: name, at, select: select(table) });
  expect(cellsOf(past), `"${name}" at ${then.position}`).toEqual(
    cellsOf(allRows(then, { tenantId, table: name, select: select(old) })),
  );
}

function comparePages(draw: Draw, now: KernelState, table: TableState, at: Moment): void {
  const columns = columnsOf(table);
  const where = someWhere(draw, columns);
  const question: Query = { tenantId, table: table.name, at, where, orderBy: someOrder(draw, columns) };
  const rows = allRows(now, question);
  expect(
    rowsInPages(draw, question, pageMaxFor(rows.length), () => now),
    showQuery(question),
  ).toEqual(rows);
}

/** A query of the past matches the state that was retained from that moment. */
export function comparePast(draw: Draw, now: KernelState, states: readonly KernelState[], seen: Set<string>): void {
  const restarted = restored(now);
  // Include the start, which is trimmed first.
  const moments = [...states.slice(0, 1), ...Array.from({ length: momentsPerHistory }, () => draw.oneOf(states))];
  for (const then of moments) {
    const at = { position: then.position };
    for (const name of tableNames) {
      const table = findTable(now, name);
      if (table === undefined) continue;
      const question: Query = { tenantId, table: name, at };
      const answer = ask(now, question);
      expect(ask(restarted, question)).toEqual(answer);
      const old = findTable(then, name);
      if (old?.created !== table.created) {
        seen.add('before the table');
        expect(answer.ok).toBe(false);
        continue;
      }
      if (!isKept(now, name, at)) {
        seen.add('let go of');
        continue;
      }
      seen.add('kept');
      compareRows(now, table, then, old);
      comparePages(draw, now, table, at);
      const byTime = { timestamp: then.timestamp };
      if (isKept(now, name, byTime)) {
        expect(allRows(now, { ...question, at: byTime })).toEqual(allRows(now, question));
      }
    }
  }
}
