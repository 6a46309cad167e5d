import { parseJson } from '../encoding/json.ts';

// `$tables` lists a column default that is a JSON object or array as JSON text, so it looks like a string default. The
// `stringDefaults` column of `$tables` names the columns whose defaults really are strings. It is returned only if it
// is selected by name.

type TableRow = Readonly<Record<string, unknown>>;

interface ListedColumn {
  readonly name?: unknown;
  readonly type?: unknown;
  readonly default?: unknown;
}

const looksNested = ({ type, default: listed }: ListedColumn): boolean =>
  String(type).startsWith('json') && typeof listed === 'string' && /^[[{]/.test(listed);

/** Whether `listedDefault` needs `stringDefaults` in this row of `$tables`. */
export const needsStringDefaults = ({ columns }: TableRow): boolean =>
  Array.isArray(columns) && columns.some(looksNested);

/** The default of a column in a row of `$tables`. */
export function listedDefault(column: ListedColumn, { stringDefaults }: TableRow): unknown {
  const isString = Array.isArray(stringDefaults) && stringDefaults.includes(column.name);
  const nested = !isString && looksNested(column) ? parseJson(String(column.default)) : null;
  return nested?.ok === true ? nested.value : column.default;
}
