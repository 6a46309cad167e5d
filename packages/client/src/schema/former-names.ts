import type { ColumnType } from '@kimberlite/language';
import { conversions, isRecord } from '@kimberlite/language/values';
import { typeOf } from './columns.ts';
import type { TableDefinition } from './define-table.ts';
import type { Entry } from './migration-log.ts';
import type { Step } from './migration-steps.ts';

// Code that is older than a rename step still uses the column's former name. The name alone cannot say which column is
// meant, because a later step may give it to another one. So the step's entry in the migration log records the rename,
// and a module's names are those from before the steps that it lacks.

/**
 * A rename step in the migration log. It has either begun, or was skipped because its table was created with the new
 * names.
 */
export interface RecordedRename {
  readonly step: string;
  /** Maps former names to new ones. */
  readonly names: Readonly<Record<string, string>>;
  /** Until the step is done, only some of its columns may have their new names. */
  readonly isDone: boolean;
  /** The `version` of the migration that ran it. */
  readonly version?: number | undefined;
}

/**
 * What a functions module exports as `tables` and `migration`. It shows which recorded steps are newer than the module.
 */
export interface ExportedSchema {
  readonly tables: readonly TableDefinition[];
  /** The names of its steps. */
  readonly steps: readonly string[];
  readonly version?: number | undefined;
}

/**
 * What a rename step stores as JSON in the `progress` of its log entry. `order` sorts a table's renames; the entries'
 * `$version` cannot, because an import changes it.
 */
interface Note extends Omit<RecordedRename, 'step' | 'isDone'> {
  readonly order: number;
}

type Log = readonly Omit<Entry, '$version'>[];
type StoredColumns = ReadonlyMap<string, { readonly type: string }>;

/**
 * Marks a step that a functions module exports. Only these steps' renames are recorded. A step that a client ran by
 * itself is missing from every module, so even the newest module would seem to be older than it.
 */
export const ofModule = Symbol.for('kimberlite.step');

/**
 * Parses the note that records renamed columns. Returns undefined for any other text, such as the progress of a
 * backfill.
 */
export function parseRenameNote(text: string | null): Note | undefined {
  try {
    const { names, order, version } = JSON.parse(String(text));
    const areNames = isRecord(names) && Object.values(names).every((name) => typeof name === 'string');
    if (!areNames || typeof order !== 'number') return undefined;
    return { names: names as Note['names'], order, ...(typeof version === 'number' && { version }) };
  } catch {
    return undefined;
  }
}

/** The renames of a table, oldest first. */
export const recordedRenames = (log: Log, table: string): (RecordedRename & Note)[] =>
  log
    .flatMap((entry) => {
      const note = entry.table === table && entry.kind === 'step' ? parseRenameNote(entry.progress) : undefined;
      return note === undefined ? [] : { ...note, step: entry.name, isDone: entry.state === 'done' };
    })
    .sort((a, b) => a.order - b.order);

/** What to record for one of a table's `steps`, if anything. */
export function renameNote(log: Log, steps: readonly Step[], step: Step, version: number | undefined): string | null {
  if (step.rename === undefined || !(ofModule in step)) return null;
  const last = recordedRenames(log, step.table).findLast(({ isDone }) => isDone);
  const order = (last?.order ?? 0) + 1 + steps.indexOf(step);
  return JSON.stringify({ names: step.rename, order, version } satisfies Note);
}

/** A table's column names at one point in its history, mapped to the names that are stored now. */
interface Naming {
  readonly toStored: ReadonlyMap<string, string>;
  /** The names that no column had then, because a later rename introduced them. */
  readonly unused: ReadonlySet<string>;
}

/**
 * The names before a rename, given those after it. Each pair is exchanged, so that no two names ever lead to one
 * column.
 */
function undo(after: Naming, { names, isDone }: RecordedRename, stored: StoredColumns): Naming {
  const [before, unused] = [new Map(after.toStored), new Set(after.unused)];
  for (const [from, to] of Object.entries(names)) {
    const [renamed, successor] = [before.get(to) ?? to, before.get(from) ?? from];
    if (!stored.has(renamed) || (!isDone && stored.has(successor))) continue;
    before.set(from, renamed).set(to, successor);
    unused.add(to).delete(from);
  }
  return { toStored: new Map([...before].filter(([name, storedName]) => name !== storedName)), unused };
}

/** How many defined columns are missing under these names, or have a type that no migration could have given them. */
const misfits = ({ columns }: TableDefinition, { toStored, unused }: Naming, stored: StoredColumns): number =>
  Object.entries(columns).filter(([name, column]) => {
    const [defined, type] = [typeOf(column) as ColumnType, stored.get(toStored.get(name) ?? name)?.type];
    return unused.has(name) || (type !== defined && !conversions[defined]?.includes(type as ColumnType));
  }).length;

/**
 * Whether a module is older than a rename. It is if it lacks the step, unless a higher `version` shows that it has
 * removed the step. An equal version shows nothing, because the step's author may not have raised it: the module is
 * then older if it lacks a renamed column.
 */
function predates(
  { steps, version }: ExportedSchema,
  rename: RecordedRename,
  lacks: (name: string) => boolean,
): boolean {
  if (steps.includes(rename.step)) return false;
  if (version === undefined || version < (rename.version ?? 0)) return true;
  return version === rename.version && Object.values(rename.names).some(lacks);
}

/**
 * Maps the names that a definition uses to the stored ones, where they differ.
 *
 * Undoing the latest renames one by one gives each naming that the table has had. The one that fits the definition best
 * is chosen. If several fit, as after a swap, the module's steps and version decide, and without them the newest is
 * taken.
 */
export function storedNames(
  renames: readonly RecordedRename[],
  stored: StoredColumns,
  definition: TableDefinition,
  module?: ExportedSchema,
): ReadonlyMap<string, string> {
  let names: Naming = { toStored: new Map(), unused: new Set() };
  const namings = [names];
  for (const rename of [...renames].reverse())
    if (!module?.steps.includes(rename.step)) namings.push((names = undo(names, rename, stored)));
  const bestFor = (defined: TableDefinition, expected: number): number => {
    const costs = namings.map((each, i) => misfits(defined, each, stored) * namings.length + Math.abs(i - expected));
    return costs.indexOf(Math.min(...costs));
  };
  const exported = module?.tables.find(({ name }) => name === definition.name);
  const lacks = (name: string): boolean => stored.has(name) && !Object.hasOwn(exported?.columns ?? {}, name);
  const known = module ? renames.findLastIndex((rename) => !predates(module, rename, lacks)) + 1 : renames.length;
  return (namings[bestFor(definition, exported ? bestFor(exported, renames.length - known) : 0)] ?? names).toStored;
}
