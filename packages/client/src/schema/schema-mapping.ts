import { isRecord } from '@kimberlite/language/values';
import { type Conversion, convertInput } from '../calls/convert-input.ts';
import type { Internals } from '../calls/internals.ts';
import type { Expected, RowMapping } from '../calls/row-mapping.ts';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';
import { Output } from './convert-output.ts';
import { checkDefinition, type TableDefinition } from './define-table.ts';
import { changeOutput } from './old-changes.ts';
import { layoutOf } from './table-layout.ts';
import { timestampOf } from './time-conditions.ts';
import { expectOfQuery, expectOfWrite } from './expect-types.ts';

const allColumns = {};

/** Returns the mapping of a typed table, for a client with these settings. */
export function schemaMapping(
  definition: TableDefinition,
  { ints, nulls }: Partial<Pick<Internals, 'ints' | 'nulls'>> = {},
  cluster: { readonly acceptsTypes: boolean } = { acceptsTypes: false },
): RowMapping {
  const { columns, primaryKey } = checkDefinition(definition, 'table');
  const layout = layoutOf(definition);
  const { types, conditions } = layout;
  const conversion: Conversion = {
    value: (value, column) => (types.get(column) === 'timestamp' ? timestampOf(value, column) : value),
    conditions,
    // Apply SQL's null rules here only if the client does not already apply them to every call.
    isSql: nulls !== 'sql',
    omitsUndefined: true,
    plainColumns: new Set(layout.names.filter((name) => types.get(name) !== 'timestamp')),
  };
  const output = new Output(layout, ints === 'bigint');
  const isGenerated = (name: string): boolean => {
    const column = columns[name];
    return typeof column === 'object' && ['id', 'uuid'].includes(column.generated ?? '');
  };
  let ofWholeRow: Expected | undefined;
  const isSystem = String(definition.name).startsWith('$');
  const isChecked = (): boolean => cluster.acceptsTypes && !isSystem;
  return {
    generatedKey: primaryKey.some(isGenerated) ? primaryKey : undefined,
    input(input) {
      const { key, expiresAt } = input as { readonly key?: unknown; readonly expiresAt?: unknown };
      const missing = isRecord(key) ? primaryKey.find((column) => key[column] === undefined) : undefined;
      if (missing !== undefined) {
        throw new KimberliteError(invalidOption(`key: has no value for ${missing}; give ${primaryKey.join(', ')}`));
      }
      timestampOf(expiresAt, 'expiresAt');
      return convertInput(input, conversion);
    },
    queryTypes: (query) =>
      isChecked()
        ? query === undefined
          ? (ofWholeRow ??= expectOfQuery(layout, allColumns))
          : expectOfQuery(layout, query)
        : undefined,
    writeTypes: (call, into) => (isChecked() ? expectOfWrite(into ?? {}, layout, call) : into),
    isSettled(stored, select) {
      if (!isChecked()) return true;
      const isWhole = select === undefined || select.includes('*');
      if (isWhole && layout.names.some((name) => !Object.hasOwn(stored, name))) return false;
      return layout.confusedColumn(stored) === undefined;
    },
    output: (shape = allColumns, onLoose) => output.of(shape, onLoose),
    changes: (now) => changeOutput(layout, output, now),
  };
}
