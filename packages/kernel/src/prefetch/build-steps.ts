import { workRowsMax } from '@kimberlite/language';
import { intOfKey, namedKey } from '@kimberlite/language/packed';
import { nextBuild } from '../apply/continue-work.ts';
import type { Unfinished } from '../state/derived.ts';
import type { KernelState } from '../state/state.ts';
import { noSteps, type Step } from './rehearsal.ts';

/** Rows that one step passes, and a miss repeats. */
const passedMax = 8;

/** Each step leads to the next, so the scan ends at the first that is skipped. */
export const scanStep = (tableKey: string, from: string, rows: number): Step => ({
  kind: 'row',
  run: (state) => {
    const table = state.tables.get(tableKey);
    if (table?.rows.hasGaps !== true) return noSteps;
    const at = table.rows.ascend(from);
    for (let i = 0; i < passedMax && at.key !== undefined; i++) at.next();
    return at.key === undefined || rows <= passedMax ? noSteps : [scanStep(tableKey, at.key, rows - passedMax)];
  },
});

function scanOf(state: KernelState, { kind, key }: Unfinished, rows: number): readonly Step[] {
  const index = kind === 'index' ? state.indexes.get(key) : undefined;
  const derived = kind === 'projection' ? state.projections.get(key) : index;
  const filled = (derived ?? state.tables.get(key)?.alteration)?.filled;
  if (filled == null || index?.runs?.merged != null) return noSteps;
  return [scanStep(derived === undefined ? key : namedKey(derived.tenantId, derived.table), filled, rows)];
}

/** Reads the rows that the background builds scan next, once commands have earned them this many. */
export function buildSteps(state: KernelState, earnedRows: number): readonly Step[] {
  const shares = new Map<Unfinished, number>();
  const { queue, dueRows } = state.buildTurns;
  let { tenantId } = state.buildTurns;
  for (let rows = dueRows + earnedRows; rows >= workRowsMax && queue.size > 0; rows -= workRowsMax) {
    const build = nextBuild(queue, tenantId);
    shares.set(build, (shares.get(build) ?? 0) + workRowsMax);
    tenantId = intOfKey(build.key);
  }
  return [...shares].flatMap(([build, rows]) => scanOf(state, build, rows));
}
