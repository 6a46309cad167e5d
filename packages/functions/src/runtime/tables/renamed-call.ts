import { layoutOf, type TableDefinition } from '@kimberlite/client/internal';
import {
  carryCursor,
  type ExpectedTypes,
  findRelation,
  followPath,
  isKeyword,
  isRecord,
  isRelationCondition,
  operationOf,
  type Query,
  type ReadState,
  type Row,
  type TableState,
} from '@kimberlite/kernel';
import type { ColumnNames, ModuleTables } from './module-tables.ts';

// After a column is renamed, an older module still uses its old name. This file rewrites such a module's queries and
// writes to the stored names, and their results back. The kernel, the log and the filters of live queries therefore see
// only stored names. The names that a query gives to computed columns and aggregates go through the same one-to-one
// map, so one that equals a column's new name does not collide with it.

type Members = Readonly<Record<string, unknown>>;

const mapEntries = (record: unknown, convert: (name: string, value: unknown) => readonly [string, unknown]): Members =>
  Object.fromEntries(Object.entries(record as Members).map(([name, value]) => convert(name, value)));

/** Translates column names for one table in a query or a write. Each related table gets its own instance. */
export class RenamedCall {
  private readonly module: ModuleTables;
  private readonly state: ReadState;
  private readonly table: TableState;
  private readonly definition: TableDefinition | undefined;
  private readonly names: ColumnNames;
  /** The tables with renamed columns that the query or write has touched so far, including related tables. */
  private readonly reached: Map<string, ColumnNames>;
  /** Maps each stored name or path in the query back to the spelling that the handler used. */
  private readonly spellings = new Map<string, string>();
  /** The translator for each relation in the query's `with`. */
  private readonly levels = new Map<string, RenamedCall>();

  constructor(
    module: ModuleTables,
    state: ReadState,
    table: TableState,
    definition: TableDefinition | undefined,
    reached = new Map<string, ColumnNames>(),
  ) {
    this.module = module;
    this.state = state;
    this.table = table;
    this.definition = definition;
    this.names = module.namesOf(state, table, definition);
    this.reached = reached;
    if (this.names.toStored.size > 0) reached.set(table.name, this.names);
  }

  /** Rewrites a query, a level of its `with`, or a write. */
  call<T extends object>(call: T): T {
    return mapEntries(call, (name, value) => [name, value === undefined ? value : this.member(name, value)]) as T;
  }

  /** Whether `call` has reached a table whose names differ. */
  get hasFormerNames(): boolean {
    return this.reached.size > 0;
  }

  /** Rewrites a key or the values of a write. */
  fields(fields: unknown): Row {
    return mapEntries(fields, (name, value) => [this.column(name), value]) as Row;
  }

  /** Rewrites expected column types to the stored names. Call `call` first, because it finds the related tables. */
  types(types: ExpectedTypes): ExpectedTypes {
    return mapEntries(types, (table, columns) => [
      table,
      mapEntries(columns, (name, set) => [this.reached.get(table)?.toStored.get(name) ?? name, set]),
    ]) as ExpectedTypes;
  }

  /**
   * Translates a cursor between the query as the handler wrote it and as it is run. The handler sees cursors for its
   * own form, so they stay valid if a column is renamed between two pages.
   */
  cursor(cursor: string, written: Query, stored: Query, direction: 'in' | 'out'): string {
    const [from, to] = direction === 'in' ? [written, stored] : [stored, written];
    return carryCursor(this.state, this.table, stored.orderBy, { cursor, from, to });
  }

  /** A row of the result with the module's names. */
  shown(row: Row): Row {
    const shown: Record<string, unknown> = {};
    for (const [stored, value] of Object.entries(row)) {
      const level = this.levels.get(stored);
      const name = this.spellings.get(stored) ?? this.names.toShown.get(stored);
      if (level !== undefined)
        shown[stored] = Array.isArray(value)
          ? value.map((each) => level.shown(each))
          : value && level.shown(value as Row);
      else if (name !== null) shown[name ?? stored] = value;
    }
    return shown as Row;
  }

