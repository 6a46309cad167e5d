import { askWhole, CliFailure, type Reader } from '@kimberlite/tooling';
import type { RecordSource } from '../files/field.ts';
import { referencesOf } from '../references/table-links.ts';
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

/** The other tables that lie on a cycle of references with `table`. */
const cycleOf = (table: string, tables: ReadonlyMap<unknown, Row>): readonly string[] =>
  [...ancestorsOf(table, tables)].filter((other) => other !== table && ancestorsOf(other, tables).has(table));

/**
 * The advice to show if a row's parent is missing, by the parent's table. It covers only tables that are on a cycle of
 * references with the imported table.
 */
export type CycleAdvice = ReadonlyMap<unknown, string>;

function cycleAdvice(table: string, tables: ReadonlyMap<unknown, Row>, filled: ReadonlySet<unknown>): CycleAdvice {
  const missing = cycleOf(table, tables).filter((other) => !filled.has(other));
  const flags = missing.map((other) => `--with ${other}=FILE`).join(' ');
  return new Map(
    missing.map((other) => [
      other,
      `Tables "${table}" and "${other}" depend on each other, so import them together: add ${flags}`,
    ]),
  );
}

/**
 * Fails before the first write if a row refers to another table that is empty, as when files are imported in the wrong
 * order. `filled` are the tables that this import fills.
 */
export async function checkParents(
  reader: Reader,
  { source, target, plan, flags }: { source: RecordSource; target: Target; plan: ImportPlan; flags: RowFlags },
  filled: ReadonlySet<unknown>,
): Promise<CycleAdvice> {
  const { tenantId, table } = target;
  const toOthers = target.links?.links.filter((link) => !filled.has(link.table)) ?? [];
  if (toOthers.length === 0) return new Map();
  const { rows } = await askWhole(reader, { tenantId, table: '$tables' });
  const tables = new Map(rows.map((row) => [row['table'], row]));
  const advice = cycleAdvice(table, tables, filled);
  const toEmpty = toOthers.filter((link) => tables.get(link.table)?.['rows'] === 0);
  const columns = plan.columns.filter(({ name }) => toEmpty.some((link) => link.columns.includes(name)));
  if (columns.length === 0) return advice;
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
      throw new CliFailure(report, `${advice.get(link.table) ?? `Import table "${link.table}" first`}.`);
    }
  }
  return advice;
}
