import { ok, type Result } from '@kimberlite/base';
import { cellEnd, PackedWriter, tags } from '../codec/packed.ts';
import type { Relation } from '../constraints/relations.ts';
import type { KernelError } from '../error.ts';
import { RowView } from '../values/row-view.ts';
import type { StoredRow } from '../values/value.ts';
import { Cells } from './cells.ts';
import { bytesPerWork, type Effort } from './effort.ts';
import { type Columns, type JoinedColumn, type JoinedTable, joinedTable } from './joined-table.ts';
import { withLength } from './key-table.ts';
import { ParentCache } from './parent-cache.ts';
import type { RelatedTables } from './related-tables.ts';
import type { Offer, Sink } from './scan.ts';
import type { Source } from './search.ts';

// Supplies the cells of a joined table's added columns.

/** Copies some cells of a row, and then those that its references lead to. */
class Gatherer {
  /** The places that it reads in the row. */
  readonly places: readonly number[];
  /** The places of the copies in the joined table, in the order of writing. */
  readonly outputs: readonly number[];
  private readonly copied: readonly number[];
  private readonly links: readonly Link[];

  /** The steps of `columns` start at the row's table. */
  constructor(related: RelatedTables, columns: readonly JoinedColumn[]) {
    const own = columns.filter(({ steps }) => steps.length === 0);
    const firstSteps = new Map(columns.flatMap(({ steps: [first] }) => (first ? [[first.reference, first]] : [])));
    this.links = [...firstSteps.values()].map((step) => {
      const behind = columns.filter(({ steps }) => steps[0]?.reference === step.reference);
      const rest = behind.map(({ place, steps, from }) => ({ place, steps: steps.slice(1), from }));
      return new Link(related, step, new Gatherer(related, rest));
    });
    this.copied = own.map(({ from }) => from);
    this.places = [...new Set([...this.copied, ...[...firstSteps.keys()].flatMap(({ places }) => places)])];
    this.outputs = [...own.map(({ place }) => place), ...this.links.flatMap(({ parent }) => parent.outputs)];
  }

  write(cells: Cells, out: PackedWriter): void {
    const { data, offsets } = cells;
    for (const place of this.copied) out.range(data, offsets[place] as number, cellEnd(data, offsets[place] as number));
    for (const link of this.links) link.write(cells, out);
  }

  /** Writes the cells, and points `joined` at them. */
  fill(cells: Cells, out: PackedWriter, joined: Cells): void {
    this.write(cells, out.reset());
    const { data } = out;
    let at = 0;
    for (const place of this.outputs) {
      joined.offsets[place] = at;
      at = cellEnd(data, at);
    }
    joined.memory = out;
    joined.data = data;
  }
}

/** Follows one reference, and keeps the gathered cells of each parent. */
class Link {
  readonly parent: Gatherer;
  private readonly cache: ParentCache;
  private readonly cells: Cells;
  private readonly effort: Effort;
  /** The cells of all cached parents, and by number where those of each start. */
  private gathered = new PackedWriter(256);
  private starts = new Int32Array(16);

  constructor(related: RelatedTables, step: Relation, parent: Gatherer) {
    const { table, effort } = related.source(step.table);
    this.parent = parent;
    this.cache = new ParentCache(table, step.reference.places, effort);
    this.cells = new Cells(table, parent.places);
    this.effort = effort;
  }

  write(child: Cells, out: PackedWriter): void {
    const number = this.cache.numberOf(child);
    if (this.cache.isNew) this.gather(child, number);
    out.range(this.gathered.data, this.starts[number] as number, this.starts[number + 1] as number);
  }

