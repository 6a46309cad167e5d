import { err, ok, type Result } from '@kimberlite/base';
import { type KernelError, pathReferencesMax } from '@kimberlite/language';
import { parsePath } from '../../conditions/json-path.ts';
import { pathThroughMany, pathTooLong, unknownRelation } from '../../rejections/reject-path.ts';
import { columnNotFound } from '../../rejections/reject-schema.ts';
import { columnNames } from '../../rows/columns.ts';
import { findRelation, parentOf, type Relation, relationNames } from '../../schema/relations.ts';
import type { StoredReference } from '../../state/schema-records.ts';
import type { KernelState, QueryTable } from '../../state/state.ts';

// Resolves names such as `customer.agent.name`. Queries and `queryTables` share this code, so they always agree on the
// tables.

export type Tables = Pick<KernelState, 'tables'>;

export interface ReferencePath {
  /** The references that the name starts with, each from the table of the one before. */
  readonly steps: readonly Relation[];
  /** The table that they lead to, and the part of the name that is left for it. */
  readonly table: QueryTable;
  readonly rest: string;
}

/** What a name must end in: a column or a path into one, or a relation. */
export type PathEnd = 'column' | 'relation';

const startsPath = (text: string, name: string): boolean => text[name.length] === '.' && text.startsWith(name);

/** The reference with which a path begins. Names may contain dots, so the longest one that matches wins. */
function leadingReference({ references }: QueryTable, text: string): StoredReference | undefined {
  // References are sorted by name, so the last match is the longest.
  return references.findLast(({ name }) => startsPath(text, name));
}

function endsAt(state: Tables, table: QueryTable, rest: string, end: PathEnd): boolean {
  if (end === 'relation') return relationNames(state, table).includes(rest);
  return table.places.has(rest) || parsePath(table, rest) !== undefined;
}

/** Follows the references at the start of a name. The rest may be unknown to the table that they lead to. */
export function followPath(state: Tables, from: QueryTable, name: string, end: PathEnd): ReferencePath {
  const steps: Relation[] = [];
  let table = from;
  let rest = name;
  while (steps.length < pathReferencesMax) {
    const reference = leadingReference(table, rest);
    if (reference === undefined || endsAt(state, table, rest, end)) break;
    const parent = parentOf(state, table, reference);
    steps.push({ isMany: false, reference, table: parent });
    table = parent;
    rest = rest.slice(reference.name.length + 1);
  }
  return { steps, table, rest };
}

/**
 * The error for a path that is too long, or that passes through a relation to many rows. Undefined if the path is valid
 * or merely has an unknown name.
 */
export function pathProblem(state: Tables, { table, rest }: ReferencePath, end: PathEnd): KernelError | undefined {
  if (endsAt(state, table, rest, end)) return undefined;
  if (leadingReference(table, rest) !== undefined) return pathTooLong(table, rest, pathReferencesMax);
  const inverse = relationNames(state, table).find((name) => startsPath(rest, name));
  return inverse === undefined ? undefined : pathThroughMany(table, rest, inverse);
}

/** The place of the column at the end of a path, in the path's last table. */
export function endColumn(state: Tables, path: ReferencePath): Result<number, KernelError> {
  const { table, rest } = path;
  const place = table.places.get(rest);
  if (place !== undefined) return ok(place);
  return err(pathProblem(state, path, 'column') ?? columnNotFound(table, rest, columnNames(table)));
}

/** The relation at the end of a path. */
export function endRelation(state: Tables, path: ReferencePath): Result<Relation, KernelError> {
  const { table, rest } = path;
  const found = findRelation(state, table, rest);
  if (!found.ok) return found;
  if (found.value !== undefined) return ok(found.value);
  return err(pathProblem(state, path, 'relation') ?? unknownRelation(table, rest, relationNames(state, table)));
}
