import startSqlite from '@sqlite.org/sqlite-wasm';
import { columnOf, type Members, type Model, type ModelTable, type Relation, tableOf } from './related-schema.ts';
import { groupsSql, rowsSql, Scope, type Shown, type TestRelated, type TestRelatedQuery } from './related-sql.ts';
import type { TestWrite } from './related-writes.ts';
import { convertedSql, fromSql, typedLiteral } from './sql-values.ts';
import { condition, literal } from './to-sql.ts';

const sqlite = await startSqlite();
// It would print each rejected statement.
sqlite.config.warn = () => {};

export type Problem = 'NOT NULL' | 'CHECK' | 'UNIQUE' | 'FOREIGN KEY' | 'no row';

export interface Verdict {
  problem?: Problem;
  /** The part that failed, as in the kernel's `at`. */
  at?: string;
  /** For each command, the rows that it wrote itself. */
  counts: number[];
  /** Whether a reference dangled between two commands. */
  wasDeferred: boolean;
}

const actions = { restrict: 'no action', cascade: 'cascade', setNull: 'set null' };

function createSql(model: Model, table: ModelTable): string {
  const { name, primaryKey } = table;
  const columns = table.columns.map((column) =>
    [
      column.name,
      column.nullable ? '' : 'not null',
      column.default === undefined ? '' : `default ${typedLiteral(column.type, column.default)}`,
      column.values ? `check (${column.name} in (${column.values.map(literal)}))` : '',
    ].join(' '),
  );
  const checks = Object.values(table.checks).map(
    (where) => `check ${condition(where, false, new Scope(model, table))}`,
  );
  const references = table.references
    .filter(({ isActive }) => isActive)
    .map(
      (each) =>
        `foreign key (${each.columns}) references ${each.table} on delete ${actions[each.onDelete]} deferrable initially deferred`,
    );
  const indexes = Object.entries(table.indexes).map(([index, { columns, unique, ignoreCase }]) => {
    const parts = columns.map((column) => (ignoreCase ? `${column} collate nocase` : column));
    return `create ${unique ? 'unique' : ''} index ${index} on ${name} (${parts})`;
  });
  return [
    `create table ${name} (${[...columns, `primary key (${primaryKey})`, ...checks, ...references]})`,
    ...indexes,
    ...table.references.map((each) => `create index ${name}_by_${each.name} on ${name} (${each.columns})`),
  ].join(';\n');
}

const cell = (table: ModelTable, name: string, value: unknown) => typedLiteral(columnOf(table, name).type, value);
const equalities = (table: ModelTable, row: Members) =>
  Object.entries(row).map(([name, value]) => `${name} = ${cell(table, name, value)}`);
const hasKey = (table: ModelTable, row: Members) =>
  table.primaryKey.map((name) => `${name} = ${cell(table, name, row[name])}`).join(' and ');
const intoSql = (table: ModelTable, row: Members) =>
  `into ${table.name} (${Object.keys(row)}) values (${Object.entries(row).map(([name, value]) => cell(table, name, value))})`;

function assignments(table: ModelTable, write: TestWrite): string[] {
  const each = (members: Members = {}, result: (name: string, value: string) => string) =>
    Object.entries(members).map(([name, value]) => `${name} = ${result(name, cell(table, name, value))}`);
  return [
    ...equalities(table, write.set ?? {}),
    ...each(write.add, (name, value) => `coalesce(${name}, 0) + ${value}`),
    ...each(write.min, (name, value) => `coalesce(min(${name}, ${value}), ${value})`),
    ...each(write.max, (name, value) => `coalesce(max(${name}, ${value}), ${value})`),
  ];
}

function problemOf(error: unknown): Problem {
  const [, problem] = /(NOT NULL|CHECK|UNIQUE|FOREIGN KEY|no row) constraint failed/.exec(String(error)) ?? [];
  if (problem === undefined) throw error;
  return problem as Problem;
}

const shownRow = (shown: readonly Shown[], row: Members): Members =>
  Object.fromEntries(shown.map(({ name, type }) => [name, fromSql(type, row[name])]));

/** A model's tables in SQLite, which enforces the constraints itself. */
export class SqliteTables {
  model: Model;
  private readonly db = new sqlite.oo1.DB();

  constructor(model: Model) {
    this.model = model;
    for (const table of model) this.db.exec(createSql(model, table));
    this.db.exec('pragma foreign_keys = on');
  }

  close(): void {
    this.db.close();
  }

  /** Rows changed so far, including those changed by a reference's action. */
  get totalChanges(): number {
    return this.db.changes(true);
  }

  /** Returns false if the row breaks a constraint. Its references must hold. */
  offer(table: ModelTable, row: Members): boolean {
    return this.changes(`insert or ignore ${intoSql(table, row)}`) > 0;
  }

  /**
   * Offers copies of the row with the fewest nulls, with lower values of the int key `id` and with names of their own.
   */
  pad({ name, columns }: ModelTable, count: number): void {
    const copied = columns.map((column) => ({ id: '-10 - n', name: "'padding' || n" })[column.name] ?? column.name);
    const nulls = columns.map((column) => `(${column.name} is null)`).join(' + ');
    this.db.exec(`with recursive numbers (n) as (select 1 union all select n + 1 from numbers limit ${count})
      insert or ignore into ${name} select ${copied} from numbers, (select * from ${name} order by ${nulls}, id limit 1)`);
  }

