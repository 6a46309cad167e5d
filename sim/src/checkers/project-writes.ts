import type { OnDelete } from '@kimberlite/kernel';
import type { Seen } from '../workloads/project-functions.ts';
import { columnsOf, keyColumnsOf, type Link, links } from '../workloads/project-schema.ts';
import { type Cells, isProjectRead, type ProjectStep, type ProjectWrite } from '../workloads/project-steps.ts';
import { hasKey, matches, predictRead, type Tables } from './project-reads.ts';
import { compare } from './stock-model.ts';

// Writes, cascades and expiries on the related tables, written from the guides. It shares no code with the kernel.

/** What a command depends on besides the rows. */
export interface Setting {
  readonly onDelete: ReadonlyMap<Link, OnDelete>;
  readonly position: number;
  readonly timestamp: number;
}

export interface Prediction {
  /** The code of the rejection, or null. */
  readonly code: string | null;
  readonly seen: readonly Seen[];
  readonly tables: Tables;
}

/** How long a row's expiry is postponed if a reference to the row forbids deleting it. */
const postponedUs = 60_000_000;

export const byKey =
  (table: string) =>
  (a: Cells, b: Cells): number =>
    keyColumnsOf(table).reduce((order, column) => order || compare(a[column] ?? null, b[column] ?? null), 0);

/** One command's work on a copy of the tables. */
class Attempt {
  tables: Tables;
  code: string | null = null;
  private readonly setting: Setting;

  constructor(tables: Tables, setting: Setting) {
    this.tables = tables;
    this.setting = setting;
  }

  /**
   * Whether any row references a missing parent row. This is checked only at the end of a command, because references
   * may dangle between its steps.
   */
  get isDangling(): boolean {
    return links.some(({ child, column, parent }) =>
      this.rowsOf(child).some((row) => row[column] !== null && !this.find(parent, { id: row[column] ?? null })),
    );
  }

  /** Applies one write. Returns the number of affected rows for a bulk write, and null for a single-row write. */
  write(step: ProjectWrite): number | null {
    const { table } = step;
    switch (step.type) {
      case 'Insert':
      case 'Upsert':
        this.create(table, step.row, step.type === 'Upsert', step.ttlMs);
        return null;
      case 'InsertMany':
        for (const row of step.rows) this.create(table, row, false);
        return step.rows.length;
      case 'Update':
      case 'Delete':
        if (!this.change(step, step.key)) this.code ??= 'RowNotFound';
        return null;
      case 'UpdateWhere':
      case 'DeleteWhere': {
        const found = this.rowsOf(table).filter((row) => matches(this.tables, table, row, step.where));
        // Do not count a matching row that is already gone because deleting an earlier match cascaded to it.
        return found.filter((row) => this.change(step, row)).length;
      }
    }
  }

  remove(table: string, key: Cells): void {
    this.tables = { ...this.tables, [table]: this.others(table, key) };
    for (const link of links.filter(({ parent }) => parent === table)) {
      const { child, column } = link;
      const action = this.setting.onDelete.get(link);
      if (action === 'restrict') continue;
      const set = action === 'setNull' ? { set: { [column]: null } } : {};
      for (const row of this.rowsOf(child)) if (row[column] === key['id']) this.change({ table: child, ...set }, row);
    }
  }

  put(table: string, row: Cells): void {
    this.tables = { ...this.tables, [table]: [...this.others(table, row), row].sort(byKey(table)) };
  }

  /** Updates the row, or deletes it if there is no `set`. Returns whether it existed. */
  private change({ table, set }: { readonly table: string; readonly set?: Cells }, key: Cells): boolean {
    const old = this.find(table, key);
    if (old === undefined) return false;
    if (set === undefined) this.remove(table, old);
    else this.put(table, { ...old, ...set, $version: this.setting.position });
    return true;
  }

  private create(table: string, given: Cells, mayReplace: boolean, ttlMs?: number): void {
    if (!mayReplace && this.find(table, given) !== undefined) this.code ??= 'DuplicateKey';
    const { position, timestamp } = this.setting;
    const cells = Object.fromEntries(columnsOf(table).map((column) => [column, given[column] ?? null]));
    this.put(table, {
      ...cells,
      $version: position,
      $expiresAt: ttlMs === undefined ? null : timestamp + ttlMs * 1000,
    });
  }

  private rowsOf(table: string): readonly Cells[] {
    return this.tables[table] ?? [];
  }

  private find(table: string, key: Cells): Cells | undefined {
    return this.rowsOf(table).find((row) => hasKey(table, row, key));
  }

  private others(table: string, key: Cells): readonly Cells[] {
    return this.rowsOf(table).filter((row) => !hasKey(table, row, key));
  }
}

/** Runs the steps of a command, a transaction or a mutation. */
export function predictSteps(tables: Tables, steps: readonly ProjectStep[], setting: Setting): Prediction {
  const attempt = new Attempt(tables, setting);
  const seen = steps.map((step) => (isProjectRead(step) ? predictRead(attempt.tables, step) : attempt.write(step)));
  const code = attempt.code ?? (attempt.isDangling ? 'ReferenceViolation' : null);
  return { code, seen, tables: code === null ? attempt.tables : tables };
}

/** Deletes the rows that are due, earliest first. */
export function predictExpiries(before: Tables, setting: Setting): Tables {
  const { timestamp } = setting;
  for (let tables = before; ;) {
    const all = Object.entries(tables).flatMap(([table, rows]) =>
      rows.map((row) => ({ table, row, dueAt: row['$expiresAt'] ?? Number.POSITIVE_INFINITY })),
    );
    const [first] = all.filter(({ dueAt }) => dueAt <= timestamp).sort((a, b) => a.dueAt - b.dueAt);
    if (first === undefined) return tables;
    const attempt = new Attempt(tables, setting);
    attempt.remove(first.table, first.row);
    if (attempt.isDangling) {
      attempt.tables = tables;
      attempt.put(first.table, { ...first.row, $expiresAt: timestamp + postponedUs });
    }
    tables = attempt.tables;
  }
}
