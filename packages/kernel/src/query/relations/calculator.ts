import { type Cell, computedRowWorkMax, type JsonValue, rowBytesMax, type Value } from '@kimberlite/language';
import { cellEnd, PackedWriter, readCell } from '@kimberlite/language/packed';
import type { TermType } from '@kimberlite/language/queries';
import { canonicalJson, showCell } from '@kimberlite/language/values';
import { Cells } from '../../conditions/cells.ts';
import { computedOverflows, computedTooExpensive } from '../../rejections/reject-computed.ts';
import { bytesPerWork, type Effort } from '../plan/effort.ts';
import { ComputationFailure } from '../plan/failure.ts';
import type { Evaluation } from '../plan/operations.ts';
import type { ComputedColumn, Input, Program } from '../plan/program.ts';
import { type CellWriter, Gatherer } from './gatherer.ts';
import type { RelatedCounter } from './related-counter.ts';
import type { RelatedTables } from './related-tables.ts';

/** In the log, this much work on expressions counts as one row examined. */
const workPerRow = 32;

/**
 * Evaluates computed columns for one row at a time. If `Effort.isWaiting` is set afterwards, a count of related rows
 * has paused, and the caller must discard the cells and try the row again. May throw a `ComputationFailure`.
 */
export class Calculator implements CellWriter, Evaluation {
  readonly places: readonly number[];
  readonly outputs: readonly number[];
  private readonly program: Program;
  private readonly effort: Effort;
  private readonly counters: readonly (readonly [index: number, counter: RelatedCounter])[];
  private readonly gatherer: Gatherer;
  private readonly gathered = new PackedWriter(256);
  private readonly cells: Cells;
  /**
   * The current row's inputs, computed values and counts of related rows, each by its index in the program. Undefined
   * means not yet evaluated.
   */
  private readonly inputs: (Value | undefined)[];
  private readonly values: (Value | undefined)[];
  private readonly counts: number[] = [];
  private work = 0;
  /** The column that is being evaluated. */
  private name = '';

  /** `counters` has one for each of the program's counts. */
  constructor(
    related: RelatedTables,
    program: Program,
    counters: readonly RelatedCounter[],
    outputs: readonly number[],
  ) {
    const wanted = outputs.map((place) => program.columns[place - program.table.columns.length] as ComputedColumn);
    const read = program.inputs.filter(({ place }) => wanted.some(({ inputs }) => inputs.has(place)));
    this.program = program;
    this.effort = related.effort;
    this.outputs = outputs;
    this.counters = [...counters.entries()].filter(([index]) => wanted.some(({ counts }) => counts.has(index)));
    this.gatherer = new Gatherer(related, read);
    this.places = this.gatherer.places;
    this.cells = new Cells(
      { columns: program.inputs.map(({ column }) => column), defaults: [] },
      this.gatherer.outputs,
    );
    this.inputs = program.inputs.map(() => undefined);
    this.values = program.columns.map(() => undefined);
  }

  write(row: Cells, out: PackedWriter): void {
    const { effort } = this;
    const { table, columns } = this.program;
    this.load(row);
    const { length } = out;
    for (const place of this.outputs) {
      const index = place - table.columns.length;
      const value = effort.isWaiting ? null : this.column(index);
      const isJson = value !== null && columns[index]?.column.type === 'json';
      out.cell(isJson ? canonicalJson(value as JsonValue) : (value as Cell));
      if (out.length - length > rowBytesMax) this.exceed('rowBytesMax', rowBytesMax);
    }
    const work = this.work + Math.floor((out.length - length + this.gathered.length) / (4 * bytesPerWork));
    effort.work += work;
    const before = Math.floor(effort.computedRows);
    effort.computedRows += work / workPerRow;
    if (effort.isInLog) effort.examined += Math.floor(effort.computedRows) - before;
    if (effort.computedRows > effort.rowsMax) this.exceed('rowsExaminedMax', effort.rowsMax);
  }

  input(index: number): Value {
    const known = this.inputs[index];
    if (known !== undefined) return known;
    const { memory, data, offsets } = this.cells;
    const at = offsets[index] as number;
    this.spend(Math.floor((cellEnd(data, at) - at) / bytesPerWork));
    return (this.inputs[index] = showCell((this.program.inputs[index] as Input).column.type, readCell(memory, at)));
  }

  count(index: number): number {
    return this.counts[index] as number;
  }

  column(index: number): Value {
    const known = this.values[index];
    if (known !== undefined) return known;
    const { name, size, term } = this.program.columns[index] as ComputedColumn;
    const outer = this.name;
    this.name = name;
    this.spend(size);
    const value = term.evaluate(this);
    this.name = outer;
    return (this.values[index] = value);
  }

  spend(work: number): void {
    this.work += work;
    if (this.work > computedRowWorkMax) this.exceed('computedRowWorkMax', computedRowWorkMax);
  }

  overflow(type: TermType): never {
    throw new ComputationFailure(computedOverflows(this.program.table, this.name, type));
  }

  /**
   * Loads a row's inputs. Related rows are counted first, because counting can pause and no expression may see an
   * unfinished count.
   */
  private load(row: Cells): void {
    this.inputs.fill(undefined);
    this.values.fill(undefined);
    this.work = 1;
    this.gatherer.fill(row, this.gathered, this.cells);
    if (this.counters.length > 0) row.keep();
    for (const [index, counter] of this.counters) this.counts[index] = counter.count(this.cells);
  }

  private exceed(bound: Parameters<typeof computedTooExpensive>[1], limit: number): never {
    throw new ComputationFailure(computedTooExpensive(this.program.table, bound, limit));
  }
}
