import type { AlterTable, Column, ColumnType, CommandInput, Where } from '@kimberlite/language';
import { conversions } from '@kimberlite/language/values';
import { validated } from './wanted-tables.ts';
import { dropNote } from './dropped-columns.ts';
import { renameNote } from './former-names.ts';
import { findEntry } from './migration-log.ts';
import { filledBy, nameAfter, nameBefore, type Step } from './migration-steps.ts';
import { type Alterations, alteration, changeProblem, columnChange, fillsOf, tableNow } from './plan-table.ts';
import type { Fill, Stage, TablePlanning } from './plan-types.ts';
import { type ColumnShape, columnOfName, columnShape, describeColumn, namesIn, renameColumn } from './table-shape.ts';

// Plans a named step. A step may have been interrupted at any point, so it plans only what its table still lacks.

interface StepPlanning extends TablePlanning {
  readonly step: Step;
  /** The table's steps before and after this one. */
  readonly earlier: readonly Step[];
  readonly later: readonly Step[];
  readonly stage: Stage;
}

const textOf = ({ step }: StepPlanning, text: string): string => `step "${step.name}": ${text}`;
const qualified = ({ step }: StepPlanning, name: string): string => `${step.table}.${name}`;
const refuse = (planning: StepPlanning, text: string): void => void planning.plan.refused.push(textOf(planning, text));

function run(planning: StepPlanning, text: string, command: CommandInput): void {
  planning.stage.texts.push(textOf(planning, text));
  planning.stage.works.push({ kind: 'command', command });
}

const alter = (planning: StepPlanning, text: string, changes: Alterations): void =>
  run(planning, text, alteration(planning, changes));

/** The definition of the column that has this name now. */
function definitionOf({ create, later }: StepPlanning, name: string): Column | undefined {
  const final = nameAfter(later, name);
  return create.columns.find((column) => column.name === final);
}

/**
 * Whether a later step handles the column that has this name now. `columnsOf` lists the columns that a step handles.
 */
const isLeftToLater = ({ later }: StepPlanning, name: string, columnsOf: (step: Step) => readonly string[]): boolean =>
  later.some((step, i) => columnsOf(step).some((each) => nameAfter(later.slice(0, i), name) === each));

const completedBy = ({ backfill = {}, require = [] }: Step): string[] => [...Object.keys(backfill), ...require];

const convertedBy = ({ convert = {} }: Step): string[] => Object.keys(convert);

// Whether a backfill computes its values from the row, and so depends on the columns' types. That matters if a database
// skips a release of the application: it then gets an old backfill and a later change of type in one migration, with no
// sign of their order.
const readsRows = ({ backfill = {} }: Step): boolean =>
  Object.values(backfill).some((each) => typeof each === 'function');
const isNumber = (type: ColumnType): boolean => type === 'int' || type === 'float';
const isString = (type: ColumnType): boolean => type === 'decimal' || type === 'text';

function planConvert(planning: StepPlanning, types: Readonly<Record<string, ColumnType>>): void {
  const { columns, primaryKey } = planning.shape;
  for (const [name, type] of Object.entries(types)) {
    const current = columns.get(name);
    const defined = definitionOf(planning, name);
    if (current === undefined || current.type === type || current.type === defined?.type) continue;
    const text = `convert column ${qualified(planning, name)} from ${current.type} to ${type}`;
    if (current.generated !== null || primaryKey.includes(name) || !conversions[current.type].includes(type)) {
      refuse(planning, `${text}: add a new column instead, and fill it with a backfill step`);
      continue;
    }
    alter(planning, text, { change: { [name]: { type } } });
    columns.set(name, { ...current, type });
  }
}

function addColumn(planning: StepPlanning, column: Column): void {
  const added = columnShape(column);
  alter(planning, `add column ${qualified(planning, column.name)} ${describeColumn(added)}`, { add: [column] });
  planning.shape.columns.set(column.name, added);
}

/** Lets a column hold both its present values and those of its definition. */
function loosenColumn(planning: StepPlanning, current: ColumnShape, column: Column): void {
  const { values, ...others } = column;
  const union = current.values && values && [...new Set([...current.values, ...values])];
  const loose = { ...others, nullable: current.nullable || column.nullable, ...(union && { values: union }) };
  const wanted = columnShape(loose);
  const [from, to] = [describeColumn(current), describeColumn(wanted)];
  if (from === to || changeProblem(planning, current, wanted) !== null) return;
  const change = { [column.name]: columnChange(current, loose) };
  alter(planning, `change column ${qualified(planning, column.name)} from ${from} to ${to}`, { change });
  planning.shape.columns.set(column.name, wanted);
}

