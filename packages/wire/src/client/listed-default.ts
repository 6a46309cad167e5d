import { parseJson } from '../encoding/json.ts';

/** The default of a column in `$tables`, which lists a JSON object or array as its text. */
export function listedDefault(column: { readonly type?: unknown; readonly default?: unknown }): unknown {
  const { type, default: listed } = column;
  const isNested = String(type).startsWith('json') && typeof listed === 'string' && /^[[{]/.test(listed);
  const nested = isNested ? parseJson(listed) : null;
  return nested?.ok === true ? nested.value : listed;
}
