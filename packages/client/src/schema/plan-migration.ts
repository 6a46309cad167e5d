import type { CommandInput, CreateTable, Row } from '@kimberlite/language';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';
import type { TableDefinition } from './define-table.ts';
import { renameNote } from './former-names.ts';
import {
  createLog,
  type Entry,
  type EntryKey,
  findEntry,
  fingerprintOf,
  keyOf,
  logTable,
  writeEntry,
} from './migration-log.ts';
import type { Step } from './migration-steps.ts';
import { planStep } from './plan-steps.ts';
import { type Comparison, olderVersionFix, planColumns, planConstraints, planIndex } from './plan-table.ts';
import { type Catalogue, commandStage, type Plan, type Stage } from './plan-types.ts';
import { type ColumnShapes, columnShapes, describeColumn, type TableShape, tableShape } from './table-shape.ts';
import { type WantedTable, wantedTables } from './wanted-tables.ts';

// Compares table definitions and steps with a tenant's catalogue, without any I/O.

/** What a call of `migrate` asks for. */
export interface Goal {
  readonly tenantId: number;
  readonly wanted: readonly WantedTable[];
  readonly steps: readonly Step[];
  readonly version: number | undefined;
  /** Whether to leave what a newer version of the application may have changed, instead of refusing. */
  readonly keepsNewer: boolean;
}

interface Planning extends Goal {
  readonly log: readonly Entry[];
  readonly replaced: Catalogue['replaced'];
  readonly indexes: Map<string, Row>;
  readonly plan: Plan;
  /** The tables that exist at this point of the plan. */
  readonly present: Set<string>;
}

/** Why the caller is older than the application that last migrated a table. */
interface Outdated {
  readonly reason: string;
  readonly isCertain: boolean;
}

interface PlannedTable {
  readonly wanted: WantedTable;
  readonly comparison: Comparison;
  readonly isNew: boolean;
  readonly pending: readonly Step[];
  /**
   * Set if a newer version of the application has migrated the table. `comparison` then writes to a separate plan,
   * which is reported but not applied.
   */
  readonly outdated: Outdated | null;
}

const emptyPlan = (): Plan => ({ stages: [], refused: [], kept: [] });
const stepKey = ({ table, name }: Step): EntryKey => ({ table, kind: 'step', name });

const columnsFingerprint = (columns: ColumnShapes): string =>
  fingerprintOf([...columns.values()].map((column) => [column.name, describeColumn(column)]));

function record({ plan, tenantId }: Planning, ...entry: [EntryKey, Parameters<typeof writeEntry>[2], number?]): void {
  plan.stages.push(commandStage(null, writeEntry(tenantId, ...entry)));
}

/**
 * The steps that an existing table still needs. If a client died after creating the table and left entries in the state
 * `creating`, this also plans to settle them.
 */
function pendingSteps(planning: Planning, shape: TableShape, steps: readonly Step[]): readonly Step[] {
  return steps.filter((step) => {
    const entry = findEntry(planning.log, stepKey(step));
    if (entry?.state !== 'creating') return entry?.state !== 'done';
    // The step is needless if the table was created in the form that the entry announced. Record that decision now,
    // because later steps could give an older table the same columns.
    const isFinal = entry.$version < shape.created && entry.claim === columnsFingerprint(shape.columns);
    record(
      planning,
      entry,
      isFinal ? { state: 'done', progress: entry.progress } : { state: 'pending' },
      entry.$version,
    );
    return !isFinal;
  });
}

/** The recorded steps of a table that the caller does not list. */
const unknownSteps = ({ log }: Planning, table: string, steps: readonly Step[]): Entry[] =>
  log.filter(
    (entry) =>
      entry.table === table &&
      entry.kind === 'step' &&
      entry.state !== 'creating' &&
      !steps.some(({ name }) => name === entry.name),
  );

const recordedVersion = ({ log }: Planning, table: string): number =>
  log.reduce((max, entry) => (entry.table === table && entry.kind === 'version' ? Math.max(max, +entry.name) : max), 0);

