import { cellEnd, PackedWriter, tags } from '@kimberlite/language/packed';
import { Cells } from '../../conditions/cells.ts';
import type { Relation } from '../../schema/relations.ts';
import type { Effort } from '../plan/effort.ts';
import type { JoinedColumn } from '../plan/joined-table.ts';
import { withLength } from '../scan/key-table.ts';
import { ParentCache } from './parent-cache.ts';
import type { RelatedTables } from './related-tables.ts';

/** Derives cells of a joined table from a stored row. */
export interface CellWriter {
  /** The places that it reads in the row. */
  readonly places: readonly number[];
  /** The places of its cells in the joined table, in the order of writing. */
  readonly outputs: readonly number[];
  write(cells: Cells, out: PackedWriter): void;
}

/** Copies some cells of a row, then those that its references lead to, and then adds computed ones. */
export class Gatherer implements CellWriter {
  readonly places: readonly number[];
  readonly outputs: readonly number[];
  private readonly copied: readonly number[];
  private readonly links: readonly Link[];
  private readonly computed: CellWriter | undefined;

  /** The steps of `columns` start at the row's table. */
  constructor(related: RelatedTables, columns: readonly JoinedColumn[], computed?: CellWriter) {
    this.computed = computed;
    const own = columns.filter(({ steps }) => steps.length === 0);
    const firstSteps = new Map(columns.flatMap(({ steps: [first] }) => (first ? [[first.reference, first]] : [])));
    this.links = [...firstSteps.values()].map((step) => {
      const behind = columns.filter(({ steps }) => steps[0]?.reference === step.reference);
      const rest = behind.map(({ place, steps, from }) => ({ place, steps: steps.slice(1), from }));
      return new Link(related, step, new Gatherer(related, rest));
    });
    this.copied = own.map(({ from }) => from);
    this.places = [
      ...new Set([
        ...this.copied,
        ...[...firstSteps.keys()].flatMap(({ places }) => places),
        ...(computed?.places ?? []),
      ]),
    ];
    this.outputs = [
      ...own.map(({ place }) => place),
      ...this.links.flatMap(({ parent }) => parent.outputs),
      ...(computed?.outputs ?? []),
    ];
  }

  write(cells: Cells, out: PackedWriter): void {
    const { data, offsets } = cells;
    for (const place of this.copied) out.range(data, offsets[place] as number, cellEnd(data, offsets[place] as number));
    for (const link of this.links) link.write(cells, out);
    this.computed?.write(cells, out);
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
  /**
   * `gathered` holds the cells of all cached parents. `starts` gives each parent's offset in it, by the parent's number
   * in `cache`.
   */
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