  /** Sets columns of a row, unless that breaks a constraint. */
  offerChange(table: ModelTable, row: Members, set: Members): void {
    this.changes(`update or ignore ${table.name} set ${equalities(table, set)} where ${hasKey(table, row)}`);
  }

  transact(writes: readonly TestWrite[]): Verdict {
    const verdict: Verdict = { counts: [], wasDeferred: false };
    this.db.exec('begin');
    try {
      for (const [i, write] of writes.entries()) {
        verdict.wasDeferred ||= i > 0 && this.isDangling();
        verdict.at = `commands[${i}]`;
        verdict.counts.push(this.write(write, (row) => (verdict.at = `commands[${i}].rows[${row}]`)));
      }
      this.commit();
    } catch (error) {
      verdict.problem = problemOf(error);
      this.db.exec('rollback');
    }
    return verdict;
  }

  /** Copies the rows into a table with the new definition, which is how SQLite changes a constraint. */
  alter(altered: ModelTable): Problem | undefined {
    const { name } = altered;
    const old = tableOf(this.model, name);
    const model = this.model.map((table) => (table === old ? altered : table));
    const converted = old.columns.map((column) =>
      convertedSql(column.name, column.type, columnOf(altered, column.name).type),
    );
    this.db.exec('pragma foreign_keys = off; begin');
    try {
      this.db.exec(`create table copy as select * from ${name}; drop table ${name}; ${createSql(model, altered)};
        insert into ${name} (${old.columns.map(({ name }) => name)}) select ${converted} from copy; drop table copy`);
      this.commit();
      this.model = model;
      return undefined;
    } catch (error) {
      this.db.exec('rollback');
      return problemOf(error);
    } finally {
      this.db.exec('pragma foreign_keys = on');
    }
  }

  query(table: ModelTable, query: TestRelatedQuery = {}, rowsMax = -1): Members[] {
    if (query.aggregates === undefined) return this.rows(table, query, query.nulls !== 'sql', rowsMax);
    const { sql, shown } = groupsSql(new Scope(this.model, table), query, rowsMax);
    return this.db.selectObjects(sql).map((row) => shownRow(shown, row));
  }

  /** Each row's related rows are a statement of their own. */
  private rows(table: ModelTable, query: TestRelated, isLowest: boolean, rowsMax: number, link?: string): Members[] {
    const scope = new Scope(this.model, table);
    const { sql, shown } = rowsSql(scope, query, isLowest, rowsMax, link);
    return this.db.selectObjects(sql).map((found) => {
      const row = shownRow(shown, found);
      for (const [name, given] of Object.entries(query.with ?? {})) {
        const { table: other, pairs, isMany } = scope.relation(name) as Relation;
        const asked = given === true ? {} : given;
        const linked = pairs.map(([own, related]) => `${other.name}.${related} = ${literal(found[own])}`).join(' and ');
        const rows = this.rows(other, asked, isLowest, asked.limit ?? -1, linked);
        row[name] = asked.count ? rows.length : isMany ? rows : (rows[0] ?? null);
      }
      return row;
    });
  }

  /** A commit only consults a count of violations, which can miss one in a table that refers to itself. */
  private commit(): void {
    if (this.isDangling()) throw new Error('FOREIGN KEY constraint failed');
    this.db.exec('commit');
  }

  private isDangling(): boolean {
    return this.db.selectArrays('pragma foreign_key_check').length > 0;
  }

  private changes(sql: string): number {
    return this.db.exec(sql).changes();
  }

  private write(write: TestWrite, onRow: (row: number) => void): number {
    const table = tableOf(this.model, write.table);
    const { type, row = {}, key, rows = [] } = write;
    if (type === 'Insert') return this.changes(`insert ${intoSql(table, row)}`);
    if (type === 'InsertMany') {
      for (const [i, each] of rows.entries()) {
        onRow(i);
        this.changes(`insert ${intoSql(table, each)}`);
      }
      return rows.length;
    }
    if (type === 'Upsert') {
      const merged = `update ${table.name} set ${equalities(table, row)} where ${hasKey(table, row)}`;
      if (write.merge && this.changes(merged) > 0) return 1;
      const replaced = table.columns.map(({ name }) => `${name} = excluded.${name}`);
      return this.changes(`insert ${intoSql(table, row)} on conflict (${table.primaryKey}) do update set ${replaced}`);
    }
    const action = type.startsWith('Delete')
      ? `delete from ${table.name}`
      : `update ${table.name} set ${assignments(table, write)}`;
    // The kernel finds the rows first, and then writes them one at a time.
    const keys = key ? [key] : this.query(table, write, write.limit);
    const count = keys.reduce((sum, each) => sum + this.changes(`${action} where ${hasKey(table, each)}`), 0);
    if (key && count === 0) throw new Error('no row constraint failed');
    return count;
  }
}