function whyOutdated(planning: Planning, table: string, steps: readonly Step[], hasNewSteps: boolean): Outdated | null {
  const { version } = planning;
  const recorded = recordedVersion(planning, table);
  if (recorded > (version ?? 0)) {
    return { reason: `version ${recorded} has migrated ${table}`, isCertain: version !== undefined };
  }
  const [unknown] = version !== undefined || hasNewSteps ? [] : unknownSteps(planning, table, steps);
  return unknown
    ? { reason: `${table} has had step "${unknown.name}", which is not in steps`, isCertain: false }
    : null;
}

/**
 * The ids of the column definitions, references and checks that were replaced after the caller's version and steps were
 * first applied to the table. It is empty for a caller with a new version or step, which is newer than every change.
 */
function replacedLater(planning: Planning, table: string, steps: readonly Step[]): ReadonlySet<number> {
  const { log, version, replaced } = planning;
  const keys = steps.map(stepKey);
  if (version !== undefined) keys.push({ table, kind: 'version', name: String(version) });
  const entries = keys.map((key) => findEntry(log, key));
  const since = Math.max(0, ...entries.map((entry) => (entry?.state === 'done' ? entry.$version : Infinity)));
  const positions = Object.entries(replaced.find((row) => row['table'] === table)?.['replaced'] ?? {});
  return new Set(positions.flatMap(([id, position]) => (position > since ? Number(id) : [])));
}

/**
 * Whether no newer application has migrated these tables. One would have left a higher version on any of them, or an
 * unknown step after the caller's version.
 */
function isLatestVersion(planning: Planning, table: string, steps: readonly Step[]): boolean {
  const { log, version, wanted } = planning;
  if (version === undefined) return false;
  const since = findEntry(log, { table, kind: 'version', name: String(version) })?.$version ?? Infinity;
  return (
    wanted.every(({ create }) => recordedVersion(planning, create.table) <= version) &&
    unknownSteps(planning, table, steps).every(({ $version }) => $version < since)
  );
}

function beginTable(planning: Planning, wanted: WantedTable, row: Row | undefined): PlannedTable {
  const { create } = wanted;
  const { table, primaryKey } = create;
  const { log, version, keepsNewer } = planning;
  const steps = planning.steps.filter((step) => step.table === table);
  const shape = tableShape(row ?? ({ created: 0, primaryKey, columns: create.columns } as unknown as Row));
  const pending = row === undefined ? [] : pendingSteps(planning, shape, steps);
  const outdated = row === undefined ? null : whyOutdated(planning, table, steps, pending.length > 0);
  const name = String(version);
  if ((version ?? 0) > recordedVersion(planning, table))
    record(planning, { table, kind: 'version', name }, { state: 'done' });
  const { plan, indexes } = outdated === null ? planning : { plan: emptyPlan(), indexes: new Map(planning.indexes) };
  const replaced = replacedLater(planning, table, steps);
  const isLatest = replaced.size > 0 && isLatestVersion(planning, table, steps);
  const comparison = { create, shape, indexes, log, plan, steps, keepsNewer, version, isLatest, replaced };
  return { wanted, comparison, isNew: row === undefined, pending, outdated };
}

/** The command without the references that close a cycle. `planConstraints` adds those when all tables exist. */
function creatable({ present }: Planning, { references = {}, ...create }: CreateTable): CreateTable {
  const possible = Object.entries(references).filter(([, { table }]) => present.has(table) || table === create.table);
  return possible.length === 0 ? create : { ...create, references: Object.fromEntries(possible) };
}

/**
 * Plans a new table, which needs none of its steps. The steps are recorded as `creating` first, so that they never run
 * on the new table after a crash. They are marked as done only after the creation, because an older version of the
 * application may create the table first.
 */
