import type { ColumnTypes } from '@kimberlite/tooling';
import type { RecordSource } from '../files/field.ts';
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

function columnDocuments({ columns, numberedKey }: ImportPlan, { schema }: Target): readonly ColumnDocument[] {
  const fromFile = columns.map(({ name, reading, nullable, header }) => ({
    name,
    type: `${reading.type}${nullable ? '?' : ''}`,
    header,
  }));
  return [...(numberedKey === null ? [] : [{ name: numberedKey, type: 'int', header: null }]), ...fromFile].map(
    (column) => ({ ...column, isNew: schema?.columns.some(({ name }) => name === column.name) !== true }),
  );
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

/** What an import will write, once the whole file is checked. */
export interface ImportSummary extends Pick<ImportPlan, 'rows' | 'primaryKey' | 'notes'> {
  readonly tenantId: number;
  readonly table: string;
  readonly isNewTable: boolean;
  readonly columns: readonly ColumnDocument[];
  /** The types of the columns that come from the file. */
  readonly types: ColumnTypes;
}

export function summaryOf(plan: ImportPlan, target: Target): ImportSummary {
  const { tenantId, table, schema } = target;
  const { rows, primaryKey, notes } = plan;
  const columns = columnDocuments(plan, target);
  const types = new Map(plan.columns.map(({ name, reading }) => [name, reading.type]));
  return { tenantId, table, isNewTable: schema === null, rows, columns, types, primaryKey, notes };
}
