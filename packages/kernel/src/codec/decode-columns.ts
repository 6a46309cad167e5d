import { isRecord } from '../values/canonical-json.ts';
import { dropped } from '../values/columns.ts';
import { columnPlacesMax } from '../limits.ts';
import type { Plain } from './packed.ts';
import { checkColumns } from '../validation/validate-schema.ts';
import type { Column } from '../values/value.ts';

/** The columns of a stored table, including dropped ones. Undefined if they are invalid. */
export function readColumns(value: Plain | undefined): readonly Column[] | undefined {
  if (!Array.isArray(value) || value.length > columnPlacesMax) return undefined;
  const items: readonly unknown[] = value;
  const named = checkColumns(items.filter((item) => !isNameless(item)));
  if (!named.ok || named.value.some(({ lastId }) => lastId !== undefined)) return undefined;
  const columns: Column[] = [];
  let next = 0;
  for (const item of items) {
    const column = isNameless(item) ? readDropped(item) : named.value[next++];
    if (column === undefined) return undefined;
    columns.push(column);
  }
  return columns;
}

type Nameless = Readonly<Record<string, unknown>>;
const isNameless = (item: unknown): item is Nameless => isRecord(item) && item['name'] === '';

function readDropped(item: Nameless): Column | undefined {
  const column = checkColumns([{ ...item, name: 'dropped' }]);
  const [found] = column.ok ? column.value : [];
  return found?.nullable === true && found.default === undefined && found.generated === undefined
    ? dropped(found)
    : undefined;
}
