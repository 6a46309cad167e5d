import type { Row } from '@kimberlite/kernel';
import { untilBuilt } from '../calls/await-build.ts';
import type { Executor } from '../calls/executor.ts';
import { type CallOptions, invalidOption } from '../driver/call-options.ts';
import { checkDefinition, type TableDefinition } from '../schema/define-table.ts';
import { type Catalogue, planMigration, wantedTables } from '../schema/plan-migration.ts';
import { type ErrorCode, KimberliteError } from '../session/failure.ts';
import { Table } from './table.ts';

/** One table definition, a list of them, or an object of them, such as a module that exports only definitions. */
export type Schema = TableDefinition | readonly TableDefinition[] | Readonly<Record<string, TableDefinition>>;

/** Options for `Tenant.migrate`. `timeoutMs` applies to each call, and to each wait for an index. */
export interface MigrateOptions extends CallOptions {
  /**
   * Returns the plan, including what would be refused, and changes nothing.
   * @default false
   */
  readonly dryRun?: boolean;
  /**
   * What to do if a table has a column that its definition lacks. `'keep'` lets an older version of an application
   * start after a newer one has added columns.
   * @default 'refuse'
   */
  readonly extraColumns?: 'refuse' | 'keep';
}

/** The result of `Tenant.migrate`. The texts are for people, and their wording can change. */
export interface Migration {
  /** The changes that this call made, or in a dry run would make. */
  readonly changes: readonly string[];
  /** The changes that are not additive, each with its remedy. Empty except in a dry run. */
  readonly refused: readonly string[];
}

/** Another client made the change first, perhaps differently. */
const overtaken: readonly ErrorCode[] = ['TableAlreadyExists', 'ColumnAlreadyExists', 'IndexAlreadyExists'];

/** Each lost race removes a step from the plan. More rounds than that are needed only if another client drops things. */
const spareRoundsMax = 8;

async function readCatalogue(database: Executor, tenantId: number, call: CallOptions): Promise<Catalogue> {
  const read = async (table: string): Promise<Row[]> => {
    const rows: Row[] = [];
    for await (const row of new Table(database, tenantId, table).scan({}, { ...call, snapshot: false })) rows.push(row);
    return rows;
  };
  const [tables, indexes, projections] = await Promise.all([read('$tables'), read('$indexes'), read('$projections')]);
  return { tables, indexes, projections };
}

function refusal({ changes, refused }: Migration): KimberliteError {
  const list = (title: string, lines: readonly string[]): string =>
    lines.length === 0 ? '' : [`\n${title}:`, ...lines].join('\n  - ');
  const plan = list('Refused', refused) + list('Not applied', changes);
  const message = `migrate: the schema needs changes that are not additive.${plan}`;
  return new KimberliteError({ ...invalidOption(message), details: { changes, refused } });
}

function definitionsOf(schema: Schema): readonly TableDefinition[] {
  const isSingle =
    typeof schema !== 'object' || schema === null || ('name' in schema && typeof schema.name === 'string');
  return (isSingle ? [schema] : Object.values(schema)).map((each) =>
    checkDefinition(each as TableDefinition, 'migrate'),
  );
}

function checkOptions({ dryRun = false, extraColumns = 'refuse', signal, timeoutMs, ...others }: MigrateOptions): void {
  const isValid = typeof dryRun === 'boolean' && (extraColumns === 'refuse' || extraColumns === 'keep');
  if (isValid && Object.keys(others).length === 0) return;
  const rule = "the options are dryRun (true or false), extraColumns ('refuse' or 'keep'), timeoutMs and signal";
  throw new KimberliteError(invalidOption(`migrate: ${rule}`));
}

/**
 * Needs no lock: each step is one atomic command that fails if its target exists. A client that loses a race plans
 * again, and so compares the winner's change with its own definition.
 */
export async function migrate(
  database: Executor,
  tenantId: number,
  schema: Schema,
  options: MigrateOptions,
): Promise<Migration> {
  checkOptions(options);
  const { dryRun, extraColumns, ...call } = options;
  const wanted = wantedTables(tenantId, definitionsOf(schema));
  const changes: string[] = [];
  const ready = new Set<unknown>();
  let roundsMax: number | undefined;
  for (let round = 0; ; round++) {
    const catalogue = await readCatalogue(database, tenantId, call);
    const { steps, refused } = planMigration(wanted, catalogue, extraColumns === 'keep');
    const planned = { changes: steps.map(({ text }) => text), refused };
    if (dryRun === true) return planned;
    if (refused.length > 0) throw refusal(planned);
    for (const { index, state } of catalogue.indexes) if (state === 'ready') ready.add(index);
    roundsMax ??= steps.length + spareRoundsMax;
    try {
      for (const { text, command } of steps) {
        await database.exec(command, call);
        changes.push(text);
      }
      break;
    } catch (error) {
      if (!(error instanceof KimberliteError && overtaken.includes(error.code)) || round >= roundsMax) throw error;
    }
  }
  // An index may still be building, whichever client created it.
  const untilMs = (): number => performance.now() + (call.timeoutMs ?? Number.POSITIVE_INFINITY);
  const builds = wanted.flatMap(({ indexes }) => indexes).filter(({ index }) => !ready.has(index));
  for (const { index } of builds) await untilBuilt(database, { tenantId, kind: 'index', name: index }, call, untilMs());
  return { changes, refused: [] };
}
