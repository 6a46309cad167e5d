import { assert } from '@kimberlite/base';
import { headOf } from '../collections/b-tree.ts';
import { wholeCells } from '../values/columns.ts';
import type { KernelError } from '../error.ts';
import { entryProblem, indexPartsKey } from './index-entry.ts';
import { indexEntryOverheadBytes } from '../limits.ts';
import type { Edit } from '../collections/ordered-map.ts';
import type { IndexState, TableState } from '../state/state.ts';
import type { Cell } from '../values/value.ts';

// The entries of an index while a state is read. Rows come in the order of their own keys, which to an index is none: put
// into its tree one by one, every entry is a search through memory that is in no cache. Here they are sorted in short runs
// as they come, and merged once all are there: then each is appended to the tree.

/** Entries of a run: sorted in less than a millisecond. */
const runEntries = 1_024;

interface Run {
  readonly keys: readonly string[];
  readonly heads: readonly number[];
  readonly values: readonly string[];
  /** Entries before it are in the tree. */
  at: number;
}

const isBefore = (a: Run, b: Run): boolean => {
  const [head, other] = [a.heads[a.at] as number, b.heads[b.at] as number];
  return head < other || (head === other && (a.keys[a.at] as string) < (b.keys[b.at] as string));
};

export class IndexRuns {
  private readonly index: IndexState;
  private keys: string[] = [];
  private heads: number[] = [];
  private values: string[] = [];
  /** While they are merged a heap: the run with the least entry comes first. */
  private readonly runs: Run[] = [];
  private merging = false;

  /** Of an index that no row was put into, and whose rows are all told apart by their keys. */
  constructor(index: IndexState) {
    assert(!index.unique && index.entries.size === 0, 'only an empty non-unique index defers its entries');
    this.index = index;
  }

  /** Takes a row, which counts from now on. Gives the rejection when it cannot be in the index. */
  add(table: TableState, key: string, stored: readonly Cell[]): KernelError | undefined {
    const { index } = this;
    const cells = wholeCells(table, stored);
    const parts = indexPartsKey(table, index.places, cells);
    const problem = entryProblem(table, index, parts, key, cells);
    if (problem !== undefined) return problem;
    const entry = parts + key;
    this.keys.push(entry);
    this.heads.push(headOf(entry));
    this.values.push(key);
    index.entryBytes += entry.length + indexEntryOverheadBytes;
    if (this.keys.length === runEntries) this.endRun();
    return undefined;
  }

  private endRun(): void {
    assert(!this.merging, 'all rows are there before they are merged');
    const { keys, heads, values } = this;
    const order = keys.map((_, i) => i);
    order.sort((a, b) => {
      const [head, other] = [heads[a] as number, heads[b] as number];
      return head === other ? ((keys[a] as string) < (keys[b] as string) ? -1 : 1) : head - other;
    });
    this.runs.push({
      keys: order.map((i) => keys[i] as string),
      heads: order.map((i) => heads[i] as number),
      values: order.map((i) => values[i] as string),
      at: 0,
    });
    this.keys = [];
    this.heads = [];
    this.values = [];
  }

  /** Puts so many of the entries into the index, the least first. Gives how many were left to put in. */
  merge(edit: Edit, entriesMax: number): number {
    if (!this.merging) {
      if (this.keys.length > 0) this.endRun();
      for (let i = this.runs.length >> 1; i >= 0; i--) this.sink(i);
      this.merging = true;
    }
    const { runs, index } = this;
    let entries = 0;
    for (; entries < entriesMax; entries++) {
      const [run] = runs;
      if (run === undefined) break;
      index.entries = index.entries.append(run.keys[run.at] as string, run.values[run.at] as string, edit);
      run.at += 1;
      if (run.at === run.keys.length) {
        const last = runs.pop() as Run;
        if (last !== run) runs[0] = last;
      }
      this.sink(0);
    }
    return entries;
  }

  /** Lets the run in place `from` sink below those with lesser entries. */
  private sink(from: number): void {
    const { runs } = this;
    const run = runs[from];
    if (run === undefined) return;
    let at = from;
    for (let child = 2 * at + 1; child < runs.length; child = 2 * at + 1) {
      const [left, right] = [runs[child] as Run, runs[child + 1]];
      const isRight = right !== undefined && isBefore(right, left);
      const least = isRight ? right : left;
      if (!isBefore(least, run)) break;
      runs[at] = least;
      at = isRight ? child + 1 : child;
    }
    runs[at] = run;
  }
}
