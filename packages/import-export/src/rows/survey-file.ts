import { columnsMax, rowBytesMax } from '@kimberlite/kernel';
import { fail, type TableColumn, UsageFailure } from '@kimberlite/tooling';
import { type FileRecord, quoted, type RecordSource, trimmedText } from '../files/field.ts';
import { isMissing } from '../values/read-value.ts';
import { columnNameOf, freeName, isName, refersTo, selects } from './column-names.ts';
import { ColumnSurvey } from './column-survey.ts';
import { DumpSigns } from './dump-signs.ts';
import type { RowFlags } from './flags.ts';
import type { Target } from './target.ts';
import { ValueChanges } from './value-changes.ts';

/** A column of the file, and the table column that it goes to. */
export interface FileColumn {
  readonly header: string;
  /** Its index among a record's fields. */
  readonly place: number;
  readonly name: string;
  /** Null if the table does not have the column yet. */
  readonly existing: TableColumn | null;
  readonly survey: ColumnSurvey;
  readonly changes: ValueChanges;
}

export interface FileSurvey {
  readonly columns: readonly FileColumn[];
  readonly rows: number;
  /** Notes on the file as a whole. */
  readonly notes: readonly string[];
}

/** Matches the headers of a file with table columns, as the headers become known. */
class Columns {
  readonly found: FileColumn[] = [];
  readonly byPlace: (FileColumn | undefined)[] = [];
  private known = 0;
  private readonly source: RecordSource;
  private readonly target: Target;
  private readonly flags: RowFlags;

  constructor(source: RecordSource, target: Target, flags: RowFlags) {
    this.source = source;
    this.target = target;
    this.flags = flags;
  }

  update(): void {
    const { source, target, flags } = this;
    for (; this.known < source.headers.length; this.known++) {
      const place = this.known;
      const header = source.headers[place] ?? '';
      if (flags.ignoreColumns?.some((given) => selects(given, source.headers, place))) continue;
      const name = this.nameOf(header, place);
      const existing = target.schema?.columns.find((column) => column.name === name) ?? null;
      const given = flags.types?.find(([column]) => column === name || selects(column, source.headers, place))?.[1];
      if (existing !== null && given !== undefined && given !== existing.type) {
        throw new UsageFailure(
          `--types cannot change the existing column "${name}" from ${existing.type} to ${given}.`,
        );
      }
      const survey = new ColumnSurvey(
        header || name,
        existing?.type ?? given ?? null,
        { isCsv: source.delimiter !== null, isTypeGiven: given !== undefined },
        flags,
      );
      const column = { header, place, name, existing, survey, changes: new ValueChanges() };
      if (header !== '') checkKnown(column, target, flags);
      this.found.push(column);
      this.byPlace[place] = column;
      checkCount(this.found.filter((each) => each.header !== '').length);
    }
  }

  private nameOf(header: string, place: number): string {
    const { headers } = this.source;
    const renamed = this.flags.rename?.find(([given]) => selects(given, headers, place))?.[1];
    const wanted = renamed ?? columnNameOf(header, place);
    // A name is also taken if another header spells it exactly. With the headers `a b` and `a_b`, the second gets the
    // name `a_b`.
    const isTaken = (name: string): boolean =>
      this.found.some((column) => column.name === name) ||
      (name !== header && renamed === undefined && headers.includes(name));
    const names = this.target.schema?.columns.map(({ name }) => name) ?? [];
    if (names.includes(wanted)) return freeName(wanted, isTaken);
    const similar = names.filter((name) => !isTaken(name) && refersTo(name, renamed ?? header, place));
    return (similar.length === 1 ? similar[0] : undefined) ?? freeName(wanted, isTaken);
  }
}

export function checkCount(count: number): void {
  if (count <= columnsMax) return;
  const fix = 'Leave some out with --ignore-columns.';
  throw fail('TooManyColumns', `The table would have more than ${columnsMax} columns.`, fix);
}

