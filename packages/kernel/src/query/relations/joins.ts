import { ok, type Result } from '@kimberlite/base';
import type { KernelError, StoredRow } from '@kimberlite/language';
import { cellEnd, PackedWriter, RowView } from '@kimberlite/language/packed';
import { Cells } from '../../conditions/cells.ts';
import { cellAt } from '../../rows/columns.ts';
import { bytesPerWork, type Effort } from '../plan/effort.ts';
import { type Columns, type JoinedColumn, type JoinedTable, joinedTable } from '../plan/joined-table.ts';
import type { Offer, Sink } from '../scan/scan.ts';
import type { AddedColumns, Source } from '../scan/search.ts';
import { Calculator } from './calculator.ts';
import { Gatherer } from './gatherer.ts';
import { RelatedCounter } from './related-counter.ts';
import type { RelatedTables } from './related-tables.ts';
import { compileRelated } from './related-where.ts';

// Supplies the cells of a joined table's added columns.

/** Offers a sink the rows of a joined table. It follows only the references that the sink's places need. */
class JoinedSink implements Sink, Offer {
  readonly places: readonly number[];
  readonly isSatisfied: Sink['isSatisfied'];
  cells: Cells;
  private readonly sink: Sink;
  private readonly joins: Joins;
  /** Null if the sink reads only the table's own cells. */
  private readonly gatherer: Gatherer | null;
  private readonly out = new PackedWriter(256);
  private offer: Offer | null = null;

  constructor(sink: Sink, joins: Joins) {
    this.sink = sink;
    this.joins = joins;
    this.gatherer = sink.places.some((place) => joins.isAdded(place)) ? joins.gathererOf(sink.places) : null;
    this.places = this.gatherer?.places ?? sink.places;
    this.isSatisfied = sink.isSatisfied;
    this.cells = new Cells(joins.table, sink.places);
  }

  take(offer: Offer): void {
    const { gatherer, cells, out } = this;
    this.offer = offer;
    if (gatherer === null) {
      this.cells = offer.cells;
      // Keep the current row's cells, because building the whole row loads other rows.
      offer.cells.keep();
      return this.sink.take(this);
    }
    gatherer.fill(offer.cells, out, cells);
    if (!this.joins.effort.isWaiting) this.sink.take(this);
    this.joins.effort.work += 1 + Math.floor(out.length / (4 * bytesPerWork));
    offer.cells.bytesRead += cells.bytesRead;
    cells.bytesRead = 0;
  }

  key(): string {
    return (this.offer as Offer).key();
  }

  row(): StoredRow {
    return this.joins.widen((this.offer as Offer).row());
  }
}

/** The added columns of one joined table, in one query. */
export class Joins implements AddedColumns {
  readonly table: JoinedTable;
  readonly effort: Effort;
  private readonly related: RelatedTables;
  private readonly counters: readonly RelatedCounter[];
  /** The table's own columns come first, then the computed ones, and then those of paths. */
  private readonly ownColumns: number;
  private readonly firstPath: number;
  /** The gatherers, keyed by the places that they supply, so that all scans of the query share their caches. */
  private readonly gatherers = new Map<string, Gatherer>();
  /** The buffers that `widen` reuses to build a row with all added cells. They are created on first use. */
  private whole: { gatherer: Gatherer; own: Cells; added: Cells; cells: PackedWriter; row: PackedWriter } | undefined;

  constructor(related: RelatedTables, table: JoinedTable, counters: readonly RelatedCounter[]) {
    this.related = related;
    this.effort = related.effort;
    this.table = table;
    this.counters = counters;
    this.firstPath = table.columns.length - (table.joined?.length ?? 0);
    this.ownColumns = this.firstPath - (table.program?.columns.length ?? 0);
  }

  isAdded(place: number): boolean {
    return place >= this.ownColumns;
  }

  /** A sink for the table's own rows, which passes them on with their added cells. */
  around(sink: Sink): Sink {
    return new JoinedSink(sink, this);
  }

  gathererOf(places: readonly number[]): Gatherer {
    const known = this.gatherers.get(places.join());
    if (known !== undefined) return known;
    const { joined, program } = this.table;
    const columnAt = (place: number): JoinedColumn =>
      joined?.[place - this.firstPath] ?? { place, steps: [], from: place };
    const computed = places.filter((place) => this.isAdded(place) && place < this.firstPath);
    const copied = places.filter((place) => !computed.includes(place)).map(columnAt);
    const calculator =
      program && computed.length > 0 ? new Calculator(this.related, program, this.counters, computed) : undefined;
    const gatherer = new Gatherer(this.related, copied, calculator);
    this.gatherers.set(places.join(), gatherer);
    return gatherer;
  }

  /**
   * Returns a stored row extended by its computed and joined cells, valid until the next call. If `Effort.isWaiting` is
   * set afterwards, the cells are incomplete and the caller must try again.
   */
  widen(stored: StoredRow): RowView {
    const { table, effort } = this;
    const { gatherer, own, added, cells, row } = this.whole ?? this.prepareWhole();
    own.load(stored);
    gatherer.fill(own, cells, added);
    // The rows of projections and system tables are not packed.
    const view = stored instanceof RowView ? stored : undefined;
    const from = row.reset().beginLength();
    if (view !== undefined) row.range(view.memory.data, view.from, view.to);
    else if (stored.expiresAt === undefined) row.i64(stored.version);
    else for (const field of [-stored.version, stored.expiresAt]) row.i64(field);
    for (let place = view?.cellCount ?? 0; place < this.ownColumns; place++)
      row.cell(view === undefined ? cellAt(table, stored, place) : (table.defaults[place] ?? null));
    for (let place = this.ownColumns; place < table.columns.length; place++) {
      const at = added.offsets[place] as number;
      row.range(cells.data, at, cellEnd(cells.data, at));
    }
    row.endLength(from);
    effort.work += 2 + Math.floor((own.bytesRead + row.length) / (4 * bytesPerWork));
    own.bytesRead = 0;
    return new RowView(row, from, view?.keyLength ?? 0);
  }

  private prepareWhole(): NonNullable<Joins['whole']> {
    const places = [...this.table.columns.keys()].slice(this.ownColumns);
    const gatherer = this.gathererOf(places);
    const [own, added] = [new Cells(this.table, gatherer.places), new Cells(this.table, places)];
    this.whole = { gatherer, own, added, cells: new PackedWriter(256), row: new PackedWriter(512) };
    return this.whole;
  }
}

/**
 * The source with a column for each path and expression in the query. `search` and `fetchRow` then supply their cells.
 */
export function withJoins(
  related: RelatedTables,
  source: Omit<Source, 'joins'>,
  query: Columns,
): Result<Source<Joins>, KernelError> {
  const table = joinedTable(related.state, source.table, query);
  if (!table.ok) return table;
  if (table.value === source.table) return ok(source);
  const counters: RelatedCounter[] = [];
  for (const count of table.value.program?.counts ?? []) {
    const predicate = compileRelated(related, count.relation.table, count.where);
    if (!predicate.ok) return predicate;
    counters.push(new RelatedCounter(related, count, predicate.value));
  }
  const { accesses, effort } = source;
  return ok({ table: table.value, accesses, effort, joins: new Joins(related, table.value, counters) });
}
