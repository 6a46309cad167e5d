import { err, ok, type Result } from '@kimberlite/base';
import type { Aggregates, Cell, KernelError, Plan, Query, StoredRow } from '@kimberlite/language';
import { keyPart } from '@kimberlite/language/packed';
import { compileGrouping, type Grouping } from '../../aggregates/aggregate.ts';
import { changeTotals, emptyGroup, foldAt, keepsValues, shownCells } from '../../aggregates/group.ts';
import { indexPartsKey } from '../../indexes/index-entry.ts';
import { groupTable, withGroupOfAll } from '../../indexes/projection.ts';
import { cellsAt } from '../../rows/columns.ts';
import type { QueryTable } from '../../state/state.ts';
import { newEdit } from '../../storage/collections/ordered-map.ts';
import { prepare, type QueryState } from '../plan/prepare-query.ts';
import { Matcher } from './matcher.ts';
import { planOf } from './plan.ts';
import { type Effort, exceeded, tooExpensive, scan, withPath } from './scan.ts';

// `groupBy` and `aggregates` in a query: the same groups that a projection keeps, made for one answer.

/** What it costs to take one value into a group, and to make a place for one, as characters. */
const valueWork = 32;
const newValueWork = 96;

function aggregatedCharacters({ folds }: Grouping, row: readonly Cell[]): number {
  let characters = folds.length * valueWork;
  for (const { place } of folds) {
    const cell = place < 0 ? null : row[place];
    if (typeof cell === 'string' || cell instanceof Uint8Array) characters += cell.length;
  }
  return characters;
}

/** A group that only gains rows, and is read once it has them all. */
class Group implements StoredRow {
  readonly version: number;
  private readonly grouping: Grouping;
  private readonly totals: Cell[];
  /** By aggregate, the key part of its minimum or maximum. This version has no `countDistinct`. */
  private readonly extremes: string[] = [];
  private shown: readonly Cell[] | null = null;

  constructor(grouping: Grouping, row: readonly Cell[], version: number) {
    this.version = version;
    this.grouping = grouping;
    this.totals = emptyGroup(grouping, row);
  }

  add(row: readonly Cell[]): void {
    changeTotals(this.grouping, this.totals, row, 1);
    for (const [i, fold] of this.grouping.folds.entries()) {
      const cell = keepsValues(fold) ? (row[fold.place] as Cell) : null;
      if (cell === null) continue;
      const [part, extreme] = [keyPart(fold.type, false, cell), this.extremes[i]];
      if (extreme !== undefined && part < extreme !== (fold.kind === 'min')) continue;
      this.extremes[i] = part;
      this.totals[foldAt(i) + 1] = cell;
    }
  }

  get cells(): readonly Cell[] {
    this.shown ??= shownCells(this.grouping, this.totals);
    return this.shown;
  }
}

interface Grouped {
  readonly groups: QueryTable;
  /** How their rows were found. */
  readonly plan: Plan;
}

/** The groups that a query asks for, as a table of their own. */
export function groupRows(state: QueryState, table: QueryTable, asked: Query): Result<Grouped, KernelError> {
  // This version's validation accepts only names.
  const compiled = compileGrouping(
    table,
    (asked.groupBy ?? []) as readonly string[],
    (asked.aggregates ?? {}) as Aggregates,
  );
  if (!compiled.ok) return compiled;
  const grouping = compiled.value;
  const prepared = prepare(state, table, { tenantId: asked.tenantId, table: asked.table }, asked.where);
  if (!prepared.ok) return prepared;
  const planned = withPath(state, prepared.value);
  const groups = groupTable(grouping, table);
  const edit = newEdit();
  const found = new Map<string, Group>();
  const effort: Effort = { matcher: new Matcher(prepared.value.predicate, table), examined: 0, sorted: 0 };
  const around = (key: string, row: readonly Cell[]): Group => {
    const group = new Group(grouping, row, state.position);
    found.set(key, group);
    effort.sorted += grouping.folds.length * newValueWork;
    groups.rows = groups.rows.set(key, group, edit);
    return group;
  };
  scan(planned, (_, row) => {
    effort.examined += 1;
    if (exceeded(effort) !== undefined) return true;
    if (!effort.matcher.matches(row)) return false;
    const key = indexPartsKey(table, grouping.by, row);
    const cells = cellsAt(table, row, grouping.places);
    effort.sorted += key.length + aggregatedCharacters(grouping, cells);
    (found.get(key) ?? around(key, cells)).add(cells);
    return false;
  });
  state.compared?.(effort.matcher.work + effort.sorted);
  const bound = exceeded(effort);
  if (bound !== undefined) return err(tooExpensive(planned, bound));
  return ok({ groups: withGroupOfAll(groups, grouping), plan: planOf(planned.path, effort.examined) });
}
