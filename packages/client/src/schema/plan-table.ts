import type { AlterTable, Column, ColumnChange, CreateIndex } from '@kimberlite/language';
import { checkId, columnId, columnTypeId, referenceId, renamedId } from '@kimberlite/language/commands';
import { conversions } from '@kimberlite/language/values';
import { validate } from '@kimberlite/wire/client';
import { type EntryKey, findEntry, fingerprintOf } from './migration-log.ts';
import { filledBy, type Step } from './migration-steps.ts';
import { commandStage, type Fill, type StepTable, type TablePlanning, type Work } from './plan-types.ts';
import {
  type ColumnShape,
  columnShape,
  columnShapes,
  describeCheck,
  describeColumn,
  describeIndex,
  describeNames,
  describeReference,
} from './table-shape.ts';

// The changes that follow from comparing an existing table with its definition.

export interface Comparison extends TablePlanning {
  readonly keepsNewer: boolean;
  readonly version: number | undefined;
  /**
   * Whether the migration log shows that no newer version of the application has migrated the table. It is determined
   * only if `replaced` is not empty.
   */
  readonly isLatest: boolean;
  /** The ids of the settings that were replaced or removed after the caller's version, by a migration or otherwise. */
  readonly replaced: ReadonlySet<number>;
}

export type Alterations = Omit<AlterTable, 'type' | 'tenantId' | 'table'>;

export const alteration = ({ create }: Pick<TablePlanning, 'create'>, changes: Alterations): AlterTable => ({
  type: 'AlterTable',
  tenantId: create.tenantId,
  table: create.table,
  ...changes,
});

export const olderVersionFix =
  "pass extraColumns: 'keep' if this is an older version of the application, or a higher version to change it";

/**
 * The key of the log entry that records a replaced setting. It includes the definition's version and number of steps,
 * so that a different definition may ask for that setting again.
 */
const replacedEntry = ({ create, shape, version = 0, steps }: Comparison, what: string, setting: string): EntryKey => ({
  table: create.table,
  kind: 'replaced',
  name: `${what} ${fingerprintOf([shape.created, version, steps.length, setting])}`,
});

/** Whether a migration has replaced this setting. A definition that still asks for it is probably an outdated one. */
const wasReplaced = (comparison: Comparison, what: string, setting: string): boolean =>
  findEntry(comparison.log, replacedEntry(comparison, what, setting)) !== undefined;

/** Whether the caller has said that it may be an older version of the application. */
const mayBeOlder = ({ keepsNewer, version }: Comparison): boolean => keepsNewer || version !== undefined;

/** Reports a change that would undo a later one, instead of planning it. Returns false for any other change. */
function leaveLaterChange(
  comparison: Comparison,
  what: string,
  from: string,
  to: string,
  ids: readonly number[],
): boolean {
  const { plan, keepsNewer, replaced } = comparison;
  const byMigration = wasReplaced(comparison, what, to);
  if (!byMigration && !ids.some((id) => replaced.has(id))) return false;
  const text = `change ${what} from ${from} to ${to}`;
  if (keepsNewer || !byMigration) plan.kept.push(text);
  else plan.refused.push(`${text}: that would undo an earlier migration; ${olderVersionFix}`);
  return true;
}

/** Replaces a setting, and records the old one. */
function planReplacement(
  comparison: Comparison,
  what: string,
  from: string,
  to: string,
  changes: Alterations,
  first: readonly Work[] = [],
): void {
  comparison.plan.stages.push({
    entry: replacedEntry(comparison, what, from),
    texts: [`change ${what} from ${from} to ${to}`],
    works: [...first, { kind: 'command', command: alteration(comparison, changes) }],
  });
}

