import { keyColumnsMax } from '@kimberlite/kernel';
import { CliFailure, fail, type TableSchema, UsageFailure } from '@kimberlite/tooling';
import { quoted, type RecordSource } from '../files/field.ts';
import { freeName, selects } from './column-names.ts';
import type { Inference } from './column-survey.ts';
import { type ColumnPlan, convertRow } from './convert-row.ts';
import { type Duplicate, findDuplicate } from './find-duplicate.ts';
import type { RowFlags } from './flags.ts';
import { checkCount, type FileColumn, noSuchHeader, surveyFile } from './survey-file.ts';
import type { Target } from './target.ts';

/** What an import will write, decided from the whole file before the first write. */
export interface ImportPlan {
  readonly columns: readonly ColumnPlan[];
  readonly primaryKey: readonly string[];
  /** The key column that holds row numbers, if the file has no key. */
  readonly numberedKey: string | null;
  /** The key columns with generated uuids that some rows leave empty. */
  readonly uuidKeys: readonly string[];
  readonly rows: number;
  /** Decisions that the user should see. */
  readonly notes: readonly string[];
}

type Resolved = FileColumn & Pick<ColumnPlan, 'reading'>;

/** A file that has been read once to determine its columns and to count its rows. */
interface File {
  readonly source: RecordSource;
  readonly columns: readonly Resolved[];
  readonly rows: number;
  readonly flags: RowFlags;
}

interface Key extends Pick<ImportPlan, 'primaryKey' | 'numberedKey'> {
  readonly note?: string;
  /** True if the key is known to be unique already. */
  readonly isChecked?: boolean;
}

function planColumn({ header, place, name, reading, existing }: Resolved, isKey: boolean): ColumnPlan {
  // New columns are nullable even if this file fills them, because the next file may not.
  const { nullable, hasDefault } = existing ?? { nullable: !isKey, hasDefault: false };
  const values = existing?.values && new Set(existing.values);
  return { header, place, name, reading, nullable, hasDefault, isKey, ...(values && { values }) };
}

/**
 * Finds two rows of the file with the same key, or returns null. A row that leaves a column of `uuidKeys` empty gets a
 * generated uuid, so it is never a duplicate.
 */
async function duplicateIn(
  { source, rows, flags }: File,
  key: readonly Resolved[],
  uuidKeys: readonly string[] = [],
): Promise<Duplicate | null> {
  if (key.some(({ survey, reading }) => survey.isAscending && survey.count === rows && reading.type !== 'timestamp')) {
    return null;
  }
  const columns = key.map((column) => planColumn(column, true));
  let fresh = 0;
  return findDuplicate(source, rows, (record) => {
    const row = convertRow(record, columns, flags);
    return uuidKeys.some((name) => row[name] === undefined) ? `new ${fresh++}` : JSON.stringify(row);
  });
}

function givenKey({ source, columns }: File, names: readonly string[]): readonly string[] {
  const key = names.map((given) => {
    const column =
      columns.find(({ name }) => name === given) ?? columns.find(({ place }) => selects(given, source.headers, place));
    if (column === undefined) throw noSuchHeader('--primary-key', given, source.headers);
    if (column.reading.type === 'json') throw new UsageFailure(`--primary-key cannot use the json column "${given}".`);
    return column.name;
  });
  if (key.length <= keyColumnsMax && new Set(key).size === key.length) return key;
  throw new UsageFailure(`--primary-key takes up to ${keyColumnsMax} different columns, not "${names.join(',')}".`);
}

/** Why the `id` column cannot be the key, or null if it can. */
async function objectionTo(id: Resolved, file: File): Promise<string | null> {
  if (id.reading.type === 'json') return 'holds JSON';
  if (id.survey.filled() < file.rows) return 'is missing in some rows';
  const duplicate = await duplicateIn(file, [id]);
  return duplicate && `is the same on lines ${duplicate.firstLine} and ${duplicate.line}`;
}

async function newKey(file: File): Promise<Key> {
  const { columns, flags } = file;
  if (flags.primaryKey !== undefined) return { primaryKey: givenKey(file, flags.primaryKey), numberedKey: null };
  const id = columns.find(({ name }) => name === 'id') ?? columns.find(({ name }) => /^_?id$/i.test(name));
  const objection = id === undefined ? null : await objectionTo(id, file);
  if (id !== undefined && objection === null) return { primaryKey: [id.name], numberedKey: null, isChecked: true };
  const name = freeName(id === undefined ? 'id' : 'row_id', (free) => columns.some((column) => column.name === free));
  const reason = id === undefined ? 'The file has no id column' : `Column "${id.name}" ${objection}`;
  const note = `${reason}, so the new column "${name}" numbers the rows. --primary-key selects another key.`;
  return { primaryKey: [name], numberedKey: name, note };
}

