import { escapeControls } from '@kimberlite/base';
import type { ColumnTypes } from '@kimberlite/tooling';
import type { RecordSource } from '../files/field.ts';
import { rowsTable } from '../rows-table.ts';
import { line, type Terminal } from '../terminal.ts';
import { convertRow, type JsonRow } from './convert-row.ts';
import type { RowFlags } from './flags.ts';
import type { ImportPlan } from './plan-import.ts';
import type { Target } from './target.ts';

const previewRows = 5;

/** A column as `import --json` reports it. `header` is null for a column of row numbers. */
export interface ColumnDocument {
  readonly name: string;
  readonly type: string;
  readonly header: string | null;
  readonly isNew: boolean;
}

export function columnDocuments({ columns, numberedKey }: ImportPlan, { schema }: Target): readonly ColumnDocument[] {
  const fromFile = columns.map(({ name, reading, nullable, header }) => ({
    name,
    type: `${reading.type}${nullable ? '?' : ''}`,
    header,
  }));
  return [...(numberedKey === null ? [] : [{ name: numberedKey, type: 'int', header: null }]), ...fromFile].map(
    (column) => ({ ...column, isNew: schema?.columns.some(({ name }) => name === column.name) !== true }),
  );
}

/** Prints the columns if any is new or has another name than its header, and then the plan's notes. */
export function printPlan(terminal: Terminal, plan: ImportPlan, target: Target, isDryRun: boolean): void {
  const columns = columnDocuments(plan, target);
  if (isDryRun || columns.some(({ isNew, name, header }) => isNew || name !== header)) {
    const rows = columns.map(({ name, type, header, isNew }) => ({
      column: name,
      type,
      'in the file': header ?? '(row number)',
      '': [...(plan.primaryKey.includes(name) ? ['primary key'] : []), ...(isNew ? ['new'] : [])].join(', '),
    }));
    line(terminal.out, rowsTable(terminal, rows));
  }
  for (const note of plan.notes) line(terminal.err, escapeControls(note));
}

/** The first rows as they would be stored. */
export async function preview(
  source: RecordSource,
  { columns, numberedKey }: ImportPlan,
  flags: RowFlags,
  firstKey: number,
): Promise<readonly JsonRow[]> {
  const rows: JsonRow[] = [];
  for await (const records of source.read()) {
    for (const record of records) {
      const key = numberedKey === null ? {} : { [numberedKey]: firstKey + rows.length };
      if (rows.push({ ...key, ...convertRow(record, columns, flags) }) === previewRows) return rows;
    }
  }
  return rows;
}

export const planTypes = ({ columns }: ImportPlan): ColumnTypes =>
  new Map(columns.map(({ name, reading }) => [name, reading.type]));
