import type { Release } from './deploy-fixture.ts';

/** Returns an integer from 0 to below the bound. */
export type Draw = (bound: number) => number;

export interface ModelColumn {
  /** Stays with the column through renames, and is part of each of its values. */
  readonly mark: number;
  name: string;
  type: 'int' | 'float' | 'text';
  nullable: boolean;
  hasDefault: boolean;
  rule?: { readonly kind: 'index' | 'unique' | 'check'; readonly name: string };
}

export type Model = Record<string, ModelColumn[]>;
export type ModelRelease = Release & { readonly number: number; readonly model: Model };

/** Few names, so that they are used again. */
const names = ['p', 'q', 'r', 's', 'u'];

/** The default is the value for row 0. */
export const valueOf = ({ mark, type }: ModelColumn, id: number): number | string =>
  type === 'text' ? String(id * 1000 + mark) : id * 1000 + mark;

function definitionOf(table: string, list: readonly ModelColumn[]) {
  const [columns, indexes, checks]: Record<string, unknown>[] = [{ id: 'int', same: 'int' }, {}, {}];
  for (const column of list) {
    const { name, type, nullable, hasDefault, rule } = column;
    columns[name] = { type: nullable ? `${type}?` : type, ...(hasDefault && { default: valueOf(column, 0) }) };
    if (rule?.kind === 'check') checks[rule.name] = { [name]: { ne: valueOf(column, -1) } };
    else if (rule) indexes[rule.name] = { columns: [name], unique: rule.kind === 'unique' };
  }
  return { name: table, columns, primaryKey: ['id'], indexes, checks };
}

/** An application whose developer makes random changes to its schema. */
export class RandomReleases {
  private readonly model: Model = { one: [], two: [] };
  private readonly steps: object[] = [];
  private readonly draw: Draw;
  private readonly hasVersions: boolean;
  private counter = 0;

  constructor(draw: Draw, hasVersions: boolean) {
    this.hasVersions = hasVersions;
    this.draw = draw;
    for (const table of ['one', 'one', 'two', 'two']) this.add(table, { nullable: draw(2) === 0 });
  }

  /** With a `fault`, the rows reject the release, because they all have one value in `same`. */
  release(fault?: 'unique' | 'check'): ModelRelease {
    const tables = Object.entries(this.model).map(([table, columns]) => definitionOf(table, columns));
    const faulty = tables[this.draw(2)];
    if (fault === 'unique') faulty.indexes[`${faulty.name}_fault`] = { columns: ['same'], unique: true };
    if (fault === 'check') faulty.checks['fault'] = { same: 0 };
    const number = ++this.counter;
    const migration = { steps: [...this.steps], ...(this.hasVersions && { version: number }) };
    return { number, tables, migration, model: structuredClone(this.model) };
  }

  change(): void {
    const { draw } = this;
    const table = draw(4) === 0 ? 'two' : 'one';
    const columns = this.model[table];
    const column = columns[draw(columns.length || 1)];
    const kind = column === undefined ? 0 : draw(12);
    if (kind === 0) this.add(table, draw(2) === 0 ? { nullable: true } : { hasDefault: true });
    else if (kind <= 2) this.fill(table, this.add(table, { nullable: draw(2) === 0, hasDefault: draw(3) === 0 }));
    else if (kind <= 4) this.rename(table, column);
    else if (kind <= 6) {
      this.dropRule(table, column);
      this.step(table, { drop: [column.name] });
      columns.splice(columns.indexOf(column), 1);
    } else if (kind <= 8) {
      this.dropRule(table, column);
      const rule = (['index', 'unique', 'check'] as const)[draw(4)];
      if (rule) column.rule = { kind: rule, name: `${table}_${column.mark}` };
    } else if (kind === 9) {
      if (column.nullable) this.fill(table, column);
      column.nullable = !column.nullable;
    } else if (kind === 10) column.hasDefault = !column.hasDefault;
    else if (column.type === 'int') {
      this.dropRule(table, column);
      column.type = draw(2) === 0 ? 'float' : 'text';
      this.step(table, { convert: { [column.name]: column.type } });
    } else this.fill(table, column, { overwrite: true });
  }

  private step(table: string, action: object): void {
    this.steps.push({ name: `step-${++this.counter}`, table, ...action });
  }

  private freeName(table: string): string {
    const free = names.filter((name) => !this.model[table].some((column) => column.name === name));
    return free[this.draw(2)] ?? `c${++this.counter}`;
  }

  private add(table: string, settings: Partial<ModelColumn>): ModelColumn {
    const plain = { type: 'int', nullable: false, hasDefault: false } as const;
    const column = { mark: ++this.counter, name: this.freeName(table), ...plain, ...settings };
    this.model[table].push(column);
    return column;
  }

  private fill(table: string, { ...column }: ModelColumn, more = {}): void {
    this.step(table, { backfill: { [column.name]: ({ id }: { id: number }) => valueOf(column, id) }, ...more });
  }

  private rename(table: string, column: ModelColumn): void {
    const to = this.freeName(table);
    this.step(table, { rename: { [column.name]: to } });
    column.name = to;
  }

  private dropRule(table: string, column: ModelColumn): void {
    const { rule } = column;
    if (rule) this.step(table, { [rule.kind === 'check' ? 'dropChecks' : 'dropIndexes']: [rule.name] });
    delete column.rule;
  }
}
