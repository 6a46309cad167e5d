import { isRecord, typeSet } from '@kimberlite/language/values';
import { mapOperands, operatorRules, termsIn } from '@kimberlite/language/queries';
import { visitWhere, type WhereVisitor } from '@kimberlite/language';
import type { Expected } from '../calls/row-mapping.ts';
import { anyType, type Compatible, typesForValue } from './compatible-types.ts';
import type { TableLayout } from './table-layout.ts';

// Collects the `types` of a call from the columns that it uses. The call is not yet validated, so anything malformed is
// skipped.

type Members = Readonly<Record<string, unknown>>;
type Use = keyof Compatible;

/**
 * The most levels of a `with` that are visited, well above what validation accepts. It stops at a `with` that contains
 * itself.
 */
const visitedLevelsMax = 256;

const none: readonly unknown[] = [];
const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : none);
const entriesOf = (value: unknown): readonly [string, unknown][] => (isRecord(value) ? Object.entries(value) : []);
const columnOf = (item: unknown): unknown => (isRecord(item) ? item['column'] : item);
/** In a condition, a uuid column stays compatible however the operand is spelled, because it is searched like text. */
const searchedAsText = typeSet('uuid');

function expectColumn(into: Expected, layout: TableLayout, path: unknown, use: Use, only = anyType): void {
  if (typeof path !== 'string') return;
  const sets = layout.columns.get(path)?.sets;
  if (sets === undefined) {
    const dot = path.indexOf('.');
    const related = dot < 0 ? undefined : layout.related(path.slice(0, dot));
    if (related !== undefined) expectColumn(into, related, path.slice(dot + 1), use, only);
    return;
  }
  narrow(columnsOf(into, layout), path, sets[use] & only);
}

type Columns = Record<string, number>;

/**
 * Returns a table's entry in `into`, and creates it if necessary. It tests the type of what it finds, because a name
 * such as "constructor" is inherited.
 */
function columnsOf(into: Expected, { definition: { name } }: TableLayout): Columns {
  const columns = into[name];
  return typeof columns === 'object' && name !== '__proto__' ? columns : (into[name] = {});
}

function narrow(columns: Columns, name: string, set: number): void {
  const earlier = columns[name];
  if (earlier !== set) columns[name] = typeof earlier === 'number' ? earlier & set : set;
}

function expectFields(into: Expected, layout: TableLayout, fields: unknown, use: Use): void {
  if (fields === undefined || !isRecord(fields)) return;
  for (const name in fields) {
    const column = layout.columns.get(name);
    if (column === undefined) continue;
    const value = fields[name];
    // Record the column even if its value is null. Calls that differ only in which values are null then send the same
    // `types`, and so share one cached encoding.
    const only = value === null ? anyType : typesForValue(column.type, value);
    narrow(columnsOf(into, layout), name, column.sets[use] & only);
  }
}

function expectCondition(into: Expected, layout: TableLayout, path: string, condition: unknown): void {
  const type = layout.typeAt(path);
  if (type === undefined) return;
  mapOperands(condition, (operand, operator) => {
    const use = operatorRules(operator)?.kind === 'equality' ? 'value' : 'order';
    if (operand !== null) expectColumn(into, layout, path, use, typesForValue(type, operand) | searchedAsText);
    return operand;
  });
}

const conditionsOf = (into: Expected, layout: TableLayout): WhereVisitor => ({
  condition: (given, path) => expectCondition(into, layout, path, given),
  related: (path) => {
    const related = layout.related(path);
    return related && conditionsOf(into, related);
  },
});

function expectShown(into: Expected, layout: TableLayout, select: unknown): void {
  for (const name of Array.isArray(select) ? select : layout.names) {
    if (name === '*' && select !== true) expectShown(into, layout, true);
    else expectColumn(into, layout, name, 'read');
  }
}

function expectSearch(into: Expected, layout: TableLayout, where: unknown, orderBy: unknown): void {
  if (where !== undefined) visitWhere(where, conditionsOf(into, layout));
  if (orderBy !== undefined) for (const by of listOf(orderBy)) expectColumn(into, layout, columnOf(by), 'order');
}

function expectOperands(into: Expected, layout: TableLayout, expressions: unknown): void {
  if (expressions === undefined) return;
  for (const term of termsIn(expressions)) {
    if (!isRecord(term)) expectColumn(into, layout, term, 'avg');
    else if (typeof term['count'] === 'string')
      expectSearch(into, layout, { [term['count']]: { some: term['where'] } }, undefined);
  }
}

/** Adds what a write, a precondition or a watch filter expects. */
export function expectOfWrite(into: Expected, layout: TableLayout, call: object): Expected {
  const { key, row, rows, set, add, min, max, where, orderBy, returning, computed, assign } = call as Members;
  expectOperands(into, layout, computed);
  expectOperands(into, layout, assign);
  expectFields(into, layout, assign, 'sum');
  expectFields(into, layout, key, 'value');
  expectFields(into, layout, row ?? set, 'value');
  if (rows !== undefined) for (const each of listOf(rows)) expectFields(into, layout, each, 'value');
  expectFields(into, layout, add, 'sum');
  expectFields(into, layout, min, 'order');
  expectFields(into, layout, max, 'order');
  expectSearch(into, layout, where, orderBy);
  if (returning) expectShown(into, layout, returning);
  return into;
}

/**
 * Adds the types that a grouped query expects. `select`, `orderBy` and `having` refer only to its results, so they add
 * none.
 */
function expectGroups(into: Expected, layout: TableLayout, { where, groupBy, aggregates }: Members): void {
  expectSearch(into, layout, where, groupBy);
  for (const [, aggregate] of entriesOf(aggregates)) {
    for (const [kind, path] of entriesOf(aggregate)) {
      if (!kind.startsWith('count'))
        expectColumn(into, layout, path, kind === 'sum' || kind === 'avg' ? kind : 'order');
    }
  }
}

/** What a query expects, at every level of its `with`. */
export function expectOfQuery(outermost: TableLayout, query: object): Expected {
  const into: Expected = {};
  let left = visitedLevelsMax;
  const visit = (layout: TableLayout, level: Members): void => {
    expectOperands(into, layout, level['computed']);
    if (listOf(level['groupBy']).length > 0 || level['aggregates'] !== undefined)
      return expectGroups(into, layout, level);
    if (level['count'] !== true) expectShown(into, layout, level['select']);
    expectSearch(into, layout, level['where'], level['orderBy']);
    for (const [name, member] of entriesOf(level['with'])) {
      const related = member === undefined || --left < 0 ? undefined : layout.related(name);
      if (related !== undefined) visit(related, isRecord(member) ? member : {});
    }
  };
  visit(outermost, query as Members);
  return into;
}