  private gather(child: Cells, number: number): void {
    if (number === 0 && this.gathered.length > 0) {
      this.gathered = new PackedWriter(256);
      this.starts = new Int32Array(16);
    }
    const { cache, cells, gathered, parent } = this;
    const start = gathered.length;
    const row = cache.find(child);
    if (row === undefined) for (let i = 0; i < parent.outputs.length; i++) gathered.u8(tags.null);
    else {
      cells.load(row);
      parent.write(cells, gathered);
    }
    this.starts = withLength(this.starts, number + 2);
    this.starts[number + 1] = gathered.length;
    cache.hold(gathered.length - start + Int32Array.BYTES_PER_ELEMENT);
    this.effort.work += cells.offsets.length >> 3;
    child.bytesRead += cells.bytesRead + gathered.length - start;
    cells.bytesRead = 0;
  }
}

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
      // Building the whole row loads other rows.
      offer.cells.keep();
      return this.sink.take(this);
    }
    gatherer.fill(offer.cells, out, cells);
    this.sink.take(this);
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
export class Joins {
  readonly table: JoinedTable;
  readonly effort: Effort;
  private readonly related: RelatedTables;
  private readonly columns: readonly JoinedColumn[];
  private readonly ownColumns: number;
  /** By their places, so that all scans of the query share the caches. */
  private readonly gatherers = new Map<string, Gatherer>();
  /** What `widen` works with. */
  private whole: { gatherer: Gatherer; own: Cells; added: Cells; cells: PackedWriter; row: PackedWriter } | undefined;

  constructor(related: RelatedTables, table: JoinedTable, columns: readonly JoinedColumn[]) {
    this.related = related;
    this.effort = related.effort;
    this.table = table;
    this.columns = columns;
    this.ownColumns = table.columns.length - columns.length;
  }

  isAdded(place: number): boolean {
    return place >= this.ownColumns;
  }

  /** A sink for the table's own rows, which passes them on with their added cells. */
  around(sink: Sink): Sink {
    return new JoinedSink(sink, this);
  }

  gathererOf(places: readonly number[]): Gatherer {
    const columnAt = (place: number): JoinedColumn =>
      this.columns[place - this.ownColumns] ?? { place, steps: [], from: place };
    const gatherer = this.gatherers.get(places.join()) ?? new Gatherer(this.related, places.map(columnAt));
    this.gatherers.set(places.join(), gatherer);
    return gatherer;
  }

  /** One of the table's own rows with all added cells. The result is valid until the next call. */
  widen(stored: StoredRow): RowView {
    const { table, columns, effort } = this;
    const { gatherer, own, added, cells, row } = this.whole ?? this.prepareWhole();
    own.load(stored);
    gatherer.fill(own, cells, added);
    // Only tables have references, and their rows are packed.
    const view = stored as RowView;
    const from = row.reset().beginLength();
    row.range(view.memory.data, view.from, view.to);
    for (let place = view.cellCount; place < this.ownColumns; place++) row.cell(table.defaults[place] ?? null);
    for (const { place } of columns) {
      const at = added.offsets[place] as number;
      row.range(cells.data, at, cellEnd(cells.data, at));
    }
    row.endLength(from);
    effort.work += 2 + Math.floor((own.bytesRead + row.length) / (4 * bytesPerWork));
    own.bytesRead = 0;
    return new RowView(row, from, view.keyLength);
  }

  private prepareWhole(): NonNullable<Joins['whole']> {
    const places = this.columns.map(({ place }) => place);
    const gatherer = this.gathererOf(places);
    const [own, added] = [new Cells(this.table, gatherer.places), new Cells(this.table, places)];
    this.whole = { gatherer, own, added, cells: new PackedWriter(256), row: new PackedWriter(512) };
    return this.whole;
  }
}

/** The source with a column for each path in the query. `search` and `fetchRow` then supply their cells. */
export function withJoins(related: RelatedTables, source: Source, query: Columns): Result<Source, KernelError> {
  const table = joinedTable(related.state, source.table, query);
  if (!table.ok) return table;
  const { joined } = table.value;
  if (joined === undefined) return ok(source);
  const { accesses, effort } = source;
  return ok({ table: table.value, accesses, effort, joins: new Joins(related, table.value, joined) });
}
