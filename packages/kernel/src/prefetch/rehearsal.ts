import type { PrefetchStep } from '@kimberlite/base';
import { bulkWork, bulkWorkMax, cascadeRowsMax } from '@kimberlite/language';
import { unlinkRow } from '../commands/rows/cascade.ts';
import { removeRow } from '../commands/rows/write-row.ts';
import { Draft } from '../draft/draft.ts';
import { rowsWork } from '../draft/write-limits.ts';
import { type Child, firstChild, keyPartsOf, linkedTable } from '../schema/relations.ts';
import { allReferences } from '../schema/schema.ts';
import type { StoredReference } from '../state/schema-records.ts';
import type { KernelState, TableState } from '../state/state.ts';
import { forkBranch } from '../storage/collections/ordered-map.ts';

// A rehearsal loads the data that a write will need, by running the real code for one row on a throwaway draft. It
// therefore reads what the command will: index entries, parents, groups and expiries. After a cache miss, only that row
// is repeated. The state may change between steps, so steps hold keys instead of rows or tables.

export type Step = PrefetchStep<KernelState>;

export const noSteps: readonly Step[] = [];

/** The limit on a rehearsal's work. It is more than one op can do. */
const workMax = 3 * bulkWorkMax;
/** The most child rows in one step, which bounds the work that is repeated after a cache miss. */
const childrenMax = 32;
const wordsMax = 4;

/** The rows that the cascades of one command have reached. References can form cycles. */
export type Reached = Set<string>;

/** Makes the steps for the rows of one request. */
export class Rehearsal {
  readonly version: number;
  /** Returns the op's timestamp. Until the primary has prepared the op, this is an estimate that advances with time. */
  readonly timestamp: () => number;
  /** The estimated work of the rows and searches that have been found so far. */
  work = 0;
  /** The number of rows found so far for the request's multi-row writes. */
  bulkRows = 0;
  /** The tables that a command of the request has searched. */
  readonly searched = new Set<string>();
  private textWork = 0;

  constructor(version: number, timestamp: () => number) {
    this.version = version;
    this.timestamp = timestamp;
  }

  get isSpent(): boolean {
    return this.work > workMax;
  }

  countRows(table: TableState, rows: number): void {
    this.work += rowsWork(table, rows, (rows * table.rowBytes) / (table.rows.size || 1));
  }

  /** A step that runs `write` on a fork, unless the table has been dropped. */
  row(tableKey: string, write: (draft: Draft, table: TableState) => unknown): Step {
    return this.onFork((draft) => {
      const table = draft.tables.get(tableKey);
      if (table !== undefined) write(draft, table);
    });
  }

  onFork(write: (draft: Draft) => unknown): Step {
    return { kind: 'row', run: (state) => (this.textWork > workMax ? noSteps : this.rehearse(state, write)) };
  }

  /** Deletes a row, and follows the references to it. */
  removal({ key: tableKey, referrers }: TableState, key: string, reached: Reached): Step {
    const own = this.row(tableKey, (draft, table) => {
      const old = table.rows.get(key);
      if (old !== undefined) removeRow(draft, table, key, old);
    });
    if (referrers.length === 0) return own;
    const run = (state: KernelState): readonly Step[] => {
      const table = state.tables.get(tableKey);
      const old = this.isFull(reached) ? undefined : table?.rows.get(key);
      if (table === undefined || old === undefined) return [own];
      const parts = keyPartsOf(table, old);
      const children = table.referrers.flatMap((childKey) =>
        allReferences(linkedTable(state, childKey))
          .filter((reference) => reference.table === table.name)
          .map((reference) => this.children(childKey, reference, parts, reached)),
      );
      this.work += children.length * bulkWork.reference;
      return [own, ...children];
    };
    return { kind: 'lookup', run };
  }

  /**
   * Whether enough rows have been reached. It allows twice the limit, because the last cascade of a command may begin
   * just below it.
   */
  private isFull(reached: Reached): boolean {
    return reached.size > 2 * cascadeRowsMax || this.isSpent;
  }

  private children(key: string, reference: StoredReference, parts: string[], reached: Reached, from?: Child): Step {
    const run = (state: KernelState): readonly Step[] => {
      const table = state.tables.get(key);
      if (table === undefined || !table.references.includes(reference) || this.isFull(reached)) return noSteps;
      const keys: string[] = [];
      let next = firstChild(state, table, reference, parts, from);
      if (reference.onDelete === 'restrict') return noSteps;
      while (next !== undefined && keys.length < childrenMax) {
        keys.push(next.key);
        next = firstChild(state, table, reference, parts, { key: next.key, entry: `${next.entry}\u0000` });
      }
      this.countRows(table, keys.length);
      const steps = keys.flatMap((child) => {
        const id = `${key} ${reference.name} ${child}`;
        if (reached.has(id)) return [];
        reached.add(id);
        return reference.onDelete === 'cascade'
          ? this.removal(table, child, reached)
          : this.unlinking(key, child, reference);
      });
      return next === undefined ? steps : [...steps, this.children(key, reference, parts, reached, next)];
    };
    return { kind: 'lookup', run };
  }

  private unlinking(tableKey: string, key: string, reference: StoredReference): Step {
    return this.row(tableKey, (draft, table) => {
      const old = table.rows.get(key);
      if (old !== undefined && table.references.includes(reference)) unlinkRow(draft, table, { key, old }, reference);
    });
  }

  /**
   * Tries a write on a throwaway draft, to load what it reads. One row can have thousands of indexed words, so their
   * entries are returned as further steps.
   */
  private rehearse(state: KernelState, write: (draft: Draft) => unknown): readonly Step[] {
    const draft = new Draft({ ...state, branch: forkBranch });
    const steps: Step[] = [];
    draft.position += 1;
    draft.timestamp = Math.max(state.timestamp, this.timestamp());
    draft.enterOp(state.op + 1);
    draft.enterVersion(this.version);
    draft.context.takeWords = (indexKey, entries) => {
      for (let i = 0; i < entries.length; i += wordsMax)
        steps.push(wordsStep(indexKey, entries.slice(i, i + wordsMax)));
    };
    // Use a savepoint, which defers reference checks. The row's parent may come from an earlier command that has not
    // run yet.
    draft.atomically(() => void write(draft), null);
    this.textWork += steps.length * wordsMax * bulkWork.derived;
    return steps;
  }
}

const wordsStep = (indexKey: string, entries: readonly string[]): Step => ({
  kind: 'lookup',
  run: (state) => {
    const index = state.indexes.get(indexKey);
    if (index?.entries.hasGaps === true) for (const entry of entries) index.entries.has(entry);
    return noSteps;
  },
});
