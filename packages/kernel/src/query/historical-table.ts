import { err, ok, type Result } from '@kimberlite/base';
import { type ChangeLog, changesBack } from '../changes/change-log.ts';
import type { WriteToLog } from '../effect.ts';
import type { KernelError } from '../error.ts';
import { tenantKey } from '../values/key.ts';
import { rowsExaminedMax } from '../limits.ts';
import { refusesLostPositions, resumeAfterLost } from '../restore/lost-positions.ts';
import type { QueryState } from './prepare-query.ts';
import type { Moment } from './query-types.ts';
import * as reject from '../rejections/reject.ts';
import type { QueryTable, TableState } from '../state/state.ts';
import type { ChangeView } from '../changes/change-chunk.ts';
import { Overlay } from '../pages/overlay.ts';
import { RecordMap } from '../pages/record-map.ts';
import { readRow } from '../state/row-record.ts';
import type { RowView } from '../values/row-view.ts';
import { scratch } from '../codec/packed.ts';
import { isHashedAt, valueAt } from '../pages/record.ts';

// Time travel: a table as it was is the table as it is with its newest changes undone, as the tenant's change log has
// them. So it reaches back as far as that is kept, costs the present nothing, and is the same on every replica.

export interface HistoricalTable {
  /** Without its indexes, which are those of today. Its columns are today's too. */
  readonly table: QueryTable;
  /** Behind which position it was like that, and when the change before that was made; 0: before all that are kept. */
  readonly position: number;
  readonly timestamp: number;
  /** Changes that were looked at on the way. */
  readonly examined: number;
}

/** A table's rows with some changes undone. Restored rows stay in the change log: their records hold an index into `restored`. */
class PastRows extends RecordMap<RowView> {
  private readonly overlay: Overlay;
  private readonly restored: RowView[];

  constructor({ rows }: TableState) {
    const restored: RowView[] = [];
    super((memory, at) => {
      const { data } = memory;
      return isHashedAt(data, at) ? readRow(memory, at) : (restored[data.getUint32(valueAt(data, at))] as RowView);
    }, rows.size);
    this.overlay = new Overlay(rows.records());
    this.restored = restored;
  }

  records(): Overlay {
    return this.overlay;
  }

  undo({ key, before, after }: ChangeView): void {
    this.size += (before === null ? 0 : 1) - (after === null ? 0 : 1);
    if (before === null) return this.overlay.hide(key);
    scratch.reset().u16(key.length);
    scratch.codeUnits(key);
    const value = scratch.beginLength();
    scratch.u32(this.restored.push(before) - 1);
    scratch.endLength(value);
    this.overlay.changes.put(key, scratch.data, 0);
  }
}

type Present = Pick<QueryState, 'position' | 'timestamp' | 'changes' | 'restored' | 'version'>;

const isLater = (change: WriteToLog, at: Moment): boolean =>
  'position' in at ? change.position > at.position : change.timestamp > at.timestamp;

/** Whether every change since then is still in the log. */
function reaches(log: ChangeLog, at: Moment, oldest: WriteToLog | undefined, created: number): boolean {
  if ('position' in at) return at.position >= log.floor;
  return log.floor === created || (oldest !== undefined && oldest.timestamp <= at.timestamp);
}

/** The table as it was. Errors: PositionUnavailable, QueryTooExpensive, TableNotFound. */
export function historicalTable(
  state: Present,
  table: TableState,
  at: Moment,
  created: number,
): Result<HistoricalTable, KernelError> {
  if ('position' in at && at.position > state.position) {
    return err(reject.positionUnavailable({ oldest: null, newest: state.position }));
  }
  const log = state.changes.get(tenantKey(table.tenantId));
  if ('position' in at && at.position !== table.created && refusesLostPositions(state.version)) {
    const resume = resumeAfterLost(state, log, at.position);
    if (resume !== null)
      return err(reject.positionLost(at.position, Math.max(resume, log?.floor ?? 0), state.position));
  }
  const notFound = err(reject.tableCreatedLater(table.tenantId, table.name, table.created));
  if ('position' in at && at.position < table.created) return notFound;
  const rows = new PastRows(table);
  let examined = 0;
  let last: WriteToLog | undefined;
  for (const change of log === undefined ? [] : changesBack(log)) {
    last = change;
    if (!isLater(change, at)) break;
    // It came after that moment, and the table after it. If another had this name before, its rows went with it.
    if (change.position < table.created) return notFound;
    examined += 1;
    if (examined > rowsExaminedMax) {
      return err(reject.tooFarBack(table, { bound: 'rowsExaminedMax', limit: rowsExaminedMax }));
    }
    if (change.table === table.name) rows.undo(change);
  }
  if (log !== undefined && !reaches(log, at, last, created)) {
    return err(reject.positionUnavailable({ oldest: log.floor, newest: state.position }));
  }
  // The newest change of then: between it and the moment that is asked for nothing changed.
  const newest = last !== undefined && !isLater(last, at) ? last : undefined;
  return ok({
    table: { ...table, edit: null, rows, indexes: [] },
    // Never before the table: whoever goes on from an answer asks for its position.
    position: 'position' in at ? at.position : Math.max(newest?.position ?? 0, table.created),
    timestamp: newest?.timestamp ?? 0,
    examined,
  });
}
