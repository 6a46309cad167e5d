import { assert, err, ok, type Result } from '@kimberlite/base';
import {
  bulkBytesMax,
  bulkRowsMax,
  bulkWork,
  type KernelError,
  type Query,
  type Row,
  rowsExaminedMax,
  searchSurcharge,
  type UpdateWhere,
} from '@kimberlite/language';
import type { Effort, Steps } from '../../query/plan/effort.ts';
import type { QueryState } from '../../query/plan/prepare-query.ts';
import { presentSteps } from '../../query/query.ts';
import { keyNames } from '../../rows/columns.ts';
import type { TableState } from '../../state/state.ts';
import { newValues } from './assigned-columns.ts';

/** The members of an UpdateWhere or a DeleteWhere that its search needs. */
export type Choice = Pick<UpdateWhere, 'where' | 'orderBy' | 'limit' | 'computed' | 'assign'>;

export interface Matches {
  /** The primary keys and assigned values of the first rows that match: one more than the limit, if there are as many. */
  readonly keys: readonly Row[];
  /** Whether the query left out further rows. */
  readonly isCut: boolean;
}

export interface Searched {
  readonly matches: Result<Matches, KernelError>;
  /** What each of its queries counts for. */
  readonly costs: readonly { readonly examined: number; readonly work: number }[];
}

export function queryFor(table: TableState, choice: Choice, extraRows = 1): Query {
  const { where, orderBy, limit = bulkRowsMax, computed, assign } = choice;
  const { tenantId, name } = table;
  const asked = { tenantId, table: name, where, select: keyNames(table), limit: limit + extraRows, explain: true };
  const ordered = orderBy === undefined ? asked : { orderBy, ...asked };
  if (computed === undefined && assign === undefined) return ordered;
  const values = newValues(assign);
  return { ...ordered, computed: { ...computed, ...values }, select: [...asked.select, ...Object.keys(values)] };
}

/** Finds the rows of a write. Neither they nor the costs depend on where it pauses. */
export function* findMatches(
  state: QueryState,
  table: TableState,
  choice: Choice,
  newEffort: () => Effort,
): Steps<Searched> {
  const costs = [];
  for (let extraRows = 1; ; extraRows = 0) {
    const effort = newEffort();
    if (choice.assign !== undefined) effort.pageBytesMax = bulkBytesMax;
    const steps = presentSteps(effort, state, queryFor(table, choice, extraRows));
    let answer;
    while ((answer = effort.startSlice() ? steps.next().value : undefined) === undefined) yield;
    if (answer.ok) {
      const { rows, cursor, plan } = answer.value;
      assert(plan !== undefined, 'an explained answer has a plan');
      const examined = plan.examined * (plan.sorted ? bulkWork.sorted : 1);
      costs.push({ examined, work: effort.work - rows.length * searchSurcharge.foundRow });
      return { matches: ok({ keys: rows, isCut: cursor !== undefined }), costs };
    }
    const isTooExpensive = answer.error.code === 'QueryTooExpensive';
    if (isTooExpensive) costs.push({ examined: rowsExaminedMax, work: effort.work });
    // An overflow can end a search at its last row.
    else if ((choice.computed ?? choice.assign) !== undefined)
      costs.push({ examined: effort.examined, work: effort.work });
    // The extra row only decides `more`, so the search for it must not fail the command.
    if (!isTooExpensive || extraRows === 0 || choice.limit === undefined) return { matches: err(answer.error), costs };
  }
}
