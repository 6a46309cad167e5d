import { type CommandInput, type Database, KimberliteError, type Migration } from '@kimberlite/client';
import { columnShape, creationCommands } from '@kimberlite/client/internal';
import { conditionsIn, type CreateTable, type Value, type Where } from '@kimberlite/kernel';
import { askWhole } from '@kimberlite/tooling';
import { migrateModule, type ModuleSchema } from '../deploy/migrate-module.ts';

// `dev` migrates on each save, so a column with a mistyped name or type exists at once, and the next migration refuses
// to drop or retype it. While the column holds no data, `dev` removes it, and the migration then adds the corrected
// one.

type Listed = Readonly<Record<string, unknown>>;

/** A row of `$tables`. */
interface ListedTable {
  readonly table: string;
  readonly primaryKey: readonly string[];
  readonly columns: readonly { readonly name: string; readonly type: string; readonly default?: Value }[];
  readonly references: Readonly<Record<string, { readonly columns: readonly string[] }>> | null;
  readonly checks: Readonly<Record<string, Where>> | null;
}

interface Comparison {
  readonly client: Database;
  readonly listed: ListedTable;
  readonly wanted: CreateTable;
  readonly indexes: readonly Listed[];
  /**
   * Looks for a change that the migration refused, by the start of its message. If there is one, marks it as resolved
   * and returns true.
   */
  readonly settle: (start: string) => boolean;
}

interface Correction {
  readonly text: string;
  readonly commands: readonly object[];
}

async function hasRow({ client, wanted: { tenantId, table } }: Comparison, where: Where = {}): Promise<boolean> {
  const { rows } = await askWhole(client, { tenantId, table, where, aggregates: { count: 'count' } });
  return Number(rows[0]?.['count']) !== 0;
}

/** Whether any row has a value other than the column's default, which existing rows got without a write. */
function holdsData(comparison: Comparison, column: ListedTable['columns'][number]): Promise<boolean> {
  const fallback: unknown = JSON.parse(columnShape(column).default ?? 'null');
  return hasRow(comparison, { [column.name]: { ne: fallback } } as Where);
}

/** Drops columns with the indexes and constraints that use them. */
function dropping({ listed, wanted: { tenantId, table }, indexes, settle }: Comparison, drop: string[]): Correction {
  const uses = (names: unknown): boolean =>
    (names as string[]).some((name) => drop.includes(name) || drop.includes(name.replace(/[.[].*/, '')));
  const dropIndexes = indexes.filter((row) => uses(row['columns'])).map((row) => String(row['index']));
  for (const index of dropIndexes) settle(`change index ${index} from `);
  const alterations = [
    ...Object.entries(listed.references ?? {})
      .filter(([, { columns }]) => uses(columns))
      .map(([name]) => ({ dropReferences: [name] })),
    ...Object.entries(listed.checks ?? {})
      .filter(([, where]) => uses(conditionsIn(where).map(([name]) => name)))
      .map(([name]) => ({ dropChecks: [name] })),
    { drop },
  ];
  return {
    text: `drop ${drop.map((name) => `column ${table}.${name}`).join(', ')}, which held no data`,
    commands: [
      ...dropIndexes.map((index) => ({ type: 'DropIndex', tenantId, index })),
      ...alterations.map((changes) => ({ type: 'AlterTable', tenantId, table, ...changes })),
    ],
  };
}

/** The commands that correct one table's columns. Null if existing data prevents that. */
async function correctionsOf(comparison: Comparison): Promise<Correction[] | null> {
  const { listed, wanted, indexes, settle } = comparison;
  const { tenantId, table } = wanted;
  const wrong = listed.columns.filter(
    ({ name }) => settle(`drop column ${table}.${name}: `) || settle(`change column ${table}.${name} from `),
  );
  const drop = wrong.map(({ name }) => name);
  const required = wanted.columns
    .filter(({ name }) => drop.includes(name) || settle(`add column ${table}.${name} `))
    .filter((column) => !column.nullable && column.default === undefined);
  const changesKey =
    settle(`change the primary key of ${table} from `) || listed.primaryKey.some((name) => drop.includes(name));
  if ((changesKey || required.length > 0) && (await hasRow(comparison))) return null;
  if (changesKey) {
    for (const row of indexes) settle(`change index ${String(row['index'])} from `);
    return [{ text: `drop table ${table}, which had no rows`, commands: [{ type: 'DropTable', tenantId, table }] }];
  }
  for (const column of wrong) if (await holdsData(comparison, column)) return null;
  // Add each column as nullable and then make it required. No single command adds a required column without a default,
  // even to an empty table.
  const additions = required.map((column) => ({
    text: `add column ${table}.${column.name} ${column.type}`,
    commands: [
      { type: 'AlterTable', tenantId, table, add: [{ ...column, nullable: true }] },
      { type: 'AlterTable', tenantId, table, change: { [column.name]: { nullable: false } } },
    ],
  }));
  return drop.length === 0 ? additions : [dropping(comparison, drop), ...additions];
}

/**
 * The corrections that resolve all of a migration's refusals. The list is empty unless they can do so without losing
 * data.
 */
async function planCorrections(
  client: Database,
  tenantId: number,
  { tables }: ModuleSchema,
  { changes, refused }: Migration,
): Promise<Correction[]> {
  // Correct nothing if a step is pending, because it may need the columns. Nor if the module lacks an applied step or
  // version, because it is then older than the tables.
  const isOlder = refused.some((text) => /which is not in steps|version \d+ has migrated/.test(text));
  if (isOlder || changes.some((text) => text.startsWith('step "'))) return [];
  const open = new Set(refused);
  const settle = (start: string): boolean => [...open].some((text) => text.startsWith(start) && open.delete(text));
  const rowsOf = async (table: string) => (await askWhole(client, { tenantId, table })).rows;
  const [allTables, allIndexes] = [await rowsOf('$tables'), await rowsOf('$indexes')];
  // Leave out the references, because they may name a table that the module does not define.
  const definitions = (typeof Reflect.get(tables, 'name') === 'string' ? [tables] : Object.values(tables)).map(
    (each) => ({ ...each, references: {} }),
  );
  const creations = creationCommands(tenantId, definitions).filter(({ type }) => type === 'CreateTable');
  const corrections: Correction[] = [];
  for (const wanted of creations as unknown as CreateTable[]) {
    const isOwn = (row: Listed): boolean => row['table'] === wanted.table;
    const listed = allTables.find(isOwn) as ListedTable | undefined;
    if (listed === undefined) continue;
    const own = await correctionsOf({ client, listed, wanted, indexes: allIndexes.filter(isOwn), settle });
    if (own === null) return [];
    corrections.push(...own);
  }
  return open.size === 0 ? corrections : [];
}

/** Migrates the tenant, and first corrects its empty columns if only they are in the way. Reports each change. */
export async function migrateCorrecting(
  client: Database,
  tenantId: number,
  schema: ModuleSchema,
  report: (change: string) => void,
): Promise<void> {
  const { changes } = await migrateModule(client, tenantId, schema).catch(async (error: unknown) => {
    if (!(error instanceof KimberliteError) || error.details?.['refused'] === undefined) throw error;
    const corrections = await planCorrections(client, tenantId, schema, error.details as unknown as Migration);
    if (corrections.length === 0) throw error;
    for (const { text, commands } of corrections) {
      for (const command of commands) await client.exec(command as CommandInput);
      report(text);
    }
    report('note: if you have deployed the former definition, the next deploy needs a step for that');
    return migrateModule(client, tenantId, schema);
  });
  for (const change of changes) report(change);
}