/** If `migrate` cannot change the column from `current` to `wanted`, returns what to do instead. Null if it can. */
export function changeProblem({ shape }: TablePlanning, current: ColumnShape, wanted: ColumnShape): string | null {
  const isFixed = current.generated !== null || shape.primaryKey.includes(current.name);
  const isConvertible = !isFixed && conversions[current.type].includes(wanted.type);
  if (current.generated !== wanted.generated || (current.type !== wanted.type && !isConvertible)) {
    return 'add a new column instead, and fill it with a backfill step';
  }
  // Never convert from text automatically, because parsing loses the spelling, such as leading zeros.
  return current.type === 'text' && wanted.type !== 'text'
    ? 'no type is wider than text; convert it with alterTable'
    : null;
}

/**
 * Whether the columns differ only in that `current` is a uuid or a decimal where `wanted` is text or a float.
 * `import --create` infers the former types now, and inferred the latter in release 0.2.0.
 */
function isImportedAs(current: ColumnShape, wanted: ColumnShape): boolean {
  const type = current.type === 'uuid' ? 'text' : current.type === 'decimal' ? 'float' : null;
  return type !== null && describeColumn({ ...current, type }) === describeColumn(wanted);
}

/** The settings that differ. */
export function columnChange(current: ColumnShape, column: Column): ColumnChange {
  const wanted = columnShape(column);
  const isRetyped = current.type !== wanted.type;
  return {
    ...(isRetyped && { type: wanted.type }),
    ...(current.nullable !== wanted.nullable && { nullable: wanted.nullable }),
    ...((isRetyped || current.default !== wanted.default) && { default: column.default ?? null }),
    ...(JSON.stringify(current.values) !== JSON.stringify(wanted.values) && { values: column.values ?? null }),
  };
}

export const tableNow = ({ create, shape }: TablePlanning): StepTable => ({
  name: create.table,
  columns: new Map(shape.columns),
  primaryKey: shape.primaryKey,
});

/**
 * What fills a column's remaining nulls before it is required: its backfills among these steps, and then its default. A
 * backfill that precedes a rename, a drop or a conversion may read columns that are gone or changed, so it is left out.
 */
export function fillsOf(steps: readonly Step[], column: string, definition: Column | undefined): readonly Fill[] {
  const fills: Fill[] = [];
  for (const step of steps) {
    if ((step.rename ?? step.drop ?? step.convert) !== undefined) fills.length = 0;
    if (filledBy(step).includes(column))
      fills.push({ ...step, backfill: { [column]: step.backfill?.[column] ?? null } });
  }
  const [last, fallback] = [fills.at(-1), definition?.default ?? null];
  if (last === undefined || fallback === null) return fills;
  return [...fills, { name: last.name, backfill: { [column]: fallback }, isStoredForm: true }];
}

/**
 * Whether the column may live on under a name that the definition lacks. Adding it again would hide its values from the
 * caller.
 */
const wasRenamed = ({ create, shape, replaced }: Comparison, name: string): boolean =>
  replaced.has(renamedId(name)) &&
  [...shape.columns.keys()].some((other) => !create.columns.some((column) => column.name === other));

function planColumn(comparison: Comparison, column: Column): void {
  const { create, shape, plan } = comparison;
  const what = `column ${create.table}.${column.name}`;
  const [current, wanted] = [shape.columns.get(column.name), columnShape(column)];
  const to = describeColumn(wanted);
  if (current === undefined) {
    const command = alteration(comparison, { add: [column] });
    const fix = 'make it nullable, give it a default, or fill it with a backfill step';
    if (comparison.keepsNewer && wasRenamed(comparison, column.name)) plan.kept.push(`add ${what} ${to}`);
    else if (validate(command).ok) plan.stages.push(commandStage(`add ${what} ${to}`, command));
    else plan.refused.push(`add ${what} ${to}: existing rows have no value; ${fix}`);
    return;
  }
  const from = describeColumn(current);
  if (from === to) return;
  const problem = changeProblem(comparison, current, wanted);
  const ids = [columnId(column), columnTypeId(column.name, column.type)];
  const isUsable = isImportedAs(current, wanted);
  if ((problem === null || isUsable || mayBeOlder(comparison)) && leaveLaterChange(comparison, what, from, to, ids))
    return;
  const change = { [column.name]: columnChange(current, column) };
  const fills = current.nullable && !wanted.nullable ? fillsOf(comparison.steps, column.name, column) : [];
  const refill = { kind: 'require', table: tableNow(comparison), column: column.name, fills } as const;
  if (problem === null) planReplacement(comparison, what, from, to, { change }, fills.length > 0 ? [refill] : []);
  else if (isUsable) plan.kept.push(`change ${what} from ${from} to ${to}`);
  else plan.refused.push(`change ${what} from ${from} to ${to}: ${problem}`);
}

