import { type Random, randomValue } from './random-queries.ts';
import { RelatedQueries } from './related-queries.ts';
import {
  columnOf,
  isLinking,
  keyOf,
  type Members,
  type Model,
  type ModelColumn,
  type ModelReference,
  type ModelTable,
  tableOf,
} from './related-schema.ts';
import type { TestRelatedQuery } from './related-sql.ts';

export interface TestWrite extends Pick<TestRelatedQuery, 'where' | 'orderBy' | 'limit' | 'nulls'> {
  type: string;
  table: string;
  row?: Members;
  rows?: Members[];
  merge?: true;
  key?: Members;
  set?: Members;
  add?: Members;
  min?: Members;
  max?: Members;
}

/** The present rows, by the name of their table. */
export type Contents = Readonly<Record<string, readonly Members[]>>;

/** Random writes, most of which fit the present rows. `features` collects what their conditions use. */
export class RelatedWrites {
  readonly features: Set<string>;
  private readonly random: Random;
  private readonly model: Model;
  private readonly contents: Contents;
  private readonly queries: RelatedQueries;

  constructor(random: Random, model: Model, contents: Contents) {
    this.random = random;
    this.model = model;
    this.contents = contents;
    this.queries = new RelatedQueries(random, model);
    this.features = this.queries.features;
  }

  /** One command, or those of a transaction. */
  writes(table = this.random.pick(this.model)): TestWrite[] {
    const { random } = this;
    if (!random.oneIn(4)) return [this.write(table)];
    if (table.references.length > 0 && random.oneIn(2)) return this.outOfOrder(table, random.pick(table.references));
    return random.times(2 + random.below(2), () => this.write(random.pick(this.model)));
  }

  /** A row whose references hold if the other tables have rows. */
  linkedRow(table: ModelTable): Members {
    const { random } = this;
    const values = table.columns.map((column) => [column.name, randomValue(random, column)]);
    return Object.assign(Object.fromEntries(values), ...table.references.map((each) => this.link(table, each)));
  }

  /** Values for a reference's columns. A null in one of them makes the others arbitrary. */
  link(table: ModelTable, reference: ModelReference): Members {
    const { random } = this;
    const { columns } = reference;
    const parents = this.contents[reference.table] ?? [];
    const isNull = parents.length === 0 || (columnOf(table, columns[0] as string).nullable && random.oneIn(5));
    if (!isNull) return this.linkTo(reference, random.pick(parents));
    const nulled = random.pick(columns);
    return Object.fromEntries(
      columns.map((name) => [name, name === nulled ? null : randomValue(random, columnOf(table, name))]),
    );
  }

  private linkTo({ columns, table }: ModelReference, parent: Members): Members {
    return Object.fromEntries(tableOf(this.model, table).primaryKey.map((name, i) => [columns[i], parent[name]]));
  }

  /** Sometimes invalid, and sometimes in another form than the canonical one. */
  private written(table: ModelTable, column: ModelColumn, linked: unknown): unknown {
    const { random } = this;
    if (!table.primaryKey.includes(column.name) && random.oneIn(30)) return null;
    const value = isLinking(table, column.name) && random.oneIn(10) ? randomValue(random, column) : linked;
    if (typeof value !== 'string' || !random.oneIn(5)) return value;
    if (column.type === 'uuid') return value.toUpperCase();
    if (column.type !== 'decimal' || value.length > 7) return value;
    return random.pick([Number(value), value.includes('.') ? `${value}0` : BigInt(value)]);
  }

  private fullRow(table: ModelTable): Members {
    const linked = this.linkedRow(table);
    const present = (column: ModelColumn) =>
      linked[column.name] ?? (column.nullable ? null : randomValue(this.random, column));
    return Object.fromEntries(
      table.columns.map((column) => [column.name, this.written(table, column, present(column))]),
    );
  }

  /** Omits some columns, though rarely a required one unless `isPartial`. */
  private row(table: ModelTable, isPartial = false): Members {
    const row = this.fullRow(table);
    for (const { name, nullable, default: fallback } of table.columns) {
      const odds = isPartial ? 2 : nullable || fallback !== undefined ? 6 : 60;
      if (!table.primaryKey.includes(name) && this.random.oneIn(odds)) delete row[name];
    }
    return row;
  }

  private key(table: ModelTable): Members {
    const rows = this.contents[table.name] ?? [];
    // The last rows, because a padded table has its varied rows there.
    return keyOf(
      table,
      rows.length === 0 || this.random.oneIn(12) ? this.row(table) : this.random.pick(rows.slice(-40)),
    );
  }

