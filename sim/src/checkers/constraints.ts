import { assert } from '@kimberlite/base';
import {
  type KernelState,
  namedKey,
  query,
  type Reference,
  type Row,
  showRow,
  toJson,
  validateQuery,
} from '@kimberlite/kernel';
import { orderChecks, orderTables } from '../workloads/orders.ts';
import type { Checker, Fail, World } from './checker.ts';
import type { Ledger } from './ledger.ts';
import type { Readable } from './reference.ts';

/** A table's row in `$tables`. */
interface Listed {
  readonly table: string;
  readonly columns: readonly { readonly name: string; readonly type: string; readonly values?: readonly string[] }[];
  readonly references: Readonly<Record<string, Reference>>;
  readonly checks: object;
}

function rowsOf(state: KernelState, tenantId: number, table: string, where: object = {}): readonly Row[] {
  const validated = validateQuery({ tenantId, table, where, limit: 10_000 });
  const found = validated.ok ? query(state, validated.value) : validated;
  assert(found.ok, 'the query of the checker succeeds');
  return found.value.rows;
}

/** The check, required column or list of allowed values that the row violates. */
function brokenRule({ columns, checks }: Listed, row: Row): string | undefined {
  const { amount } = row;
  const check = Object.keys(checks).find(
    (name) => amount !== null && orderChecks[name]?.holds(Number(amount)) !== true,
  );
  const column = columns.find(({ name, type, values }) =>
    row[name] === null ? !type.endsWith('?') : values?.includes(row[name] as string) === false,
  );
  return check === undefined ? column && `the rules of column ${column.name}` : `check ${check}`;
}

/**
 * The rows according to the changes that the kernel has reported. Altering a table's schema reports no row changes, so
 * it must leave every value as it was.
 */
class ReportedRows {
  position = 0;
  private readonly tables = new Map<string, Map<unknown, Row>>(orderTables.map((table) => [table, new Map()]));

  constructor(ledger: Pick<Ledger, 'onEntry'>, tenantId: number) {
    ledger.onEntry(({ effects, positionAfter }) => {
      this.position = positionAfter;
      for (const effect of effects) {
        if (effect.type !== 'WriteToLog' || effect.tenantId !== tenantId) continue;
        const rows = this.tables.get(effect.table);
        const changed = rows && (effect.after ?? effect.before);
        if (!changed) continue;
        const row = showRow(effect.columns, changed);
        if (effect.after === null) rows.delete(row['id']);
        else rows.set(row['id'], row);
      }
    });
  }

  /** Describes the first difference. */
  difference(table: string, rows: readonly Row[]): string | undefined {
    const reported = this.tables.get(table) ?? new Map<unknown, Row>();
    if (rows.length !== reported.size) return `${rows.length} rows, but its changes leave ${reported.size}`;
    for (const row of rows) {
      const expected = reported.get(row['id']);
      for (const name in row) {
        if (row[name] !== expected?.[name])
          return `${JSON.stringify(row)}, but its changes leave ${JSON.stringify(expected)}`;
      }
    }
    return undefined;
  }
}

/**
 * After every request and in every restored state, each row satisfies the constraints that `$tables` lists, and each
 * reference leads to a row. The rows are tested here, without the kernel's code for either. An alteration loses no
 * write and changes no value.
 */
export function constraints(
  { flips }: Pick<World, 'flips'>,
  ledger: Pick<Ledger, 'onEntry'>,
  tenantId: number,
  fail: Fail,
  readable: Readable,
): Checker {
  const reported = new ReportedRows(ledger, tenantId);
  const check = (replica: number, state: KernelState): void => {
    const listed = rowsOf(state, tenantId, '$tables', { table: { in: orderTables } }) as unknown as readonly Listed[];
    const rows = new Map(listed.map(({ table }) => [table, rowsOf(state, tenantId, table)]));
    for (const schema of listed) {
      const where = (row: Row): string =>
        `at position ${state.position} replica ${replica} has ${JSON.stringify(toJson(row))} in ${schema.table}`;
      const difference =
        state.position === reported.position
          ? reported.difference(schema.table, rows.get(schema.table) ?? [])
          : undefined;
      if (difference !== undefined)
        return fail(
          'alterations',
          `at position ${state.position}, ${schema.table} of replica ${replica} has ${difference}`,
        );
      const { parent } = schema.references;
      const ids = new Set(rows.get(parent?.table ?? '')?.map(({ id }) => id));
      for (const row of rows.get(schema.table) ?? []) {
        const rule = brokenRule(schema, row);
        if (rule !== undefined) return fail('checks', `${where(row)}, which violates ${rule}`);
        if (parent === undefined || row['parentId'] === null || ids.has(row['parentId'])) continue;
        return fail('references', `${where(row)}, but ${parent.table} has no such parent`);
      }
    }
  };
  const tablesOf = (state: KernelState) => orderTables.map((table) => state.tables.get(namedKey(tenantId, table)));
  let checkedPosition = 0;
  let checkedTables = '';
  return {
    name: 'references',
    executed: ({ replica, applied: { state } }) => {
      if (flips.has(replica) || state.position <= checkedPosition) return;
      checkedPosition = state.position;
      const tables = tablesOf(state);
      const summary = tables.map(
        (table) =>
          table && [
            table.digest.hex(),
            table.alteration === null,
            table.columns,
            table.references,
            table.checks.map(({ name }) => name),
          ],
      );
      const text = JSON.stringify(summary);
      if (text !== checkedTables && tables.some(Boolean)) check(replica, readable(state));
      checkedTables = text;
    },
    restored: (replica, state) => {
      if (!flips.wasEver(replica) && tablesOf(state).some(Boolean)) check(replica, state);
    },
  };
}
