import type { TestQuery } from './random-queries.ts';

export function literal(value: unknown): string {
  if (value instanceof Uint8Array) return `x'${Buffer.from(value).toString('hex')}'`;
  if (typeof value === 'string') return `'${value.replaceAll("'", "''")}'`;
  return typeof value === 'object' && value !== null ? literal(JSON.stringify(value)) : String(value);
}

const symbols: Record<string, string> = { eq: '=', ne: '<>', lt: '<', lte: '<=', gt: '>', gte: '>=' };
const jsonTypes: Record<string, string> = { number: "'integer', 'real'", string: "'text'", boolean: "'true', 'false'" };

/** What a name in a condition stands for. */
export interface Term {
  readonly sql: string;
  /** The path into a JSON column, such as `.a[0]`. */
  readonly jsonPath?: string;
  readonly literal: (value: unknown) => string;
}

/** Resolves the names in a condition. */
export interface Names {
  term(name: string): Term;
  /** SQL that is true if a row of the relation matches. */
  exists?(relation: string, where: object, isLowest: boolean): string;
}

const ownColumns: Names = {
  term: (name) => (name.startsWith('doc') ? { sql: 'doc', jsonPath: name.slice(3), literal } : { sql: name, literal }),
};

/** SQLite limits the depth of an expression, so longer lists cannot be written with `or`. */
const spelledOutMax = 16;

function longList({ sql, literal }: Term, items: readonly unknown[], isLowest: boolean): string {
  const listed = `${sql} in (${items.filter((item) => item !== null).map(literal)})`;
  const test = items.includes(null) ? `${listed} or ${sql} is null` : listed;
  return isLowest ? `coalesce(${test}, false)` : `(${test})`;
}

/**
 * One operator as SQL. With `isLowest`, every result that SQL leaves unknown is decided as if null were the lowest
 * value.
 */
function comparison(term: Term, operator: string, operand: unknown, ignoreCase: boolean, isLowest: boolean): string {
  if (operator === 'in') {
    const items = operand as unknown[];
    if (items.length > spelledOutMax) return longList(term, items, isLowest);
    const each = items.map((item) => comparison(term, 'eq', item, ignoreCase, isLowest));
    return `(${[...each, 'false'].join(' or ')})`;
  }
  const path = term.jsonPath && literal(`$${term.jsonPath}`);
  const fold = (sql: string) => (ignoreCase ? `lower(${sql})` : sql);
  const column = fold(path ? `json_extract(${term.sql}, ${path})` : term.sql);
  const value = fold(term.literal(operand));
  if (operand === null) {
    const lowest = { eq: 'is null', ne: 'is not null', lte: 'is null', gt: 'is not null' }[operator];
    if (!isLowest && operator !== 'eq' && operator !== 'ne') return 'null';
    return lowest ? `(${column} ${lowest})` : String(operator === 'gte');
  }
  let sql = `${column} ${symbols[operator]} ${value}`;
  if (operator === 'prefix') sql = `instr(${column}, ${value}) = 1`;
  if (operator === 'contains') sql = `instr(${column}, ${value}) > 0`;
  // JSON values of different types are unequal and have no order.
  const isOtherType = `${column} is not null and json_type(${term.sql}, ${path}) not in (${jsonTypes[typeof operand]})`;
  if (path) sql = `iif(${isOtherType}, ${operator === 'ne'}, ${sql})`;
  return isLowest ? `coalesce(${sql}, ${['lt', 'lte', 'ne'].includes(operator)})` : `(${sql})`;
}

export function condition(where: object, isLowest: boolean, names: Names): string {
  const parts = Object.entries(where).flatMap(([name, member]) => {
    if (name === 'not') return `(not ${condition(member, isLowest, names)})`;
    if (name === 'and' || name === 'or') {
      return `(${member.map((item: object) => condition(item, isLowest, names)).join(` ${name} `)})`;
    }
    const { ignoreCase = false, ...operators } = member?.constructor === Object ? member : { eq: member };
    return Object.entries(operators).map(([operator, operand]) =>
      operator === 'some' || operator === 'none'
        ? `(${operator === 'none' ? 'not ' : ''}${names.exists?.(name, operand as object, isLowest)})`
        : comparison(names.term(name), operator, operand, ignoreCase, isLowest),
    );
  });
  return `(${[...parts, 'true'].join(' and ')})`;
}

function aggregateSql([name, aggregate]: [string, string | object]): string {
  const [kind, column] = typeof aggregate === 'string' ? ['count', '*'] : (Object.entries(aggregate)[0] as string[]);
  return `${kind === 'countDistinct' ? `count(distinct ${column})` : `${kind}(${column})`} as ${name}`;
}

export function toSql(query: TestQuery, primaryKey: readonly string[], rowsMax: number): string {
  const { where = {}, nulls, groupBy = [], aggregates, select = [], orderBy = [] } = query;
  const shown = aggregates ? [...groupBy, ...Object.entries(aggregates).map(aggregateSql)] : select;
  const ties = (aggregates ? groupBy : primaryKey).map((column) => ({ column, direction: orderBy.at(-1)?.direction }));
  const order = [...orderBy, ...ties].map(({ column, direction = 'asc' }) => `${column} ${direction}`);
  return [
    `select ${shown} from t where ${condition(where, nulls === 'lowest', ownColumns)}`,
    groupBy.length > 0 ? `group by ${groupBy}` : '',
    order.length > 0 ? `order by ${order}` : '',
    `limit ${rowsMax}`,
  ].join(' ');
}
