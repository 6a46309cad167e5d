import { isObject } from '@kimberlite/base/internal';
import { commandTypes } from '@kimberlite/kernel';
import { fail } from '@kimberlite/tooling';
import { type Field, type FileRecord, quoted, type RecordSource } from './field.ts';
import { type JsonItem, jsonItems, unwrapFix } from './json-values.ts';
import { fileColumnsMax } from './limits.ts';

/** Whether a value has the type of a command. */
export const isCommand = (value: unknown): boolean =>
  isObject(value) && commandTypes.some((type) => type === value['type']);

function rowOf({ line, value }: JsonItem, isFirst: boolean): Readonly<Record<string, unknown>> {
  if (!isObject(value)) {
    const fix = 'Each row must be an object such as {"id":1,"name":"Ada"}.';
    throw fail('NotARow', `Line ${line} has ${quoted(value as Field)} in place of a row.`, fix);
  }
  if (
    isFirst &&
    isCommand(value) &&
    'tenantId' in value &&
    ('row' in value || String(value['type']).startsWith('Create'))
  ) {
    throw fail('NotARow', `Line ${line} holds a command, not a row.`, 'Omit --table to run the commands of a file.');
  }
  return value;
}

/**
 * Refuses a single object that wraps a list of rows, such as the API response `{"rows":[…]}`. It would otherwise be
 * imported as one row.
 */
function refuseWrapper(only: Readonly<Record<string, unknown>>): void {
  const key = Object.keys(only).find((name) => Array.isArray(only[name]) && isObject(only[name][0]));
  if (key === undefined || 'id' in only || '_id' in only) return;
  const fix = `${unwrapFix.replace('.rows[]', /^[a-z_]\w*$/i.test(key) ? `.${key}[]` : '.KEY[]')}. To import it as one row, pass --format json.`;
  throw fail('NotARow', `The file is a single object with a list under ${quoted(key)}.`, fix);
}

/** The rows of a JSON array or of JSON lines. Each new key adds a column. */
export function jsonSource(text: () => AsyncIterable<string>, acceptsWrapper: boolean): RecordSource {
  const headers: string[] = [];
  const places = new Map<string, number>();
  const placeOf = (key: string, line: number): number => {
    const place = places.get(key);
    if (place !== undefined) return place;
    if (headers.length === fileColumnsMax) {
      const fix = 'Rows must share their keys. Put varying keys into one nested object.';
      throw fail('TooManyColumns', `By line ${line} the rows have more than ${fileColumnsMax} different keys.`, fix);
    }
    places.set(key, headers.length);
    return headers.push(key) - 1;
  };
  async function* read(): AsyncGenerator<readonly FileRecord[]> {
    let count = 0;
    let row: Readonly<Record<string, unknown>> = {};
    for await (const items of jsonItems(text())) {
      yield items.map((item) => {
        row = rowOf(item, count++ === 0);
        const fields: Field[] = [];
        for (const key of Object.keys(row)) fields[placeOf(key, item.line)] = row[key] as Field;
        return { line: item.line, fields };
      });
    }
    if (count === 1 && !acceptsWrapper) refuseWrapper(row);
  }
  return { headers, delimiter: null, read, notes: () => [] };
}
