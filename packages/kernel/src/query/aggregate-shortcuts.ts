import type { Cell, Column } from '@kimberlite/language';
import { nullPart, readCell } from '@kimberlite/language/packed';
import type { Fold, Grouping } from '../aggregates/aggregate.ts';
import type { Cells } from '../conditions/cells.ts';
import { type Predicate, testOf } from '../conditions/predicate.ts';
import type { Steps } from './plan/effort.ts';
import type { Route, Wanted } from './plan/routes.ts';
import { searchRelated } from './relations/related-search.ts';
import { type Offer, Scan, type Sink } from './scan/scan.ts';
import { advanceScan, plan, type Source } from './scan/search.ts';

// Aggregates over all matching rows that need not read them all: a count is the table's size or a count of keys, and a
// minimum or maximum is at one end of an index.

interface Computed {
  readonly cell: Cell;
  readonly route: Route;
}

/** Null: a limit was reached, so the caller must try reading the rows. */
type Shortcut = () => Steps<Computed | null>;

/** Keeps one column's value in the row that sorts first by it. */
class Extreme implements Sink {
  readonly places: readonly number[];
  readonly isSatisfied: (() => boolean) | null;
  cell: Cell = null;
  private best: ReturnType<Cells['comparable']> = null;
  private readonly fold: Fold;

  constructor(fold: Fold, isOrdered: boolean) {
    this.fold = fold;
    this.places = [fold.place];
    this.isSatisfied = isOrdered ? () => this.cell !== null : null;
  }

  take({ cells }: Offer): void {
    const { kind, place } = this.fold;
    if (this.best !== null && cells.compare(place, this.best) * (kind === 'min' ? 1 : -1) >= 0) return;
    this.best = cells.comparable(place);
    this.cell = readCell(cells.memory, cells.offsets[place] as number);
  }
}

/** Adds that the fold's column is not null. */
function withValue({ table }: Source, predicate: Predicate, { place }: Fold): Predicate {
  if (place < 0 || !(table.columns[place] as Column).nullable) return predicate;
  return { kind: 'and', parts: [predicate, testOf(place, 'ne', nullPart, null)] };
}

function countShortcut(source: Source, predicate: Predicate): Shortcut | undefined {
  const { table, effort } = source;
  const route = plan(source, { predicate, order: [] }).find(({ legs }) => legs.every((leg) => !leg.filter));
  if (route === undefined) return undefined;
  return function* () {
    if (route.score === 0) return { cell: table.rows.size, route };
    const keys = new Scan(table, route, null, effort);
    yield* advanceScan(keys, effort);
    effort.examined += keys.examined;
    return keys.isDone && !keys.isOverLimit ? { cell: keys.examined, route } : null;
  };
}

function extremeShortcut(source: Source, predicate: Predicate, fold: Fold): Shortcut | undefined {
  const order = [{ place: fold.place, descending: fold.kind === 'max' }];
  const wanted: Wanted = { predicate, order };
  if (!plan(source, wanted).some(({ orderedColumns }) => orderedColumns > 0)) return undefined;
  return function* () {
    const sinkFor = ({ orderedColumns }: Route): Extreme => new Extreme(fold, orderedColumns > 0);
    const found = yield* searchRelated(source, { predicate, order, askedOrder: order, sortWork: 0, sinkFor });
    return found.ok ? { cell: found.value.sink.cell, route: found.value.route } : null;
  };
}

/** The aggregates' values and the last route used, or null unless every aggregate has a shortcut. */
export function* aggregateDirectly(
  source: Source,
  predicate: Predicate,
  { by, folds }: Grouping,
): Steps<{ readonly cells: readonly Cell[]; readonly route: Route } | null> {
  const shortcuts: Shortcut[] = [];
  for (const fold of by.length === 0 && source.joins === undefined ? folds : []) {
    const own = withValue(source, predicate, fold);
    const isExtreme = fold.kind === 'min' || fold.kind === 'max';
    const shortcut =
      fold.kind === 'count' ? countShortcut(source, own) : isExtreme ? extremeShortcut(source, own, fold) : undefined;
    if (shortcut === undefined || source.effort.examined > source.effort.rowsMax) return null;
    shortcuts.push(shortcut);
    if (source.effort.isDue) yield;
  }
  const cells: Cell[] = [];
  let route: Route | undefined;
  for (const shortcut of shortcuts) {
    // In the log, the shortcuts share one limit.
    const computed = source.effort.examined > source.effort.rowsMax ? null : yield* shortcut();
    if (computed === null) return null;
    cells.push(computed.cell);
    route = computed.route;
    if (source.effort.isDue) yield;
  }
  return route === undefined ? null : { cells, route };
}
