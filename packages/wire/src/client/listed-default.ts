import { parseJson } from '../encoding/json.ts';

// `$tables` lists a default that is a JSON object or array as its text. Its column `stringDefaults`, which must be
// selected by name, tells those from strings.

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