  private member(member: string, value: unknown): unknown {
    switch (member) {
      case 'key':
      case 'row':
      case 'set':
      case 'add':
      case 'min':
      case 'max':
        return this.fields(value);
      case 'rows':
        return (value as readonly Row[]).map((row) => this.fields(row));
      case 'where':
      case 'having':
        return this.where(value);
      case 'select':
      case 'returning':
      case 'orderBy':
      case 'groupBy':
        return Array.isArray(value) ? value.map((item) => (isRecord(item) ? this.call(item) : this.name(item))) : value;
      case 'column':
      case 'as':
        return this.name(value as string);
      case 'computed':
      case 'assign':
        return mapEntries(value, (name, expression) => [this.name(name), this.expression(expression)]);
      case 'aggregates':
        return mapEntries(value, (name, aggregate) => [this.name(name), this.aggregate(aggregate)]);
      case 'with':
        return mapEntries(value, (name, level) => [name, this.level(name, level)]);
      default:
        return value;
    }
  }

  private column(name: string): string {
    return this.names.toStored.get(name) ?? name;
  }

  private name(written: string): string {
    const stored = this.path(written);
    this.spellings.set(stored, written);
    return stored;
  }

  /**
   * Rewrites a path to the stored names. Names may contain dots. As in the kernel, a column comes first, then the
   * longest JSON column, then a reference.
   */
  private path(text: string): string {
    const { places, columns, references } = this.table;
    if (places.has(this.column(text))) return this.column(text);
    for (let end = text.length - 1; end > 0; end--) {
      const column = text[end] === '.' || text[end] === '[' ? this.column(text.slice(0, end)) : '';
      if (columns[places.get(column) ?? -1]?.type === 'json') return column + text.slice(end);
    }
    const reference = references.findLast(({ name }) => text.startsWith(`${name}.`))?.name;
    const parent = reference && this.related(reference);
    return parent ? `${reference}.${parent.path(text.slice(reference.length + 1))}` : this.column(text);
  }

  /**
   * The translator for the table that a relation leads to. Undefined for an unknown relation, which the kernel then
   * reports.
   */
  private related(path: string): RenamedCall | undefined {
    const { table, rest } = followPath(this.state, this.table, path, 'relation');
    const found = findRelation(this.state, table, rest);
    if (!found.ok || found.value === undefined) return undefined;
    const definition = this.definition && layoutOf(this.definition).related(path)?.definition;
    return new RenamedCall(this.module, this.state, found.value.table, definition, this.reached);
  }

  private level(name: string, level: unknown): unknown {
    const related = this.related(name);
    if (related === undefined) return level;
    this.levels.set(name, related);
    return isRecord(level) ? related.call(level) : level;
  }

  private where(where: unknown): Members {
    return mapEntries(where, (name, member) => {
      if (isKeyword(name))
        return [name, Array.isArray(member) ? member.map((each) => this.where(each)) : this.where(member)];
      if (!isRelationCondition(member)) return [this.path(name), member];
      const related = this.related(name);
      return [name, related ? mapEntries(member, (test, inner) => [test, inner && related.where(inner)]) : member];
    });
  }

  private aggregate(aggregate: unknown): unknown {
    if (!isRecord(aggregate) || 'value' in aggregate) return aggregate;
    if (operationOf(aggregate) !== undefined) return this.expression(aggregate);
    return mapEntries(aggregate, (kind, path) => [kind, this.path(path as string)]);
  }

  private expression(expression: unknown): unknown {
    if (typeof expression === 'string') return this.path(expression);
    if (!isRecord(expression)) return expression;
    if (typeof expression['count'] === 'string')
      return this.related(expression['count'])?.call(expression) ?? expression;
    const operation = operationOf(expression);
    if (operation === undefined) return expression;
    const { operator, setting } = operation;
    const operands = operation.operands.map((operand) => this.expression(operand));
    if (setting !== undefined) operands.push(setting);
    return { ...expression, [operator]: operator === 'not' ? operands[0] : operands };
  }
}