function checkKnown({ header, name, existing }: FileColumn, { table, schema }: Target, { create }: RowFlags): void {
  if (existing !== null || schema === null || create === true) return;
  const given = isName(header) || header === '' ? name : quoted(header);
  throw fail(
    'ColumnNotFound',
    `Table "${table}" has no column for ${quoted(header || name)}. It has: ${schema.columns.map((each) => each.name).join(', ')}.`,
    `Pass --rename ${given}=COLUMN to match it, --ignore-columns ${given} to leave it out, or --create to add it.`,
  );
}

/**
 * Throws if a row is certain to exceed the size limit. Only long text values are counted, so a row just over the limit
 * passes here and is rejected by the cluster.
 */
function checkSize({ line, fields }: FileRecord, columns: readonly FileColumn[]): void {
  let bytes = 0;
  for (const { place, existing } of columns) {
    const text = trimmedText(fields[place]) ?? '';
    if (text.length > 1_024 && (existing?.type ?? 'text') === 'text') bytes += Buffer.byteLength(text);
  }
  if (bytes <= rowBytesMax) return;
  const problem = `The row on line ${line} has ${bytes} bytes of text, but a row holds at most ${rowBytesMax}.`;
  throw fail('RowTooLarge', problem, 'Shorten it, or leave a column out with --ignore-columns.');
}

/** Throws if a flag names a column that the file does not have, so that a misspelt name is not silently ignored. */
function checkFlags({ headers }: RecordSource, columns: readonly FileColumn[], flags: RowFlags): void {
  const given = {
    '--ignore-columns': flags.ignoreColumns,
    '--rename': flags.rename?.map(([header]) => header),
    '--types': flags.types?.map(([name]) => name).filter((name) => !columns.some((column) => column.name === name)),
  };
  for (const [flag, names] of Object.entries(given)) {
    const unknown = names?.find((name) => !headers.some((header, place) => refersTo(name, header, place)));
    if (unknown !== undefined) throw noSuchHeader(flag, unknown, headers);
  }
}

export const noSuchHeader = (flag: string, name: string, headers: readonly string[]): UsageFailure =>
  new UsageFailure(`${flag}: the file has no column ${quoted(name)}. It has: ${headers.map(quoted).join(', ')}.`);

function observe({ place, survey, existing, changes }: FileColumn, record: FileRecord, flags: RowFlags): void {
  const field = record.fields[place];
  survey.observe(field, record.line);
  // Count the empty values of a required column. A column that a JSON row omits does not count, because that asks for
  // the default.
  if (existing?.nullable === false && field !== undefined && isMissing(field, flags)) changes.observeEmpty(record);
}

/** Reads the whole file once, without writing, and collects what its values show about each column. */
export async function surveyFile(source: RecordSource, target: Target, flags: RowFlags): Promise<FileSurvey> {
  const columns = new Columns(source, target, flags);
  columns.update();
  if (source.delimiter !== null) checkFlags(source, columns.found, flags);
  const dumpSigns = source.delimiter !== null && flags.escapes === undefined ? new DumpSigns() : null;
  let rows = 0;
  for await (const records of source.read()) {
    columns.update();
    rows += records.length;
    for (const record of records) {
      for (const column of columns.found) observe(column, record, flags);
      for (const change of record.changes ?? []) columns.byPlace[change.place]?.changes.observeText(change, record);
      checkSize(record, columns.found);
      dumpSigns?.observe(record);
    }
  }
  checkFlags(source, columns.found, flags);
  // Drop the columns that have neither a name nor a value. Spreadsheets often leave such columns after the data.
  const used = columns.found.filter(({ header, survey }) => header !== '' || survey.count > 0);
  for (const column of used) checkKnown(column, target, flags);
  const dumpNotes = dumpSigns?.notes(source.delimiter ?? '', target.schema === null) ?? [];
  return { columns: used, rows, notes: [...source.notes(), ...dumpNotes] };
}
