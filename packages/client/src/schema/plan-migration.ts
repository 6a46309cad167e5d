import {
  type Column,
  type CommandInput,
  type CreateIndex,
  type CreateTable,
  type Row,
  toJson,
  type Value,
} from '@kimberlite/kernel';
import { validate } from '@kimberlite/wire/client';
import { convertInput, untyped } from '../calls/convert-input.ts';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';
import { rejection } from '../session/rejection.ts';
import type { TableDefinition } from './define-table.ts';

// Compares table definitions with a tenant's system tables, without any I/O.

/** A definition as the commands that would create it, validated and normalised. */
export interface WantedTable {
  readonly create: CreateTable;
  readonly indexes: readonly CreateIndex[];
}

/** The rows of `$tables`, `$indexes` and `$projections`. */
export interface Catalogue {
  readonly tables: readonly Row[];
  readonly indexes: readonly Row[];
  readonly projections: readonly Row[];
}

export interface Plan {
  readonly steps: { readonly text: string; readonly command: CommandInput }[];
  readonly refused: string[];
}

function validated<C>(command: object, table: string): C {
  const valid = validate(convertInput(command, untyped));
  if (valid.ok) return valid.value as C;
  throw new KimberliteError({ ...rejection(valid.error), message: `table "${table}": ${valid.error.message}` });
}

/** Validates the whole schema, so that a mistake in one table is reported before another is changed. */
export function wantedTables(tenantId: number, definitions: readonly TableDefinition[]): readonly WantedTable[] {
  const seen = new Set<string>();
  const claim = (what: string): void => {
    if (seen.has(what)) throw new KimberliteError(invalidOption(`${what} is defined twice; rename one of them`));
    seen.add(what);
  };
  return definitions.map(({ name: table, columns, primaryKey, indexes }) => {
    claim(`table "${table}"`);
    return {
      create: validated<CreateTable>({ type: 'CreateTable', tenantId, table, columns, primaryKey }, table),
      indexes: Object.entries(indexes).map(([index, settings]) => {
        claim(`index "${index}"`);
        const command = validated<CreateIndex>({ ...settings, type: 'CreateIndex', tenantId, table, index }, table);
        const unknown = command.columns.find((column) => !Object.hasOwn(columns, column));
        if (unknown === undefined) return command;
        throw new KimberliteError(invalidOption(`index "${index}": table "${table}" has no column "${unknown}"`));
      }),
    };
  });
}

/** A column as `$tables` lists it. */
interface ListedColumn {
  readonly name: string;
  readonly type: string;
  readonly default?: Value;
  readonly generated?: string;
}

/** `$tables` lists large ints, bytes and nested JSON as text. This gives one form for those and for a definition's. */
function defaultText(value: Value, type: string): string {
  try {
    if (type.startsWith('json') && typeof value === 'string' && /^[[{]/.test(value)) {
      return JSON.stringify(JSON.parse(value));
    }
  } catch {
    // The default is a string that only starts like nested JSON.
  }
  return JSON.stringify(toJson(value));
}

/** Two columns are the same if their descriptions are. A default of null equals no default. */
function describeColumn({ type, default: given = null, generated }: ListedColumn): string {
  const fallback = given === null ? '' : ` default ${defaultText(given, type)}`;
  return `${type}${fallback}${generated === undefined ? '' : ` generated ${generated}`}`;
}

const describeWanted = (column: Column): string =>
  describeColumn({ ...column, type: column.nullable ? `${column.type}?` : column.type });

const describeNames = (names: unknown): string => `(${(names as readonly string[]).join(', ')})`;

const describeIndex = ({ table, columns, unique }: Row | CreateIndex): string =>
  `${unique === true ? 'unique ' : ''}on ${String(table)} ${describeNames(columns)}`;

function planColumns(plan: Plan, create: CreateTable, existing: Row, keepsExtraColumns: boolean): void {
  const { tenantId, table } = create;
  const [key, wantedKey] = [describeNames(existing['primaryKey']), describeNames(create.primaryKey)];
  if (key !== wantedKey) {
    plan.refused.push(`change the primary key of ${table} from ${key} to ${wantedKey}: copy the rows to a new table`);
  }
  const listed = existing['columns'] as unknown as readonly ListedColumn[];
  for (const column of create.columns) {
    const name = `column ${table}.${column.name}`;
    const wanted = describeWanted(column);
    const found = listed.find((each) => each.name === column.name);
    if (found !== undefined) {
      const current = describeColumn(found);
      if (current !== wanted)
        plan.refused.push(`change ${name} from ${current} to ${wanted}: add a new column instead`);
      continue;
    }
    const command = { type: 'AlterTable', tenantId, table, add: [column] } as const;
    if (validate(command).ok) plan.steps.push({ text: `add ${name} ${wanted}`, command });
    else plan.refused.push(`add ${name} ${wanted}: existing rows have no value; make it nullable or give it a default`);
  }
  if (keepsExtraColumns) return;
  for (const { name } of listed) {
    if (create.columns.some((column) => column.name === name)) continue;
    const fixes = "define it, drop or rename it with alterTable, or pass extraColumns: 'keep'";
    plan.refused.push(`drop column ${table}.${name}: its data would be lost; ${fixes}`);
  }
}

function planIndex(plan: Plan, command: CreateIndex, existing: Row | undefined): void {
  const name = `index ${command.index}`;
  const wanted = describeIndex(command);
  if (existing === undefined) plan.steps.push({ text: `create ${name} ${wanted}`, command });
  else if (describeIndex(existing) !== wanted) {
    plan.refused.push(
      `change ${name} from ${describeIndex(existing)} to ${wanted}: use a new name, or dropIndex first`,
    );
  } else if (existing['state'] === 'failed') {
    plan.refused.push(`rebuild ${name}, which failed (${String(existing['problem'])}): fix the rows, then dropIndex`);
  }
}

/** Lists the additive steps from the catalogue to the wanted tables, and every difference that is not additive. */
export function planMigration(wanted: readonly WantedTable[], catalogue: Catalogue, keepsExtraColumns: boolean): Plan {
  const plan: Plan = { steps: [], refused: [] };
  for (const { create, indexes } of wanted) {
    const { table } = create;
    const existing = catalogue.tables.find((row) => row['table'] === table);
    if (existing !== undefined) planColumns(plan, create, existing, keepsExtraColumns);
    else if (catalogue.projections.some((row) => row['projection'] === table)) {
      plan.refused.push(`replace projection ${table} with a table: leave its definition out of the migration`);
    } else plan.steps.push({ text: `create table ${table}`, command: create });
    for (const command of indexes) {
      const existingIndex = catalogue.indexes.find((row) => row['index'] === command.index);
      planIndex(plan, command, existingIndex);
    }
  }
  return plan;
}
