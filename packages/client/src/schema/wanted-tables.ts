import type { CreateIndex, CreateTable } from '@kimberlite/language';
import { validate } from '@kimberlite/wire/client';
import { convertInput, untyped } from '../calls/convert-input.ts';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';
import { rejection } from '../session/rejection.ts';
import type { TableDefinition } from './define-table.ts';
import { columnOfName, columnShapes, namesIn } from './table-shape.ts';

/** A definition as the commands that would create it, validated and normalised. */
export interface WantedTable {
  readonly create: CreateTable;
  readonly indexes: readonly CreateIndex[];
}

/** Returns a command in its normal form, or throws an error that names the table. */
export function validated<C>(command: object, table: string): C {
  const valid = validate(convertInput(command, untyped));
  if (valid.ok) return valid.value as C;
  throw new KimberliteError({ ...rejection(valid.error), message: `table "${table}": ${valid.error.message}` });
}

function checkColumnNames({ create, indexes }: WantedTable): void {
  const columns = columnShapes(create.columns);
  const check = (what: string, names: readonly string[]): void => {
    const unknown = names.find((name) => !columns.has(name));
    if (unknown === undefined) return;
    throw new KimberliteError(invalidOption(`${what}: table "${create.table}" has no column "${unknown}"`));
  };
  for (const index of indexes) check(`index "${index.index}"`, index.columns);
  for (const [name, reference] of Object.entries(create.references ?? {}))
    check(`reference "${name}"`, reference.columns);
  for (const [name, where] of Object.entries(create.checks ?? {})) {
    check(
      `check "${name}"`,
      namesIn(where).map((each) => columnOfName(columns, each) ?? each),
    );
  }
}

/**
 * Keeps the given order, except that a table follows those that it refers to. A cycle is entered at its first table.
 */
function parentsFirst(wanted: readonly WantedTable[]): WantedTable[] {
  const unvisited = new Map(wanted.map((each) => [each.create.table, each]));
  const ordered: WantedTable[] = [];
  const visit = (table: string): void => {
    const found = unvisited.get(table);
    if (found === undefined) return;
    unvisited.delete(table);
    for (const reference of Object.values(found.create.references ?? {})) visit(reference.table);
    ordered.push(found);
  };
  for (const { create } of wanted) visit(create.table);
  return ordered;
}

/** Validates the whole schema, so that a mistake in one table is reported before another is changed. */
export function wantedTables(tenantId: number, definitions: readonly TableDefinition[]): readonly WantedTable[] {
  const seen = new Set<string>();
  const claim = (what: string): void => {
    if (seen.has(what)) throw new KimberliteError(invalidOption(`${what} is defined twice; rename one of them`));
    seen.add(what);
  };
  const wanted = definitions.map((definition): WantedTable => {
    const { name: table, columns, primaryKey, indexes, references, checks } = definition;
    claim(`table "${table}"`);
    // Leave out `references` and `checks` if they are empty, because nodes of protocol versions 1 and 2 reject them
    // even then.
    const constraints = Object.entries({ references, checks }).filter(
      ([, named]) => Object.keys(named ?? {}).length > 0,
    );
    const create = { type: 'CreateTable', tenantId, table, columns, primaryKey, ...Object.fromEntries(constraints) };
    return {
      create: validated<CreateTable>(create, table),
      indexes: Object.entries(indexes).map(([index, settings]) => {
        claim(`index "${index}"`);
        return validated<CreateIndex>({ ...settings, type: 'CreateIndex', tenantId, table, index }, table);
      }),
    };
  });
  wanted.forEach(checkColumnNames);
  return parentsFirst(wanted);
}
