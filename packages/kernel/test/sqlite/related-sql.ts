import type { TimeGroup } from '../../../language/src/queries/query-types.ts';
import { columnOf, type Members, type Model, type ModelTable, type Relation, relationsOf } from './related-schema.ts';
import { typedLiteral, type ValueType } from './sql-values.ts';
import { condition, type Names, type Term } from './to-sql.ts';
import type { TestExpression } from './random-expressions.ts';

// Queries of related tables as SQL: a path is a left join, and `some` is `exists`.

export interface TestRelated {
  computed?: Record<string, TestExpression>;
  count?: true;
  offset?: number;
  where?: Members;
  select?: string[];
  orderBy?: { column: string; direction: string }[];
  limit?: number;
  with?: Record<string, true | TestRelated>;
}

export interface TestRelatedQuery extends TestRelated {
  nulls?: string;
  groupBy?: (string | TimeGroup)[];
  aggregates?: Record<string, string | Record<string, string>>;
  having?: Members;
}

const mapValues = (record: object | undefined, convert: (value: never) => unknown) =>
  record && Object.fromEntries(Object.entries(record).map(([name, value]) => [name, convert(value as never)]));

/** The query as the kernel takes it. */
export const written = (query: true | TestRelated): true | object =>
  query === true || query.count
    ? query
    : {
        ...query,
        computed: mapValues(query.computed, (each: TestExpression) => each.written),
        with: mapValues(query.with, written),
      };

/** A column of a result. The mean of a decimal is `exact mean`: its sum and count, with a slash between them. */
export interface Shown {
  readonly name: string;
  readonly sql: string;
  readonly type: ValueType | 'exact mean';
}

export const termOf = (sql: string, type: ValueType): Term & { type: ValueType } => ({
  sql,
  type,
  literal: (value) => typedLiteral(type, value),
});

const equal = (own: string, related: string, { pairs }: Relation): string =>
  pairs.map(([a, b]) => `${own}.${a} = ${related}.${b}`).join(' and ');

/** One table in a statement, and the joins that the names resolved so far need. */
export class Scope implements Names {
  readonly table: ModelTable;
  readonly alias: string;
  /** Those of the query that is being translated. */
  computed: TestRelated['computed'];
  isLowest = true;
  private readonly model: Model;
  private readonly joins = new Map<string, string>();

  constructor(model: Model, table: ModelTable, alias = table.name) {
    this.model = model;
    this.table = table;
    this.alias = alias;
  }

  get from(): string {
    return [`${this.table.name} as ${this.alias}`, ...this.joins.values()].join(' ');
  }

  relation(name: string, table = this.table): Relation | undefined {
    return relationsOf(this.model, table).find((each) => each.name === name);
  }

