import { inspect } from 'node:util';
import type { Result } from '@kimberlite/base';
import { expect } from 'vitest';
import {
  type KernelError,
  type KernelState,
  type Query,
  type QueryAnswer,
  query,
  queryLimitMax,
  type Row,
  validateQuery,
} from '../../src/index.ts';
import type { Draw } from './draw.ts';

/** Formats a query for the message of a failed comparison. */
export const showQuery = (question: Query): string =>
  inspect(question, { depth: null, breakLength: 160, maxStringLength: 40 });

export function ask(state: KernelState, question: Query): Result<QueryAnswer, KernelError> {
  const valid = validateQuery(question);
  if (!valid.ok) throw new Error(valid.error.message);
  return query(state, valid.value);
}

/** All rows in one page. The default limit of 1,000 rows would make it useless as a reference for paging. */
export function wholeAnswer(state: KernelState, question: Query): QueryAnswer {
  const answer = ask(state, { ...question, limit: queryLimitMax });
  if (!answer.ok) throw new Error(answer.error.message);
  expect(answer.value.cursor).toBeUndefined();
  return answer.value;
}

export const allRows = (state: KernelState, question: Query): readonly Row[] => wholeAnswer(state, question).rows;

/** More than any query here needs. Stops the loop if a cursor does not advance. */
const pagesMax = 500;

/** Reads the rows in pages of up to `pageMax`. `next` receives the rows so far and returns the state for each page. */
export function rowsInPages(
  draw: Draw,
  question: Query,
  pageMax: number,
  next: (shown: readonly Row[]) => KernelState,
): readonly Row[] {
  const rows: Row[] = [];
  let cursor: string | undefined;
  for (let pages = 0; pages < pagesMax; pages++) {
    const limit = 1 + draw.below(pageMax);
    const page = ask(next(rows), { ...question, limit, ...(cursor === undefined ? {} : { cursor }) });
    if (!page.ok) throw new Error(page.error.message);
    rows.push(...page.value.rows);
    cursor = page.value.cursor;
    if (cursor === undefined) return rows;
  }
  throw new Error(`no end after ${pagesMax} pages`);
}

/** Small pages for few rows, and about ten pages for many. */
export const pageMaxFor = (rows: number): number => Math.max(4, Math.ceil(rows / 5));
