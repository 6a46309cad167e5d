import {
  type Random,
  randomAggregates,
  randomCondition,
  randomLogic,
  randomValue,
  randomWhere,
  type TestColumn,
} from './random-queries.ts';
import {
  columnOf,
  type Members,
  type Model,
  type ModelTable,
  nthValue,
  type Relation,
  relationsOf,
} from './related-schema.ts';
import type { TestRelated, TestRelatedQuery } from './related-sql.ts';
import { constants, randomExpression, type TestExpression } from './random-expressions.ts';

const isOrdered = ({ type }: TestColumn): boolean => type !== 'json';

/** Random queries of a model. `features` collects what they use. */
export class RelatedQueries {
  readonly features = new Set<string>();
  private readonly random: Random;
  private readonly model: Model;
  private readonly computes: boolean;

  /** With `computes`, queries also have computed columns, counts and offsets. */
  constructor(random: Random, model: Model, computes = false) {
    this.computes = computes;
    this.random = random;
    this.model = model;
  }

  query(table: ModelTable): TestRelatedQuery {
    const { random } = this;
    const query = random.oneIn(3)
      ? this.computing(table, (wider) => this.grouped(wider))
      : this.computing(table, (wider) => this.rows(wider, random.below(3), !random.oneIn(4), random.oneIn(2)));
    return { ...query, nulls: random.pick(['sql', 'lowest']), limit: random.pick([1, 3, 20]) };
  }

  where(table: ModelTable, relationDepth = 2): Members {
    const { random } = this;
    return randomLogic(random, () => this.condition(table, relationDepth), random.pick([0, 0, 1]));
  }

  orderBy(table: ModelTable) {
    return this.directed(this.columns(table, 'orderBy').filter(isOrdered));
  }

  expression(table: ModelTable, type?: TestColumn['type']): TestExpression {
    const { random, features } = this;
    const count = (): TestExpression | undefined => {
      const { table: parent, prefix } = this.walk(table);
      const relation = random.pick(relationsOf(this.model, parent).filter(({ isMany }) => isMany));
      if (relation === undefined) return undefined;
      const [path, where] = [prefix + relation.name, random.oneIn(2) ? {} : this.where(relation.table, 0)];
      features.add(prefix === '' ? 'count' : 'count behind a path');
      return { written: { count: path, where }, type: 'int', sql: (scope) => scope.related('count(*)', path, where) };
    };
    return randomExpression({ random, features, count, columns: () => this.columns(table, 'computed') }, type);
  }

  /** Builds a query of the table with further, computed columns. */
  private computing(table: ModelTable, build: (wider: ModelTable) => TestRelatedQuery): TestRelatedQuery {
    if (!this.computes) return build(table);
    const wider = { ...table, columns: [...table.columns] };
    const computed: Record<string, TestExpression> = {};
    for (const name of ['e2', 'e0', 'e1']) {
      const { type } = (computed[name] = this.expression(wider));
      wider.columns.push({ name, type, nullable: true, pool: constants[type] });
    }
    const query = { ...build(wider), ...(this.random.oneIn(3) && { offset: 1 + this.random.below(4) }) };
    for (const [member, value] of Object.entries(query))
      if (/"e\d"/.test(JSON.stringify(value))) this.features.add(`computed in ${member}`);
    if (query.offset) this.features.add('offset');
    return { ...query, computed };
  }

  private directed(columns: readonly TestColumn[]) {
    const { random } = this;
    const names = random.some(
      columns.map(({ name }) => name),
      2,
    );
    return names.map((column) => ({ column, direction: random.pick(['asc', 'desc']) }));
  }

  /** Follows up to three references. */
  private walk(from: ModelTable) {
    let [table, prefix, steps] = [from, '', 0];
    for (const wanted = this.random.pick([0, 0, 1, 1, 2, 3]); steps < wanted; steps++) {
      const references = relationsOf(this.model, table).filter(({ isMany }) => !isMany);
      if (references.length === 0) break;
      const next = this.random.pick(references);
      [table, prefix] = [next.table, `${prefix}${next.name}.`];
    }
    return { table, prefix, steps };
  }

  /** The columns at the end of a random path. */
  private columns(from: ModelTable, use: string): TestColumn[] {
    const { table, prefix, steps } = this.walk(from);
    if (steps > 0) this.features.add(`path in ${use}`);
    if (steps > 1) this.features.add('path of several references');
    return table.columns.map((column) => ({
      ...column,
      name: prefix + column.name,
      nullable: column.nullable || steps > 0,
    }));
  }

  private condition(from: ModelTable, relationDepth: number): Members {
    const { random, features } = this;
    const { table, prefix } = this.walk(from);
    const relations = relationsOf(this.model, table);
    if (relationDepth > 0 && relations.length > 0 && random.oneIn(3)) {
      const [relation, kind] = [random.pick(relations), random.pick(['some', 'none'])];
      features.add(`${kind} of ${relation.isMany ? 'many' : 'one'}`);
      if (prefix !== '') features.add('relation at the end of a path');
      if (relationDepth === 1) features.add('nested relation condition');
      return {
        [prefix + relation.name]: { [kind]: random.oneIn(4) ? {} : this.where(relation.table, relationDepth - 1) },
      };
    }
    const column = random.pick(this.columns(from, 'where'));
    const nth = nthValue[column.type];
    features.add(`condition on ${column.type}`);
    if (nth === undefined || !random.oneIn(30)) return randomCondition(random, column);
    // Two of the longest lists would exceed a query's limit.
    const length = features.has('long in') || !random.oneIn(20) ? 270 : 9_000;
    features.add('long in');
    const own = [null, ...(column.pool ?? []).slice(0, 40)].filter(() => random.oneIn(2));
    return { [column.name]: { in: [...random.times(length, (i) => nth(2 * (length - i))), ...own] } };
  }

