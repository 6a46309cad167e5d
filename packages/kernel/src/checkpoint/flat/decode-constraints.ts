import { bytesEqual, isNatural } from '@kimberlite/base';
import type { Column } from '@kimberlite/language';
import { namedKey, pack, type Plain, Prepacked } from '@kimberlite/language/packed';
import { checkCondition, isName, isOnDelete } from '@kimberlite/language/validation';
import { conversions, isRecord, readFolding } from '@kimberlite/language/values';
import { parentKeys, referenceIndexes } from '../../commands/schema/links.ts';
import { isDropped } from '../../rows/columns.ts';
import { readColumns } from '../../rows/decode-columns.ts';
import { typeProblem } from '../../schema/altered-constraints.ts';
import { isUnfinishedCopy } from '../../schema/move-tables.ts';
import { beginCopies, makeAlteration } from '../../schema/rewrite.ts';
import { allReferences, withSchema } from '../../schema/schema.ts';
import { constraintsPlain } from '../../state/entry-digest.ts';
import type { AlterationFailure, ReplacedSetting, StoredCheck, StoredReference } from '../../state/schema-records.ts';
import type { TableState } from '../../state/state.ts';
import type { PartialState } from './partial-state.ts';

/** Undefined unless every item is valid, and their names ascend. */
function readList<T extends { readonly name: string }>(
  value: unknown,
  read: (item: unknown) => T | undefined,
): T[] | undefined {
  const items = Array.isArray(value) ? value.map(read) : undefined;
  const isValid = items?.every((item, i): item is T => item !== undefined && (items[i - 1]?.name ?? '') < item.name);
  return isValid ? (items as T[]) : undefined;
}

function readReference(columns: readonly Column[], value: unknown): StoredReference | undefined {
  if (!isRecord(value)) return undefined;
  const { name, places, table, onDelete, inverse } = value;
  if (!isName(name) || !isName(table) || !isOnDelete(onDelete) || !(inverse === null || isName(inverse)))
    return undefined;
  const isColumn = (place: unknown): place is number =>
    isNatural(place) && place < columns.length && !isDropped(columns[place] as Column);
  return Array.isArray(places) && places.every(isColumn) ? { name, places, table, onDelete, inverse } : undefined;
}

function readCheck(value: unknown): StoredCheck | undefined {
  if (!isRecord(value) || !isName(value['name']) || !checkCondition(value['where'], '').ok) return undefined;
  return { name: value['name'], where: new Prepacked(value['where'] as Plain), folding: readFolding(value) };
}

function readSchema(
  table: TableState,
  columns: readonly Column[],
  value: Readonly<Record<string, unknown>>,
): TableState | undefined {
  const references = readList(value['references'], (item) => readReference(columns, item));
  const checks = readList(value['checks'], readCheck);
  const read = references && checks && withSchema(table, { columns, references, checks });
  return read?.ok ? read.value : undefined;
}

/** Whether AlterTable can turn one column into the other. */
const canBecome = (from: Column, to: Column | undefined, isKey: boolean): boolean =>
  from.name === to?.name &&
  (from.type === to.type || (!isKey && conversions[from.type].includes(to.type))) &&
  (from.nullable === to.nullable || (!isKey && to.nullable));

function readAlteration(table: TableState, value: unknown): TableState['alteration'] | undefined {
  if (value === undefined) return null;
  if (!isRecord(value)) return undefined;
  const { created, filled } = value;
  const columns = readColumns(value['columns'] as Plain);
  if (!isNatural(created) || typeof filled !== 'string' || columns?.length !== table.columns.length) return undefined;
  if (!table.columns.every((column, place) => canBecome(column, columns[place], table.inKey[place] === true)))
    return undefined;
  const altered = readSchema(table, columns, value);
  return altered && makeAlteration(table, altered, created, value['purges'] === true, filled);
}

function readFailure(value: unknown): AlterationFailure | null | undefined {
  if (value === undefined) return null;
  if (!isRecord(value)) return undefined;
  const { position, code, problem, key } = value;
  if (!isNatural(position) || typeof code !== 'string' || typeof problem !== 'string') return undefined;
  return key === null || typeof key === 'string'
    ? { position, code: code as AlterationFailure['code'], problem, key }
    : undefined;
}

function readReplaced(value: unknown = []): readonly ReplacedSetting[] | undefined {
  const isSetting = (item: unknown): boolean => Array.isArray(item) && item.length === 2 && item.every(isNatural);
  return Array.isArray(value) && value.every(isSetting) ? value : undefined;
}

/** The table with its constraints and its alteration. Undefined if they are invalid. */
export function readConstraints(bare: TableState, value: Plain): TableState | undefined {
  const table = isRecord(value) ? readSchema(bare, bare.columns, value) : undefined;
  if (table === undefined || !isRecord(value)) return undefined;
  const alteration = readAlteration(table, value['alteration']);
  const lastFailure = readFailure(value['lastFailure']);
  const replaced = readReplaced(value['replaced']);
  if (alteration === undefined || lastFailure === undefined || replaced === undefined) return undefined;
  const read = { ...table, alteration, lastFailure, replaced };
  // Accept only the canonical encoding, because equal states must have equal bytes.
  return bytesEqual(pack(constraintsPlain(read) ?? null), pack(value)) ? read : undefined;
}

/** Creates the empty index copies of an alteration whose scan has begun, unless they exist already. */
export function beginReadCopies(into: PartialState, table: TableState): void {
  const { alteration } = table;
  if (alteration !== null && alteration.filled !== '' && alteration.indexes.size === 0) beginCopies(into, table);
}

/** Whether each reference has its parent and its index. */
export const hasValidReferences = (
  { tables, indexes }: Pick<PartialState, 'tables' | 'indexes'>,
  child: TableState,
): boolean =>
  allReferences(child).every((reference) => {
    const parent = tables.get(namedKey(child.tenantId, reference.table));
    return parent !== undefined && typeProblem(child, child.columns, reference, parent) === undefined;
  }) && [...referenceIndexes(child).keys()].every((name) => indexes.has(namedKey(child.tenantId, name)));

/** Lists each table among its parents' referrers, once all have been read. Returns the problem, if any. */
export function linkTables(into: PartialState): string | undefined {
  const { tables, constrained } = into;
  for (const child of constrained) {
    beginReadCopies(into, child);
    if (isUnfinishedCopy(into, child.tenantId)) continue;
    if (!hasValidReferences(into, child)) return `table "${child.name}" has a reference without its table or its index`;
    for (const key of parentKeys(child)) {
      const parent = tables.get(key) as TableState;
      parent.referrers = [...parent.referrers, child.key];
    }
  }
  return undefined;
}