function existingKey(file: File, table: string, { columns, primaryKey }: TableSchema): Key {
  const given = file.flags.primaryKey;
  if (given !== undefined && given.join() !== primaryKey.join() && givenKey(file, given).join() !== primaryKey.join()) {
    const problem = `Table "${table}" has the primary key ${primaryKey.join(',')}, not ${given.join(',')}.`;
    throw fail('DefinitionConflict', problem, 'Omit --primary-key, or import into another table.');
  }
  const absent = columns.filter(({ name }) => !file.columns.some((column) => column.name === name));
  const numbered = absent.find(({ name, type }) => type === 'int' && primaryKey.join() === name);
  const needed = absent.find((column) => column !== numbered && !column.nullable && !column.hasDefault);
  if (needed !== undefined && file.rows > 0) {
    const fix = `Add it to the file, or match a header with --rename HEADER=${needed.name}.`;
    throw fail('ColumnMissing', `The file has no column "${needed.name}", which table "${table}" requires.`, fix);
  }
  const key = { primaryKey, numberedKey: numbered?.name ?? null };
  const others = absent.filter((column) => column !== numbered).map(({ name }) => name);
  const also = file.flags.onDuplicate === 'replace' ? ', also where a replaced row has a value' : '';
  return others.length === 0
    ? key
    : { ...key, note: `Not in the file, and left null or default${also}: ${others.join(', ')}.` };
}

/**
 * Throws at the first row that lacks a required value, or has a value that its column does not allow. It reads the file
 * again, because the first pass only counted the values.
 */
async function checkValues(file: File, plans: readonly ColumnPlan[]): Promise<void> {
  const suspects = plans.filter(
    (plan, i) =>
      plan.values !== undefined ||
      (!plan.nullable && !plan.hasDefault && (file.columns[i]?.survey.filled() ?? 0) < file.rows),
  );
  if (suspects.length === 0) return;
  for await (const records of file.source.read())
    for (const record of records) convertRow(record, suspects, file.flags);
}

async function checkUnique(
  file: File,
  { primaryKey, numberedKey, isChecked }: Key,
  uuidKeys: readonly string[],
): Promise<void> {
  if (numberedKey !== null || isChecked === true || (file.flags.onDuplicate ?? 'stop') !== 'stop') return;
  const duplicate = await duplicateIn(
    file,
    file.columns.filter(({ name }) => primaryKey.includes(name)),
    uuidKeys,
  );
  if (duplicate === null) return;
  const { key, firstLine, line } = duplicate;
  throw new CliFailure(
    { code: 'DuplicateKey', message: `Line ${line} has the same key as line ${firstLine}: ${key}.`, line },
    'Correct it, or pass --on-duplicate skip to keep the first row or --on-duplicate replace to keep the last.',
  );
}

function uuidKeysOf({ columns, rows }: File, schema: TableSchema | null): readonly string[] {
  const filled = (key: string): number => columns.find(({ name }) => name === key)?.survey.filled() ?? 0;
  return (schema?.columns ?? [])
    .filter(({ name, generated }) => generated === 'uuid' && schema?.primaryKey.includes(name) && filled(name) < rows)
    .map(({ name }) => name);
}

/**
 * Checks the whole file against the table, and decides types and key. Writes nothing.
 * @param askCluster Called only if the file suggests a type that depends on the cluster.
 */
export async function planImport(
  source: RecordSource,
  target: Target,
  flags: RowFlags,
  askCluster: () => Promise<Inference>,
): Promise<ImportPlan> {
  const { columns: surveyed, rows, notes: fileNotes } = await surveyFile(source, target, flags);
  const { table, schema } = target;
  if (schema === null && (surveyed.length === 0 || (rows === 0 && flags.types === undefined))) {
    throw fail(
      'EmptyFile',
      'The file has no rows to infer column types from.',
      'Add rows, or give the types with --types.',
    );
  }
  const evidence = surveyed.flatMap(({ survey }) => survey.evidence() ?? []);
  const hasDottedDates = surveyed.some(({ survey }) => survey.hasDottedDates());
  const inference = surveyed.some(({ survey }) => survey.suggestsNewType())
    ? await askCluster()
    : { hasNewTypes: false, hasExactAmounts: false };
  const resolved = surveyed.map((column) => ({
    reading: column.survey.resolve({ evidence, delimiter: source.delimiter, hasDottedDates }, inference),
    ...column,
  }));
  const file = { source, columns: resolved, rows, flags };
  const key = schema === null ? await newKey(file) : existingKey(file, table, schema);
  const { primaryKey, numberedKey, note } = key;
  const added = resolved.filter(({ existing }) => existing === null).length;
  checkCount(added + (schema?.columns.length ?? (numberedKey === null ? 0 : 1)));
  const columns = resolved.map((column) => planColumn(column, primaryKey.includes(column.name)));
  await checkValues(file, columns);
  const uuidKeys = uuidKeysOf(file, schema);
  await checkUnique(file, key, uuidKeys);
  const nullWords = new Set(resolved.flatMap(({ survey }) => survey.wordsReadAsNull()));
  const notes = [
    ...fileNotes,
    ...resolved.flatMap(({ name, survey, changes }, i) =>
      [...survey.notes(nullWords), ...changes.notes(columns[i] as ColumnPlan)].map(
        (text) => `Column ${quoted(name)} ${text}.`,
      ),
    ),
  ];
  return { columns, primaryKey, numberedKey, uuidKeys, rows, notes: note === undefined ? notes : [...notes, note] };
}
