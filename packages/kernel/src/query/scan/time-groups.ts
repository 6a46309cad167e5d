import { err, ok, type Result } from '@kimberlite/base';
import type { Column, KernelError, Query, TimeGroup } from '@kimberlite/language';
import { cellEnd, PackedWriter, readCell } from '@kimberlite/language/packed';
import { splitAggregates } from '@kimberlite/language/queries';
import { groupName } from '@kimberlite/language/validation';
import { compileGrouping, type Grouping } from '../../aggregates/aggregate.ts';
import { Cells } from '../../conditions/cells.ts';
import type { Readable } from '../../conditions/compile-where.ts';
import { notATimestamp } from '../../rejections/reject-query.ts';
import { columnNotFound } from '../../rejections/reject-schema.ts';
import { columnNames } from '../../rows/columns.ts';
import { periodStart } from '../plan/calendar.ts';
import type { Effort } from '../plan/effort.ts';
import { Groups } from './groups.ts';
import type { Offer } from './scan.ts';

// To group by a period such as a day or month, the query appends a column to the table. For each row, it holds the
// start of the period that contains the row's timestamp.

interface Period {
  /** The places of the timestamp, and of the start of its period. */
  readonly from: number;
  readonly to: number;
  readonly group: TimeGroup;
}

/** A query's grouping. Its places include those of its periods. */
export interface QueryGrouping extends Grouping {
  readonly periods: readonly Period[];
  /** The columns that its places refer to. */
  readonly source: readonly Column[];
}

export function groupingOf(
  table: Readable,
  { groupBy = [], aggregates = {} }: Pick<Query, 'groupBy' | 'aggregates'>,
): Result<QueryGrouping, KernelError> {
  const periods: Period[] = [];
  const added = groupBy.filter((by) => typeof by !== 'string');
  const columns = [...table.columns];
  const places = added.length === 0 ? undefined : new Map(table.places);
  for (const by of added) {
    const from = table.places.get(by.column);
    const column = from === undefined ? undefined : table.columns[from];
    if (from === undefined || column === undefined) return err(columnNotFound(table, by.column, columnNames(table)));
    if (column.type !== 'timestamp') return err(notATimestamp(table, by.column, column.type));
    periods.push({ from, to: columns.length, group: by });
    // Give the period a name that no column can have, so that an aggregate can still refer to the original timestamp.
    places?.set(`${groupName(by)} (${by.unit})`, columns.length);
    columns.push({ name: '', type: 'timestamp', nullable: column.nullable });
  }
  const names = groupBy.map((by) => (typeof by === 'string' ? by : `${groupName(by)} (${by.unit})`));
  const { folded } = splitAggregates(aggregates);
  const grouping = compileGrouping(places === undefined ? table : { ...table, columns, places }, names, folded);
  if (!grouping.ok) return grouping;
  const { by, folds, places: read, columns: found } = grouping.value;
  const shown = found.map((column, i) => {
    const item = groupBy[i];
    return typeof item === 'object' ? { ...column, name: groupName(item) } : column;
  });
  return ok({ by, folds, places: read, columns: shown, periods, source: columns });
}

/** Work to find the start of a period and to copy a row's cells. */
const periodWork = 2;

const packed = new PackedWriter();

/** Groups copies of the rows' cells, to which it has added the starts of their periods. */
class PeriodGroups extends Groups {
  override readonly places: readonly number[];
  private readonly copied: readonly number[];
  private readonly periods: readonly Period[];
  private readonly copy: Offer;
  private readonly charged: Effort;

  constructor(grouping: QueryGrouping, effort: Effort) {
    super(grouping, effort);
    const { periods, places } = grouping;
    this.periods = periods;
    this.copied = places.filter((place) => periods.every(({ to }) => to !== place));
    this.places = [...new Set([...this.copied, ...periods.map(({ from }) => from)])];
    this.copy = { cells: new Cells({ columns: grouping.source, defaults: [] }, places) } as Offer;
    this.charged = effort;
  }

  override take({ cells }: Offer): void {
    const { data, offsets } = cells;
    const copy = this.copy.cells;
    packed.reset();
    for (const place of this.copied) {
      const at = offsets[place] as number;
      copy.offsets[place] = packed.length;
      packed.range(data, at, cellEnd(data, at));
    }
    const copiedBytes = packed.length;
    for (const { from, to, group } of this.periods) {
      const timeUs = readCell(cells.memory, offsets[from] as number) as number | bigint | null;
      copy.offsets[to] = packed.length;
      packed.cell(timeUs === null ? null : periodStart(timeUs, group.unit, group));
    }
    copy.memory = packed;
    copy.data = packed.data;
    copy.bytesRead = copiedBytes;
    super.take(this.copy);
    cells.bytesRead += copy.bytesRead;
    this.charged.work += periodWork * this.periods.length;
  }
}

export const groupsFor = (grouping: QueryGrouping, effort: Effort): Groups =>
  grouping.periods.length === 0 ? new Groups(grouping, effort) : new PeriodGroups(grouping, effort);