/** Gives the table the columns that a step may read or write. Returns false if one of `targets` cannot be added. */
function prepareColumns(planning: StepPlanning, targets: readonly string[]): boolean {
  const { create, shape, step, later } = planning;
  for (const defined of create.columns) {
    const name = nameBefore(later, defined.name);
    if (name === undefined || defined.generated === 'id') continue;
    const column = { ...defined, name };
    if (!shape.columns.has(name)) {
      const { default: fallback, ...bare } = column;
      // A column that a backfill will fill must start without its default. Existing rows would otherwise show the
      // default, and the backfill would find no nulls.
      const startsEmpty = filledBy(step).includes(name) || isLeftToLater(planning, name, filledBy);
      if (!startsEmpty && (column.nullable || fallback !== undefined)) addColumn(planning, column);
      else if (targets.includes(name)) addColumn(planning, { ...bare, nullable: true });
    }
    const current = shape.columns.get(name);
    if (current === undefined || (current.type !== column.type && isLeftToLater(planning, name, convertedBy))) continue;
    if (readsRows(step) && isNumber(current.type) && isString(column.type)) {
      const fix = 'add a convert step before or after it';
      refuse(
        planning,
        `backfill ${step.table}: ${name} becomes ${column.type}, so its function may expect either type; ${fix}`,
      );
    } else if (targets.includes(name)) loosenColumn(planning, current, column);
  }
  const missing = targets.filter((name) => !shape.columns.has(name));
  for (const name of missing) {
    refuse(
      planning,
      `there is no column ${qualified(planning, name)}; define it, or create it with an earlier add step`,
    );
  }
  return missing.length === 0;
}

function requireColumn(planning: StepPlanning, column: string): void {
  const { shape, stage } = planning;
  const current = shape.columns.get(column) as ColumnShape;
  if (!current.nullable) return;
  stage.texts.push(textOf(planning, `make column ${qualified(planning, column)} required`));
  const fills = fillsOf([...planning.earlier, planning.step], column, definitionOf(planning, column));
  stage.works.push({ kind: 'require', table: tableNow(planning), column, fills });
  shape.columns.set(column, { ...current, nullable: false });
}

/**
 * Plans a backfill. Its columns become required before the next step runs, because that step may drop the columns that
 * the backfill reads.
 */
function planBackfill(planning: StepPlanning, backfill: Fill['backfill']): void {
  const { step, shape, stage, log } = planning;
  const targets = Object.keys(backfill);
  if (!prepareColumns(planning, targets)) return;
  const isResumed = findEntry(log, { table: step.table, kind: 'step', name: step.name })?.state === 'started';
  for (const name of targets) {
    const column = qualified(planning, name);
    if (shape.primaryKey.includes(name)) refuse(planning, `backfill ${column}: a primary key cannot change`);
    else if (step.overwrite !== true && !isResumed && shape.columns.get(name)?.nullable === false) {
      refuse(planning, `backfill ${column}: it has no nulls to fill; pass overwrite: true to replace its values`);
    }
  }
  const columns = targets.map((name) => qualified(planning, name)).join(', ');
  stage.texts.push(textOf(planning, `${step.overwrite === true ? 'overwrite' : 'backfill'} ${columns}`));
  stage.works.push({ kind: 'backfill', table: tableNow(planning), fill: { ...step, backfill } });
  for (const name of targets) {
    const isRequired = definitionOf(planning, name)?.nullable === false;
    if (isRequired && !isLeftToLater(planning, name, completedBy)) requireColumn(planning, name);
  }
}