export function planColumns(comparison: Comparison): void {
  const { create, shape, plan } = comparison;
  const [key, wantedKey] = [describeNames(shape.primaryKey), describeNames(create.primaryKey)];
  if (key !== wantedKey) {
    plan.refused.push(
      `change the primary key of ${create.table} from ${key} to ${wantedKey}: copy the rows to a new table`,
    );
  }
  for (const column of create.columns) planColumn(comparison, column);
  if (comparison.keepsNewer) return;
  for (const name of shape.columns.keys()) {
    if (create.columns.some((column) => column.name === name)) continue;
    const fixes = "define it, drop or rename it with a step, or pass extraColumns: 'keep'";
    plan.refused.push(`drop column ${create.table}.${name}: its data would be lost; ${fixes}`);
  }
}

export function planIndex({ plan, indexes }: TablePlanning, command: CreateIndex): void {
  const existing = indexes.get(command.index);
  const name = `index ${command.index}`;
  const wanted = describeIndex(command);
  if (existing === undefined) plan.stages.push(commandStage(`create ${name} ${wanted}`, command));
  else if (describeIndex(existing) !== wanted) {
    const fix = 'use a new name, or add a dropIndexes step';
    plan.refused.push(`change ${name} from ${describeIndex(existing)} to ${wanted}: ${fix}`);
  } else if (existing['state'] === 'failed') {
    plan.refused.push(`rebuild ${name}, which failed (${String(existing['problem'])}): fix the rows, then dropIndex`);
  }
}

function planConstraint(
  comparison: Comparison,
  what: string,
  from: string | undefined,
  to: string,
  id: number,
  add: Alterations,
  drop: Alterations,
): void {
  const { plan, replaced } = comparison;
  if (from === to) return;
  if (from !== undefined) {
    if (!leaveLaterChange(comparison, what, from, to, [id]))
      planReplacement(comparison, what, from, to, { ...add, ...drop });
    return;
  }
  const stage = commandStage(`add ${what} ${to}`, alteration(comparison, add));
  if (!replaced.has(id) || !mayBeOlder(comparison)) plan.stages.push(stage);
  else if (comparison.isLatest && !comparison.keepsNewer) plan.stages.push({ isOptional: true, ...stage });
  else plan.kept.push(...stage.texts);
}

/**
 * Plans the references and checks that the definition asks for. Existing ones that it does not mention are kept, as
 * indexes are.
 */
export function planConstraints(comparison: Comparison): void {
  const { create, shape } = comparison;
  for (const [name, reference] of Object.entries(create.references ?? {})) {
    const current = shape.references.get(name);
    const [from, to] = [current && describeReference(current), describeReference(reference)];
    const what = `reference ${create.table}.${name}`;
    planConstraint(
      comparison,
      what,
      from,
      to,
      referenceId(name, reference),
      { addReferences: { [name]: reference } },
      { dropReferences: [name] },
    );
  }
  const columns = columnShapes(create.columns);
  for (const [name, where] of Object.entries(create.checks ?? {})) {
    const current = shape.checks.get(name);
    const [from, to] = [current && describeCheck(columns, current), describeCheck(columns, where)];
    const what = `check ${create.table}.${name}`;
    planConstraint(
      comparison,
      what,
      from,
      to,
      checkId(name, where),
      { addChecks: { [name]: where } },
      { dropChecks: [name] },
    );
  }
}
