import type { Random } from './random-queries.ts';
import {
  columnInput,
  isLinking,
  type Members,
  type ModelColumn,
  type ModelTable,
  randomCheck,
  randomColumn,
  randomIndex,
  referencesInput,
} from './related-schema.ts';

/** A schema change: the command, and the table that it should produce. */
export interface TestAlteration {
  kind: string;
  command: Members;
  altered: ModelTable;
  /** The column that a `change` is about. */
  column: ModelColumn;
}

/**
 * Changes a copy of a table, and returns the members of the command that does the same. Undefined if it does not apply.
 */
type Alter = (random: Random, table: ModelTable, column: ModelColumn, name: string) => Members | undefined;

const changing = (column: ModelColumn, change: Members): Members => {
  for (const [member, value] of Object.entries(change)) column[member] = value ?? undefined;
  return { change: { [column.name]: change } };
};

const toggling =
  (isActive: boolean): Alter =>
  (random, table) => {
    const candidates = table.references.filter((each) => each.isActive !== isActive);
    if (candidates.length === 0) return undefined;
    const reference = random.pick(candidates);
    reference.isActive = isActive;
    return isActive ? { addReferences: referencesInput([reference]) } : { dropReferences: [reference.name] };
  };

const widerTypes: Record<string, string[]> = {
  int: ['float', 'decimal', 'text'],
  float: ['decimal'],
  decimal: ['text'],
  uuid: ['text'],
};

const alterations: Record<string, Alter> = {
  required: (_, __, column) => (column.nullable ? changing(column, { nullable: false }) : undefined),
  nullable: (_, __, column) => (column.nullable ? undefined : changing(column, { nullable: true })),
  default: (random, _, column) =>
    column.pool && changing(column, { default: random.oneIn(3) ? null : random.pick(column.values ?? column.pool) }),
  values(random, _, column) {
    if (column.type !== 'text' || column.pool === undefined || column.name === 'name') return undefined;
    const values = column.pool.filter((value, i) => i === 0 || value === column.default || !random.oneIn(6));
    return changing(column, { values: random.oneIn(4) ? null : values });
  },
  type(random, table, column) {
    const isChecked = JSON.stringify(table.checks).includes(`"${column.name}"`);
    const types = (widerTypes[column.type] ?? []).filter((type) => type !== 'text' || !isChecked);
    if (types.length === 0) return undefined;
    const type = random.pick(types);
    const convert = (value: unknown) => (type === 'float' || value === undefined ? value : String(value));
    Object.assign(column, { pool: column.pool?.map(convert), default: convert(column.default) });
    return changing(column, { type });
  },
  'add check'(random, table, _, name) {
    table.checks[name] = randomCheck(random, table);
    return { addChecks: { [name]: table.checks[name] } };
  },
  'drop check'(_, table) {
    const [name] = Object.keys(table.checks);
    return name !== undefined && delete table.checks[name] ? { dropChecks: [name] } : undefined;
  },
  'add reference': toggling(true),
  'drop reference': toggling(false),
  'add column'(random, table, _, name) {
    const column = randomColumn(random, name);
    column.nullable ||= column.default === undefined;
    table.columns.push(column);
    return { add: { [name]: columnInput(column) } };
  },
  'add index'(random, table, _, index) {
    if (Object.keys(table.indexes).length > 3) return undefined;
    table.indexes[index] = randomIndex(random, table);
    return { type: 'CreateIndex', index, ...table.indexes[index] };
  },
};

export const alterationKinds = Object.keys(alterations);

/** `name` is unused, and is given to whatever the change adds. */
export function randomAlteration(
  random: Random,
  table: ModelTable,
  name: string,
  kind = random.pick(alterationKinds),
): TestAlteration | undefined {
  for (let attempt = 0; attempt < 8; attempt++) {
    const altered: ModelTable = {
      ...table,
      columns: table.columns.map((column) => ({ ...column })),
      references: table.references.map((reference) => ({ ...reference })),
      checks: { ...table.checks },
      indexes: { ...table.indexes },
    };
    const free = altered.columns.filter(({ name }) => !table.primaryKey.includes(name) && !isLinking(table, name));
    const column = random.pick(free);
    const members = alterations[kind]?.(random, altered, column, name);
    if (members !== undefined)
      return { kind, command: { type: 'AlterTable', table: table.name, ...members }, altered, column };
  }
  return undefined;
}
