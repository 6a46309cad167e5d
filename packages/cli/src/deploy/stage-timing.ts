import { type ColumnShape, columnOfName, namesIn, type Step } from '@kimberlite/client/embedded';
import type { AlterTable, ColumnChange, Command, Reference } from '@kimberlite/kernel';
import type { PlannedTables } from './planned-tables.ts';

// When each kind of change should run in a deploy, and which earlier changes it depends on.

/**
 * The more a change can disturb the release in force, the later it runs. All tenants finish a phase before the next
 * begins.
 */
export const phases = {
  /** New tables, columns and indexes, and the values of new columns. */
  add: 0,
  unique: 1,
  /** Other stricter rules. */
  restrict: 2,
  /** Changes that may fail on existing rows, and may also break the release in force. */
  convert: 3,
  /** Changes that the new release needs and that cannot fail on existing rows: renames and looser rules. */
  handOver: 4,
  afterSwitch: 5,
} as const;

export interface Timing {
  readonly phase: number;
  /**
   * The earliest phase to which this change may move for the sake of one that depends on it. By default it does not
   * move, and the dependent change waits.
   */
  readonly earliest?: number;
  /** A change depends on each earlier one that `changes` something that it `needs`. */
  readonly changes: readonly string[];
  readonly needs: readonly string[];
}

/**
 * Dependency keys for names within a table. Columns, references and inverse references share one namespace, so they
 * share these keys too.
 */
const named = (table: string, names: readonly string[]): string[] => names.map((name) => `${table}\0name ${name}`);
const indexNamed = (index: string): string => `\0index ${index}`;

/**
 * The properties of a table, other than names, through which one change can depend on another. `rows` is the data that
 * a backfill reads. `steps` are the backfills that have yet to read it. `rules` are constraints that may reject a
 * backfill's writes. `indexes` may prevent a change of their columns. `space` is the capacity within the table's
 * limits, which a drop frees.
 */
type Aspect = 'existence' | 'rows' | 'steps' | 'rules' | 'indexes' | 'space';
export const aspects = (table: string, ...list: Aspect[]): string[] => list.map((aspect) => `${table}\0${aspect}`);

const inverseOf = (reference: Reference | undefined): string[] =>
  reference?.inverse === undefined ? [] : named(reference.table, [reference.inverse]);

const parentsOf = (references: Readonly<Record<string, Reference>> = {}): string[] =>
  Object.values(references).flatMap((reference) => [...aspects(reference.table, 'existence'), ...inverseOf(reference)]);

function changeTiming(table: string, column: ColumnShape, change: ColumnChange): Timing {
  const own = named(table, [column.name]);
  const changes = [...own, ...aspects(table, 'rows')];
  if (change.type !== undefined)
    return { phase: phases.convert, changes, needs: [...own, ...aspects(table, 'steps', 'rules', 'indexes')] };
  const { nullable, values } = change;
  const needs = [...own, ...aspects(table, 'steps')];
  // Remove a required column's default as late as possible. The release in force may rely on the default, while the new
  // release always gives a value.
  if (change.default === null && !(nullable ?? column.nullable)) {
    if (nullable === undefined && values === undefined) return { phase: phases.afterSwitch, changes: [], needs };
    return { phase: phases.convert, changes, needs };
  }
  if (nullable === false || (values != null && !column.values?.every((value) => values.includes(value))))
    return { phase: phases.restrict, changes, needs };
  return { phase: phases.handOver, earliest: phases.add, changes, needs: own };
}

function alterationTiming(command: AlterTable, { shapes }: PlannedTables): Timing {
  const { table, add, change = {}, addReferences = {}, addChecks = {} } = command;
  const columns = shapes.get(table)?.columns ?? new Map<string, ColumnShape>();
  // Only the first change needs examining, because a migration's plan changes one column per command.
  const [changed] = Object.entries(change);
  if (changed !== undefined) return changeTiming(table, columns.get(changed[0]) as ColumnShape, changed[1]);
  if (add !== undefined) {
    const own = add.flatMap(({ name }) => named(table, [name]));
    return { phase: phases.add, changes: [...own, ...aspects(table, 'rows')], needs: own };
  }
  const used = [
    ...Object.keys({ ...addReferences, ...addChecks }),
    ...Object.values(addReferences).flatMap((reference) => reference.columns),
    ...Object.values(addChecks).flatMap((where) => namesIn(where).flatMap((name) => columnOfName(columns, name) ?? [])),
  ];
  const changes = (command.dropReferences ?? []).flatMap((name) => inverseOf(shapes.get(table)?.references.get(name)));
  const needs = [...named(table, used), ...aspects(table, 'existence'), ...parentsOf(addReferences)];
  return { phase: command.dropReferences === undefined ? phases.restrict : phases.convert, changes, needs };
}