function planRename(planning: StepPlanning, names: Readonly<Record<string, string>>): void {
  const { step, shape, indexes, later } = planning;
  for (const [from, to] of Object.entries(names)) {
    const text = `rename column ${qualified(planning, from)} to ${to}`;
    if (nameAfter(later, to) !== undefined && definitionOf(planning, to) === undefined) {
      refuse(planning, `${text}: the definition has no such column; define it, or drop it in a later step`);
    }
    // Skip a column that is not there. Either it was renamed before this step was interrupted, or the table has never
    // had it.
    if (!shape.columns.has(from)) continue;
    if (shape.columns.has(to)) refuse(planning, `${text}: both columns exist; drop one in an earlier step`);
    alter(planning, text, { rename: { [from]: to } });
    renameColumn(shape, from, to);
    for (const [name, index] of indexes) {
      const columns = (index['columns'] as readonly string[]).map((column) => (column === from ? to : column));
      if (index['table'] === step.table) indexes.set(name, { ...index, columns });
    }
  }
}

/** What keeps a column from being dropped, with the remedy. */
function userOf({ step, shape, indexes }: StepPlanning, column: string): string | undefined {
  const users = (kind: string, action: string, named: Iterable<readonly [string, readonly unknown[]]>): string[] =>
    [...named].flatMap(([name, columns]) =>
      columns.includes(column) ? `${kind} ${name} uses it; add an earlier ${action} step` : [],
    );
  const ownIndexes = [...indexes].filter(([, index]) => index['table'] === step.table);
  const checked = (where: Where): unknown[] => namesIn(where).map((name) => columnOfName(shape.columns, name));
  if (shape.primaryKey.includes(column)) return 'the primary key uses it; copy the rows to a new table';
  return [
    ...users(
      'index',
      'dropIndexes',
      ownIndexes.map(([name, index]) => [name, index['columns'] as string[]]),
    ),
    ...users(
      'reference',
      'dropReferences',
      [...shape.references].map(([name, { columns }]) => [name, columns]),
    ),
    ...users(
      'check',
      'dropChecks',
      [...shape.checks].map(([name, where]) => [name, checked(where)]),
    ),
  ][0];
}

function planDrops(planning: StepPlanning): void {
  const { step, shape, indexes, create } = planning;
  for (const name of step.drop ?? []) {
    const text = `drop column ${qualified(planning, name)}`;
    const user = userOf(planning, name);
    if (user !== undefined) refuse(planning, `${text}: ${user}`);
    if (shape.columns.delete(name)) alter(planning, text, { drop: [name] });
  }
  for (const name of step.dropReferences ?? []) {
    if (!shape.references.delete(name)) continue;
    alter(planning, `drop reference ${qualified(planning, name)}`, { dropReferences: [name] });
  }
  for (const name of step.dropChecks ?? []) {
    if (shape.checks.delete(name)) alter(planning, `drop check ${qualified(planning, name)}`, { dropChecks: [name] });
  }
  for (const index of step.dropIndexes ?? []) {
    const owner = indexes.get(index)?.['table'];
    if (owner === undefined) continue;
    if (owner !== step.table) refuse(planning, `drop index ${index}: it belongs to table ${String(owner)}`);
    run(planning, `drop index ${index}`, { type: 'DropIndex', tenantId: create.tenantId, index });
    indexes.delete(index);
  }
}

/** Adds the step's stage to the plan. */
export function planStep(table: TablePlanning, step: Step, version?: number): void {
  const { steps } = table;
  const at = steps.indexOf(step);
  const note = renameNote(table.log, steps, step, version) ?? dropNote(step, version);
  const stage: Stage = { texts: [], works: [], note, entry: { table: step.table, kind: 'step', name: step.name } };
  const planning = { ...table, step, earlier: steps.slice(0, at), later: steps.slice(at + 1), stage };
  const { rename, backfill, convert, require, add } = step;
  if (rename !== undefined) planRename(planning, rename);
  else if (backfill !== undefined) planBackfill(planning, backfill);
  else if (convert !== undefined) planConvert(planning, convert);
  else if (step.purge) alter(planning, `purge the dropped columns of ${step.table}`, { purge: true });
  else if (require !== undefined) {
    if (prepareColumns(planning, require)) for (const name of require) requireColumn(planning, name);
  } else if (add !== undefined) {
    const { add: columns = [] } = validated<AlterTable>({ ...alteration(planning, {}), add }, step.table);
    for (const column of columns) if (!table.shape.columns.has(column.name)) addColumn(planning, column);
  } else planDrops(planning);
  if (stage.texts.length === 0) stage.texts.push(textOf(planning, 'nothing is left to change'));
  table.plan.stages.push(stage);
}