  term(path: string) {
    const computed = this.computed?.[path];
    // Adding 0 turns -0 into 0.
    if (computed) return termOf(`(${computed.sql(this)}${computed.type === 'float' ? ' + 0' : ''})`, computed.type);
    const { table, alias, rest } = this.follow(path);
    const [name = ''] = rest.split(/[.[]/);
    return { jsonPath: rest.slice(name.length), ...termOf(`${alias}.${name}`, columnOf(table, name).type) };
  }

  exists(path: string, where: object, isLowest: boolean): string {
    return `exists ${this.related('1', path, where, isLowest)}`;
  }

  related(shown: string, path: string, where: object, isLowest = this.isLowest): string {
    const { table, alias, rest } = this.follow(path);
    const relation = this.relation(rest, table) as Relation;
    const inner = new Scope(this.model, relation.table, `${alias}_x`);
    const test = condition(where, isLowest, inner);
    return `(select ${shown} from ${inner.from} where ${equal(alias, inner.alias, relation)} and ${test})`;
  }

  private follow(path: string) {
    let { table, alias } = this;
    const steps = path.split('.');
    for (; steps.length > 1; steps.shift()) {
      const relation = this.relation(steps[0] as string, table);
      if (relation === undefined) break;
      const joined = `${alias}_${relation.name}`;
      this.joins.set(joined, `left join ${relation.table.name} as ${joined} on ${equal(alias, joined, relation)}`);
      [table, alias] = [relation.table, joined];
    }
    return { table, alias, rest: steps.join('.') };
  }
}

const periodStarts = { hour: '%Y-%m-%d %H:00', day: '%Y-%m-%d', month: '%Y-%m-01', year: '%Y-01-01' };

function groupColumn(scope: Scope, group: string | TimeGroup): Shown {
  if (typeof group === 'string') return { name: group, ...scope.term(group) };
  const { column, unit, as = column, utcOffsetMinutes = 0 } = group;
  const { sql } = scope.term(column);
  const seconds = `(${sql} - (${sql} % 1000000 + 1000000) % 1000000) / 1000000 + 60 * (${utcOffsetMinutes})`;
  const start = `unixepoch(strftime('${periodStarts[unit]}', ${seconds}, 'unixepoch')) - 60 * (${utcOffsetMinutes})`;
  return { name: as, sql: `(${start}) * 1000000`, type: 'timestamp' };
}

function aggregateColumn(scope: Scope, name: string, aggregate: string | Record<string, string>): Shown {
  if (typeof aggregate === 'string') return { name, sql: 'count(*)', type: 'int' };
  const [kind, path] = Object.entries(aggregate)[0] as [string, string];
  const { sql, type } = scope.term(path);
  if (kind.startsWith('count'))
    return { name, sql: `count(${kind === 'count' ? '' : 'distinct '}${sql})`, type: 'int' };
  if (kind !== 'avg') return { name, sql: `${kind}(${sql})`, type };
  return type === 'decimal'
    ? { name, sql: `sum(${sql}) || '/' || count(${sql})`, type: 'exact mean' }
    : { name, sql: `avg(${sql})`, type: 'float' };
}

const listed = (shown: readonly Shown[]): string => shown.map(({ name, sql }) => `${sql} as "${name}"`).join(', ');

function ordering({ orderBy = [] }: TestRelated, ties: readonly string[], names: Names): string {
  const order = [...orderBy, ...ties.map((column) => ({ column, direction: orderBy.at(-1)?.direction ?? 'asc' }))];
  const terms = order.map(({ column, direction }) => `${names.term(column).sql} ${direction}`);
  return terms.length === 0 ? '' : `order by ${terms}`;
}

export function groupsSql(scope: Scope, query: TestRelatedQuery, rowsMax: number) {
  const { where = {}, having = {}, groupBy = [], aggregates = {}, select } = query;
  const isLowest = query.nulls !== 'sql';
  Object.assign(scope, { computed: query.computed, isLowest });
  const groups = groupBy.map((group) => groupColumn(scope, group));
  const all = [...groups, ...Object.entries(aggregates).map(([name, each]) => aggregateColumn(scope, name, each))];
  const test = condition(where, isLowest, scope);
  const grouping = groups.length === 0 ? '' : `group by ${groups.map((_, i) => i + 1)}`;
  const result: Names = {
    term: (name) => termOf(`"${name}"`, all.find((each) => each.name === name)?.type as ValueType),
  };
  const order = ordering(
    query,
    groups.map(({ name }) => name),
    result,
  );
  const sql = `select * from (select ${listed(all)} from ${scope.from} where ${test} ${grouping})
    where ${condition(having, isLowest, result)} ${order} limit ${rowsMax} offset ${query.offset ?? 0}`;
  return { sql, shown: all.filter(({ name }) => select?.includes(name) ?? true) };
}

/** The statement returns the table's own columns too, because the related rows are found by them. */
export function rowsSql(scope: Scope, query: TestRelated, isLowest: boolean, rowsMax: number, link = 'true') {
  Object.assign(scope, { computed: query.computed, isLowest });
  const own = [...scope.table.columns.map(({ name }) => name), ...Object.keys(query.computed ?? {})];
  const columnsOf = (names: readonly string[]) => [...new Set(names)].map((name) => ({ name, ...scope.term(name) }));
  const selected = (query.select ?? own).flatMap((name) => (name === '*' ? own : [name]));
  const list = listed(columnsOf([...own, ...selected]));
  const test = condition(query.where ?? {}, isLowest, scope);
  const order = ordering(query, scope.table.primaryKey, scope);
  const sql = `select ${list} from ${scope.from} where ${link} and ${test} ${order} limit ${rowsMax} offset ${query.offset ?? 0}`;
  return { sql, shown: columnsOf(selected) };
}