  private rows(table: ModelTable, withDepth: number, hasWhere: boolean, hasOrder: boolean): TestRelated {
    const { random } = this;
    const query: TestRelated = {};
    if (hasWhere) query.where = this.where(table);
    if (hasOrder) query.orderBy = this.orderBy(table);
    if (!random.oneIn(3)) {
      const names = [...table.columns, ...this.columns(table, 'select')].map(({ name }) => name);
      query.select = [...new Set([...random.some(names, 3), names.at(-1) as string])];
    }
    const relations = relationsOf(this.model, table);
    if (withDepth === 0 || relations.length === 0) return query;
    const members = random.some(relations, 2).map((relation) => [relation.name, this.related(relation, withDepth - 1)]);
    return { ...query, with: Object.fromEntries(members) };
  }

  private related(relation: Relation, withDepth: number): true | TestRelated {
    const { random, features } = this;
    const { table, isMany } = relation;
    features.add(`with ${isMany ? 'many' : 'one'}`);
    if (this.computes && isMany && random.oneIn(4)) {
      features.add('count in with');
      return { count: true, where: random.oneIn(2) ? {} : this.where(table, 1) };
    }
    const along = isMany && random.oneIn(2) ? this.alongIndex(relation) : undefined;
    if (along !== undefined) return along;
    if (random.oneIn(4)) return true;
    const query = this.computing(table, (wider) =>
      this.rows(wider, withDepth, random.oneIn(3), isMany && random.oneIn(2)),
    );
    if (isMany && random.oneIn(2)) query.limit = 1 + random.below(3);
    for (const member of Object.keys(query)) features.add(`${member} in with`);
    return query;
  }

  /** Narrows and sorts by the columns that follow the link in an index, which is where order and ranges interact. */
  private alongIndex({ table, pairs }: Relation): TestRelated | undefined {
    const { random } = this;
    const indexed = [table.primaryKey, ...Object.values(table.indexes).map(({ columns }) => columns)].find(
      (names) => names.length > pairs.length && pairs.every(([, related], i) => names[i] === related),
    );
    if (indexed === undefined) return undefined;
    this.features.add('with along an index');
    const rest = indexed.slice(pairs.length).map((name) => columnOf(table, name));
    const next = rest[0] as TestColumn;
    const list = { [next.name]: { in: random.times(4, () => randomValue(random, next)) } };
    return {
      where: random.pick([{}, list, list, randomCondition(random, next)]),
      orderBy: this.directed(rest),
      limit: random.pick([1, 2, 10]),
    };
  }

  private grouped(table: ModelTable): TestRelatedQuery {
    const { random, features } = this;
    const sources = this.columns(table, 'aggregates').filter(isOrdered);
    const aggregates = randomAggregates(random, sources);
    const decimals = sources.filter(({ type }) => type === 'decimal');
    if (decimals.length > 0) aggregates['exact'] = { [random.pick(['sum', 'avg'])]: random.pick(decimals).name };
    if (Object.values(aggregates).every((each) => each === 'count')) features.delete('path in aggregates');
    const { groupBy, columns } = this.groups(table);
    const results = [
      ...columns,
      ...Object.entries(aggregates).flatMap(([name, each]) => this.result(name, each, sources)),
    ];
    const query: TestRelatedQuery = { aggregates, ...(groupBy.length > 0 && { groupBy }) };
    if (random.oneIn(2)) query.where = this.where(table);
    if (results.length === 0) return query;
    if (random.oneIn(2)) query.orderBy = this.directed(results);
    if (random.oneIn(2)) query.having = randomWhere(random, results, random.below(2));
    if (random.oneIn(5)) query.select = [random.pick(results).name];
    if (query.having) features.add('having');
    return query;
  }

  private groups(table: ModelTable) {
    const { random, features } = this;
    const candidates = random.oneIn(5) ? [] : this.columns(table, 'groupBy').filter(isOrdered);
    const times = candidates.filter(({ type }) => type === 'timestamp');
    const plain = candidates.length === 0 ? [] : random.some(candidates, 2);
    if (times.length === 0 || random.oneIn(4)) return { groupBy: plain.map(({ name }) => name), columns: plain };
    const [time, unit] = [random.pick(times), random.pick(['hour', 'day', 'month', 'year'] as const)];
    const group = {
      column: time.name,
      unit,
      ...(random.oneIn(2) && { as: 'period' }),
      ...(random.oneIn(2) && { utcOffsetMinutes: random.pick([330, -480, 60, -1]) }),
    };
    features.add(`group by ${unit}`);
    const others = plain.filter((column) => column !== time && random.oneIn(3));
    return {
      groupBy: [group, ...others.map(({ name }) => name)],
      columns: [{ ...time, name: group.as ?? time.name }, ...others],
    };
  }

  /**
   * An aggregate as a column for `having` and `orderBy`. SQLite cannot compute the mean of a decimal, so that is left
   * out.
   */
  private result(
    name: string,
    aggregate: string | Record<string, string>,
    sources: readonly TestColumn[],
  ): TestColumn[] {
    const [kind, path] = typeof aggregate === 'string' ? ['count'] : (Object.entries(aggregate)[0] as string[]);
    if (kind?.startsWith('count')) return [{ name, type: 'int', nullable: false, pool: [0, 1, 2, 3] }];
    const source = sources.find((column) => column.name === path) as TestColumn;
    this.features.add(`${kind} of ${source.type}`);
    if (kind !== 'avg') return [{ ...source, name, nullable: true }];
    return source.type === 'decimal' ? [] : [{ name, type: 'float', nullable: true }];
  }
}