  private set(table: ModelTable): Members {
    const row = this.fullRow(table);
    const names = this.random.some(
      Object.keys(row).filter((name) => !table.primaryKey.includes(name)),
      2,
    );
    const whole = names.flatMap(
      (name) => table.references.find(({ columns }) => columns.includes(name))?.columns ?? [name],
    );
    return Object.fromEntries((this.random.oneIn(4) ? names : whole).map((name) => [name, row[name]]));
  }

  /** Unlike SQL, the kernel rejects a null for a required column even if no row matches, so UpdateWhere gets none. */
  private assignments(table: ModelTable, allowsAnyNull = true): Partial<TestWrite> {
    const { random } = this;
    const kind = random.pick(['set', 'add', 'add', 'min', 'max']);
    const types = kind === 'add' ? ['int', 'float', 'decimal'] : ['int', 'decimal', 'uuid', 'text', 'timestamp'];
    const columns = table.columns.filter(({ name, type }) => !table.primaryKey.includes(name) && types.includes(type));
    if (kind === 'set' || columns.length === 0) {
      const set = this.set(table);
      for (const name of allowsAnyNull ? [] : Object.keys(set))
        set[name] ??= randomValue(random, columnOf(table, name));
      return { set };
    }
    const column = random.pick(columns);
    return { [kind]: { [column.name]: randomValue(random, { ...column, nullable: false }) } };
  }

  private matching(table: ModelTable): Partial<TestWrite> {
    const { random, queries } = this;
    const orderBy = random.oneIn(3) ? { orderBy: queries.orderBy(table) } : {};
    return {
      where: random.oneIn(4) ? {} : queries.where(table),
      nulls: random.pick(['sql', 'lowest']),
      limit: random.pick([1, 2, 4]),
      ...orderBy,
    };
  }

  private write(table: ModelTable): TestWrite {
    const { random } = this;
    const key = this.key(table);
    const members = random.pick<() => Partial<TestWrite>>([
      ...random.times(3, () => () => ({ type: 'Insert', row: this.row(table) })),
      ...random.times(2, () => () => ({ type: 'Delete', key })),
      () => ({ type: 'InsertMany', rows: this.chain(table) }),
      () => ({ type: 'Upsert', row: this.row(table) }),
      () => ({ type: 'Upsert', row: { ...this.row(table), ...key } }),
      () => ({ type: 'Upsert', merge: true, row: this.row(table) }),
      () => ({ type: 'Upsert', merge: true, row: { ...this.row(table, true), ...key } }),
      () => ({ type: 'Update', key, set: { ...this.set(table), ...(random.oneIn(3) && key) } }),
      () => ({ type: 'Increment', key, ...this.assignments(table) }),
      () => ({ type: 'UpdateWhere', ...this.matching(table), ...this.assignments(table, false) }),
      () => ({ type: 'DeleteWhere', ...this.matching(table) }),
    ]);
    return { table: table.name, ...members() } as TestWrite;
  }

  /** Two rows, which refer to each other if the table refers to itself. */
  private chain(table: ModelTable): Members[] {
    const rows = [this.row(table), this.row(table)];
    const own = table.references.find((reference) => reference.table === table.name);
    return own ? rows.map((row, i) => ({ ...row, ...this.linkTo(own, rows[1 - i] as Members) })) : rows;
  }

  /** A transaction whose first command can leave a reference dangling, and whose second repairs that. */
  private outOfOrder(child: ModelTable, reference: ModelReference): TestWrite[] {
    const parent = tableOf(this.model, reference.table);
    const [row, key] = [this.row(parent), this.key(parent)];
    const remove = { type: 'Delete', table: parent.name, key };
    const orphan = { type: 'Upsert', table: child.name, row: { ...this.row(child), ...this.linkTo(reference, row) } };
    const insert = { type: 'Upsert', table: parent.name, row };
    return this.random.pick<TestWrite[]>([
      [orphan, insert],
      [orphan, insert, { ...remove, key: keyOf(parent, row) }],
      [orphan, { type: 'DeleteWhere', table: child.name, ...this.matching(child) }, insert],
      [remove, { ...insert, row: { ...row, ...key } }],
      [remove, { type: 'DeleteWhere', table: child.name, where: this.linkTo(reference, key) }],
    ]);
  }
}
