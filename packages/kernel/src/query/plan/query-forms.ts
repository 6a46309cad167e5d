import type { Result } from '@kimberlite/base';
import type { Column, KernelError, Query } from '@kimberlite/language';
import type { QueryTable } from '../../state/state.ts';

// A query's form is the query without its operand values. Applications repeat a few forms, so each form's column names
// are resolved once per schema and cached. Resolving is not counted as work, so a cache hit cannot change an outcome.
// An entry is added only when it is complete.

/** The most query forms cached for one table, kept low because lookup is linear. Beyond it the oldest is dropped. */
const formsPerTableMax = 16;
/** The whole cache is cleared after this many forms have been added. That bounds its memory, which no budget covers. */
const formsMax = 512;

/** Appends the names and values of plain data. A list starts with its size, and an object lies between two marks. */
function flatten(value: unknown, form: unknown[]): void {
  if (typeof value !== 'object') return void form.push(value);
  if (Array.isArray(value)) {
    form.push(value.length);
    for (const item of value) flatten(item, form);
    return;
  }
  form.push(-1);
  for (const name in value) {
    form.push(name);
    flatten((value as Record<string, unknown>)[name], form);
  }
  form.push(-2);
}

function isSame(a: readonly unknown[], b: readonly unknown[]): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

type Resolve<Member extends keyof Query, T> = (
  table: QueryTable,
  query: Pick<Query, Member>,
  form?: unknown[],
) => Result<T, KernelError>;

/**
 * Remembers the results of `resolve`, which may depend only on these members of a valid query, and on the table's
 * schema. A caller may begin the `form` with other values that tell results apart.
 */
export function oncePerForm<Member extends keyof Query, T>(
  members: readonly Member[],
  resolve: Resolve<Member, T>,
): Resolve<Member, T> {
  // The cache is keyed by the table's array of columns. Altering the columns replaces that array, so stale entries are
  // never found.
  let known = new WeakMap<readonly Column[], readonly { form: unknown[]; resolved: Result<T, KernelError> }[]>();
  let added = 0;
  return (table, query, form = []) => {
    form.push(table.tenantId, table.name, table.places, table.keyPlaces);
    for (const member of members) flatten(query[member], form);
    for (const entry of known.get(table.columns) ?? []) if (isSame(entry.form, form)) return entry.resolved;
    const resolved = resolve(table, query);
    if (!resolved.ok) return resolved;
    if (++added % formsMax === 0) known = new WeakMap();
    known.set(table.columns, [{ form, resolved }, ...(known.get(table.columns) ?? [])].slice(0, formsPerTableMax));
    return resolved;
  };
}
