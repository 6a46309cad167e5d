import type { Column, ColumnType, CreateIndex, Reference, Row, Value, Where } from '@kimberlite/language';
import { conditionsIn, renameConditions, visitWhere } from '@kimberlite/language';
import { columnRules, isRecord, toJson } from '@kimberlite/language/values';
import { mapOperands, operatorsOf } from '@kimberlite/language/queries';

// A common form for a table's definition and its row in `$tables`, so that the two can be compared. Two columns or
// constraints count as equal if their descriptions as text are equal.

export interface ColumnShape {
  readonly name: string;
  readonly type: ColumnType;
  readonly nullable: boolean;
  /** The column's default as JSON text, or null if it has none. */
  readonly default: string | null;
  readonly generated: string | null;
  /** Sorted, because their order has no meaning. */
  readonly values: readonly string[] | null;
}

export type ColumnShapes = ReadonlyMap<string, ColumnShape>;

/**
 * The schema of an existing table. Planning updates it with each planned command, so that later steps see the table as
 * it will be.
 */
export interface TableShape {
  /** The position of its CreateTable. */
  readonly created: number;
  primaryKey: readonly string[];
  readonly columns: Map<string, ColumnShape>;
  readonly references: Map<string, Reference>;
  readonly checks: Map<string, Where>;
}

/** A column as `$tables` lists it. */
interface ListedColumn {
  readonly name: string;
  readonly type: string;
  readonly default?: Value;
  readonly generated?: string;
  readonly values?: readonly string[];
}

/**
 * Normalizes a default, so that a definition's can be compared with a stored one. `$tables` lists large ints, bytes and
 * nested JSON as text.
 */
function defaultText(value: Value, type: ColumnType): string {
  try {
    if (type === 'json' && typeof value === 'string' && /^[[{]/.test(value)) return JSON.stringify(JSON.parse(value));
  } catch {
    // The default is a string that only starts like nested JSON.
  }
  return JSON.stringify(toJson(value));
}

/** A default of null equals no default. */
export function columnShape(column: Column | ListedColumn): ColumnShape {
  const { name, default: given = null, generated = null, values } = column;
  const type = column.type.replace('?', '') as ColumnType;
  return {
    name,
    type,
    nullable: 'nullable' in column ? column.nullable : type !== column.type,
    default: given === null ? null : defaultText(given, type),
    generated,
    values: values === undefined ? null : [...values].sort(),
  };
}

export const columnShapes = (columns: readonly (Column | ListedColumn)[]): Map<string, ColumnShape> =>
  new Map(columns.map((column) => [column.name, columnShape(column)]));

/** Reads a row of `$tables`. Nodes of protocol versions 1 and 2 list no constraints. */
export function tableShape(row: Row): TableShape {
  const named = <T>(column: string): Map<string, T> => new Map(Object.entries(row[column] ?? {}));
  return {
    created: Number(row['created']),
    primaryKey: row['primaryKey'] as readonly string[],
    columns: columnShapes(row['columns'] as unknown as readonly ListedColumn[]),
    references: named<Reference>('references'),
    checks: named<Where>('checks'),
  };
}

export const describeNames = (names: unknown): string => `(${(names as readonly string[]).join(', ')})`;

export function describeColumn({ type, nullable, default: fallback, generated, values }: ColumnShape): string {
  const parts = [
    nullable ? `${type}?` : type,
    values !== null && `in ${describeNames(values.map((value) => JSON.stringify(value)))}`,
    fallback !== null && `default ${fallback}`,
    generated !== null && `generated ${generated}`,
  ];
  return parts.filter(Boolean).join(' ');
}

export function describeIndex(index: Row | CreateIndex): string {
  const { table, columns, unique, ignoreCase, search } = index as Row;
  const text = `${unique === true ? 'unique ' : ''}on ${String(table)} ${describeNames(columns)}`;
  if (search === true) return `${text} for search`;
  return ignoreCase === true ? `${text} ignoring case` : text;
}

export const describeReference = ({ columns, table, onDelete = 'restrict', inverse }: Reference): string =>
  `${describeNames(columns)} to ${table} on delete ${onDelete}${inverse === undefined ? '' : ` inverse ${inverse}`}`;

/** The column that a name in a condition reads: the name itself, or the longest json column that starts a path. */
export function columnOfName(columns: ColumnShapes, name: string): string | undefined {
  if (columns.has(name)) return name;
  const starts = [...columns.values()].filter(
    (column) =>
      column.type === 'json' && name.startsWith(column.name) && '.['.includes(name.charAt(column.name.length)),
  );
  return starts.map((column) => column.name).sort((a, b) => b.length - a.length)[0];
}

/** The columns and paths that a `where` names. */
export const namesIn = (where: Where): readonly string[] => conditionsIn(where).map(([name]) => name);

const sortedMembers = (_name: string, value: unknown): unknown =>
  isRecord(value) ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value;

/**
 * A canonical text for comparing check constraints. It does not depend on the order of members, the spelling of a value
 * or of a path, or whether `eq` is written out.
 */
export function describeCheck(columns: ColumnShapes, where: Where): string {
  const condition = (given: unknown, name: string): unknown => {
    const { type = 'json' } = columns.get(name) ?? {};
    const stored = (operand: unknown): unknown =>
      type === 'json' || operand === null ? operand : (columnRules[type].toCell(operand as Value) ?? operand);
    return mapOperands(operatorsOf(given), stored);
  };
  const dotted = (name: string): string => name.replace(/\["([^"\\.[\]]+)"\]/g, '.$1');
  const normal = renameConditions(visitWhere(where, { condition }), dotted);
  return JSON.stringify(toJson(normal), sortedMembers);
}

/** Renames a column wherever the table names it, as AlterTable does. */
export function renameColumn(shape: TableShape, from: string, to: string): void {
  const { columns, references, checks } = shape;
  const renamed = (names: readonly string[]): string[] => names.map((name) => (name === from ? to : name));
  shape.primaryKey = renamed(shape.primaryKey);
  for (const [name, reference] of references)
    references.set(name, { ...reference, columns: renamed(reference.columns) });
  const respelled = (name: string): string =>
    columnOfName(columns, name) === from ? to + name.slice(from.length) : name;
  for (const [check, where] of checks) checks.set(check, renameConditions(where, respelled));
  columns.set(to, { ...(columns.get(from) as ColumnShape), name: to });
  columns.delete(from);
}