function planCreation(planning: Planning, comparison: Comparison): void {
  const { tenantId, log, plan } = planning;
  const { shape, steps } = comparison;
  const create = creatable(planning, comparison.create);
  // Delete the entries of steps that the caller does not list. They belong to an earlier table of this name, which has
  // been dropped.
  for (const entry of unknownSteps(planning, create.table, steps)) {
    const key = keyOf(entry);
    plan.stages.push(commandStage(null, { type: 'Delete', tenantId, table: logTable, key, ifVersion: entry.$version }));
  }
  const claim = columnsFingerprint(columnShapes(create.columns));
  const unrecorded = steps
    .map((step) => ({ key: stepKey(step), progress: renameNote(log, steps, step, planning.version) }))
    .filter(({ key }) => findEntry(log, key)?.state !== 'done');
  for (const { key, progress } of unrecorded) {
    const entry = findEntry(log, key);
    if (entry?.claim !== claim) record(planning, key, { state: 'creating', claim, progress }, entry?.$version ?? 0);
  }
  plan.stages.push(commandStage(`create table ${create.table}`, create));
  for (const { key, progress } of unrecorded) record(planning, key, { state: 'done', progress });
  for (const [name, reference] of Object.entries(create.references ?? {})) shape.references.set(name, reference);
  for (const [name, where] of Object.entries(create.checks ?? {})) shape.checks.set(name, where);
  planning.present.add(create.table);
}

function refuseMissingParents({ present }: Planning, { create, plan }: Comparison): void {
  for (const [name, { table }] of Object.entries(create.references ?? {})) {
    if (present.has(table)) continue;
    plan.refused.push(`add reference ${create.table}.${name}: there is no table ${table}; add it to the schema`);
  }
}

/**
 * Reports the changes of an outdated definition as kept or refused. An older version must change nothing in a table
 * that a newer one has migrated.
 */
function reportOutdated({ plan, keepsNewer }: Planning, { reason, isCertain }: Outdated, own: Plan): void {
  const texts = [...own.stages.flatMap((stage) => stage.texts), ...own.refused.map(withoutRemedy), ...own.kept];
  if (isCertain || keepsNewer) plan.kept.push(...texts);
  else plan.refused.push(...texts.map((text) => `${text}: ${reason}; ${olderVersionFix}`));
}

const withoutRemedy = (refusal: string): string => /^(step ".*?": )?.*?(?=: )/.exec(refusal)?.[0] ?? refusal;

const usesLog = ({ entry, works }: Stage): boolean =>
  entry !== undefined || works.some((work) => work.kind === 'command' && work.command.type === 'Upsert');

/**
 * Lists the work from the catalogue to the goal in order: steps, then tables, columns and indexes, then constraints.
 */
export function planMigration(goal: Goal, catalogue: Catalogue): Plan {
  const rows = new Map(catalogue.tables.map((row) => [String(row['table']), row]));
  const indexes = new Map(catalogue.indexes.map((row) => [String(row['index']), row]));
  const plan = emptyPlan();
  const { log, replaced } = catalogue;
  const planning = { ...goal, log, replaced, indexes, plan, present: new Set(rows.keys()) };
  const tables = goal.wanted.map((wanted) => beginTable(planning, wanted, rows.get(wanted.create.table)));
  for (const step of goal.steps) {
    const table = tables.find(({ pending }) => pending.includes(step));
    if (table !== undefined) planStep(table.comparison, step, goal.version);
  }
  for (const table of tables) {
    const name = table.wanted.create.table;
    if (!table.isNew) planColumns(table.comparison);
    else if (!catalogue.projections.some((row) => row['projection'] === name)) planCreation(planning, table.comparison);
    else plan.refused.push(`replace projection ${name} with a table: leave its definition out of the migration`);
    for (const index of table.wanted.indexes) planIndex(table.comparison, index);
  }
  for (const { comparison, outdated } of tables) {
    refuseMissingParents(planning, comparison);
    planConstraints(comparison);
    if (outdated !== null) reportOutdated(planning, outdated, comparison.plan);
  }
  if (!rows.has(logTable) && plan.stages.some(usesLog))
    plan.stages.unshift(commandStage(null, createLog(goal.tenantId)));
  return plan;
}

/** The commands that create a schema in an empty tenant, in order. */
export function creationCommands(tenantId: number, definitions: readonly TableDefinition[]): CommandInput[] {
  const goal = {
    tenantId,
    wanted: wantedTables(tenantId, definitions),
    steps: [],
    version: undefined,
    keepsNewer: false,
  };
  const { stages, refused } = planMigration(goal, { tables: [], indexes: [], projections: [], replaced: [], log: [] });
  if (refused.length > 0) throw new KimberliteError(invalidOption(`cannot ${refused[0]}`));
  return stages.flatMap(({ works }) => works.flatMap((work) => (work.kind === 'command' ? work.command : [])));
}
