import { askWhole, CliFailure, type Reader } from '@kimberlite/tooling';
import type { RecordSource } from '../files/field.ts';
import { type Link, referencesOf } from '../references/table-links.ts';
import { convertRow } from './convert-row.ts';
import type { RowFlags } from './flags.ts';
import type { ImportPlan } from './plan-import.ts';
import type { Target } from './target.ts';

type Row = Readonly<Record<string, unknown>>;

/** The tables that `name` refers to, directly or through others. */
function ancestorsOf(name: string, tables: ReadonlyMap<unknown, Row>): ReadonlySet<string> {
  const found = new Set([name]);
  for (const each of found) {
    for (const { table } of Object.values(referencesOf(tables.get(each) ?? {}))) found.add(table);
  }
  return found;
}

function advice(table: string, { table: parent, nullable }: Link, tables: ReadonlyMap<unknown, Row>): string {
  if (!ancestorsOf(parent, tables).has(table)) return `Import table "${parent}" first.`;
  const cycle = `Tables "${table}" and "${parent}" depend on each other.`;
  if (nullable === undefined) return `${cycle} Import table "${parent}" first.`;
  return `${cycle} Import this file with --ignore-columns ${nullable}, then table "${parent}", then this file with --on-duplicate replace.`;
}

/** Fails before the first write if a row refers to another table that is empty, as when files are imported in the wrong order. */
export async function checkParents(
  reader: Reader,
  { source, target, plan, flags }: { source: RecordSource; target: Target; plan: ImportPlan; flags: RowFlags },
): Promise<void> {
  const { tenantId, table } = target;
  const toOthers = target.links?.links.filter((link) => link.table !== table) ?? [];
  if (toOthers.length === 0) return;
  const { rows } = await askWhole(reader, { tenantId, table: '$tables' });
  const tables = new Map(rows.map((row) => [row['table'], row]));
  const toEmpty = toOthers.filter((link) => tables.get(link.table)?.['rows'] === 0);
  const columns = plan.columns.filter(({ name }) => toEmpty.some((link) => link.columns.includes(name)));
  if (columns.length === 0) return;
  for await (const records of source.read()) {
    for (const record of records) {
      const row = convertRow(record, columns, flags);
      const link = toEmpty.find((each) => each.columns.every((name) => (row[name] ?? null) !== null));
      if (link === undefined) continue;
      const { line } = record;
      const message = `Line ${line}: reference "${link.name}" leads to table "${link.table}", which is empty.`;
      const report = {
        code: 'ReferenceViolation',
        message,
        line,
        reference: link.name,
        child: table,
        parent: link.table,
      };
      throw new CliFailure(report, advice(table, link, tables));
    }
  }
}
