import { isNatural } from '@kimberlite/base';
import { type Column, columnPlacesMax } from '@kimberlite/language';
import type { Plain } from '@kimberlite/language/packed';
import { checkColumns } from '@kimberlite/language/validation';
import { isRecord } from '@kimberlite/language/values';
import { dropped } from './columns.ts';

/** The columns of a stored table, including dropped ones. Undefined if they are invalid. */
export function readColumns(value: Plain | undefined): readonly Column[] | undefined {
  if (!Array.isArray(value) || value.length > columnPlacesMax) return undefined;
  const items: readonly unknown[] = value;
  const named = checkColumns(items.filter((item) => !isNameless(item)).map(asDefined));
  if (!named.ok || named.value.some(({ lastId }) => lastId !== undefined)) return undefined;
  const columns: Column[] = [];
  let next = 0;
  for (const item of items) {
    const column = isNameless(item) ? readDropped(item) : withHistory(named.value[next++] as Column, item as Nameless);
    if (column === undefined) return undefined;
    columns.push(column);
  }
  return columns;
}

/** A stored column without the members that only AlterTable gives it. */
const asDefined = (item: unknown): unknown =>
  isRecord(item) ? { ...item, required: undefined, original: undefined, rekeyed: undefined } : item;

function withHistory(column: Column, { required, original, rekeyed }: Nameless): Column | undefined {
  if (required !== undefined && (required !== true || !column.nullable || column.default === null)) return undefined;
  if (rekeyed !== undefined && !isNatural(rekeyed)) return undefined;
  const full: Column = { ...column, ...(required && { required }), ...(rekeyed !== undefined && { rekeyed }) };
  if (original === undefined) return full;
  const kept = checkColumns([{ name: column.name, type: column.type, nullable: column.nullable, default: original }]);
  return kept.ok ? { ...full, original: kept.value[0]?.default ?? null } : undefined;
}

type Nameless = Readonly<Record<string, unknown>>;
const isNameless = (item: unknown): item is Nameless => isRecord(item) && item['name'] === '';

function readDropped(item: Nameless): Column | undefined {
  const column = checkColumns([{ ...item, name: 'dropped' }]);
  const [found] = column.ok ? column.value : [];
  return found?.nullable === true &&
    found.default === undefined &&
    found.generated === undefined &&
    found.values === undefined
    ? dropped(found)
    : undefined;
}