/** When in a deploy a command may run, if it follows from a definition or writes the migration log. */
export function commandTiming(command: Command | undefined, tables: PlannedTables): Timing {
  if (command?.type === 'AlterTable') return alterationTiming(command, tables);
  if (command?.type === 'CreateTable')
    return { phase: phases.add, changes: aspects(command.table, 'existence'), needs: parentsOf(command.references) };
  if (command?.type === 'CreateIndex') {
    const { table, index, columns, unique } = command;
    const needs = [indexNamed(index), ...named(table, columns), ...aspects(table, 'existence')];
    return { phase: unique ? phases.unique : phases.add, changes: [], needs };
  }
  const needs = command?.type === 'Upsert' ? aspects(String(command.row['table']), 'existence') : [];
  return { phase: phases.add, changes: [], needs };
}

/** When in a deploy a backfill may write its values. */
export function fillTiming({ table, backfill = {}, where }: Step, { shapes }: PlannedTables): Timing {
  const own = named(table, Object.keys(backfill));
  // A backfill with a `where` depends on every table, because its condition can follow references into any of them.
  const read = where === undefined ? [table] : [...shapes.keys()];
  const needs = [...own, ...read.flatMap((each) => aspects(each, 'rows', 'rules'))];
  return { phase: phases.add, changes: [...own, ...aspects(table, 'rows')], needs };
}

/**
 * When in a deploy a migration step may run. Its dependencies come from the names that it mentions, even if it has
 * nothing to do. For example, a `drop` of a missing column must still run before a later change adds a column of that
 * name.
 */
export function stepTiming(step: Step, tables: PlannedTables): Timing {
  const { table, rename, convert, add, drop, dropIndexes, dropReferences = [], dropChecks = [] } = step;
  const timing = (phase: number, earliest: number, own: string[], changes: Aspect[], needs: Aspect[]): Timing => ({
    phase,
    earliest,
    changes: [...own, ...aspects(table, ...changes)],
    needs: [...own, ...aspects(table, 'steps', ...needs)],
  });
  const { convert: late, handOver, afterSwitch } = phases;
  if (rename) return timing(handOver, phases.add, named(table, Object.entries(rename).flat()), ['rows'], []);
  if (add) return timing(phases.add, phases.add, named(table, Object.keys(add)), ['rows'], []);
  if (convert) return timing(late, late, named(table, Object.keys(convert)), ['rows'], ['rules', 'indexes']);
  if (drop) return timing(afterSwitch, late, named(table, drop), ['space'], ['rules', 'indexes']);
  if (step.purge) return timing(afterSwitch, afterSwitch, [], [], ['space']);
  if (dropIndexes) {
    const own = dropIndexes.map(indexNamed);
    return dropIndexes.some((name) => tables.indexes.get(name)?.unique)
      ? timing(handOver, late, own, ['rules', 'space'], [])
      : timing(afterSwitch, late, own, ['indexes', 'space'], []);
  }
  if (step.backfill === undefined && step.require === undefined) {
    const inverses = dropReferences.flatMap((name) => inverseOf(tables.shapes.get(table)?.references.get(name)));
    const own = [...named(table, [...dropReferences, ...dropChecks]), ...inverses];
    return timing(handOver, late, own, ['rules', 'space'], []);
  }
  const { changes, needs } = fillTiming(step, tables);
  const read = step.where === undefined ? [table] : [...tables.shapes.keys()];
  return {
    phase: late,
    changes: [...(step.overwrite === true ? changes : []), ...read.flatMap((each) => aspects(each, 'steps'))],
    needs: [...needs, ...named(table, step.require ?? [])],
  };
}
