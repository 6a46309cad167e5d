import type { Random, TestColumn } from './random-queries.ts';
import type { Scope } from './related-sql.ts';
import { typedLiteral, type ValueType } from './sql-values.ts';

// Random expressions, each with its SQL. Factors are small and divisors are powers of two, so that SQLite's results are
// exact.

export interface TestExpression {
  readonly written: unknown;
  readonly type: ValueType;
  readonly sql: (scope: Scope) => string;
}

export const constants: Record<string, readonly unknown[]> = {
  int: [-2, 0, 1, 2, 3, 12],
  float: [-0.5, 0.25, 2.5],
  decimal: ['0', '0.1', '-19.99'],
  text: ['', 'a', ' é'],
  bool: [true, false],
  timestamp: [0, 1_704_067_200_000_000],
};

const types = Object.keys(constants) as ValueType[];
const symbols = { eq: '=', ne: '<>', lt: '<', lte: '<=', gt: '>', gte: '>=' };
const formats = { year: '%Y', month: '%m', day: '%d', weekday: '%u', hour: '%H', minute: '%M' };

function constant(type: ValueType, value: unknown): TestExpression {
  const isCast = type === 'decimal' || type === 'timestamp';
  const written = isCast ? { cast: [{ value }, type] } : type === 'text' ? { value } : value;
  // A bare integer in `order by` would be the number of a column.
  return { written, type, sql: () => `coalesce(${typedLiteral(type, value)}, null)` };
}

interface Sources {
  readonly random: Random;
  readonly features: Set<string>;
  readonly columns: () => readonly TestColumn[];
  readonly count: () => TestExpression | undefined;
}

export function randomExpression(from: Sources, type = from.random.pick(types), depth = 2): TestExpression {
  const { random, features } = from;
  const leaf = (): TestExpression => {
    const count = type === 'int' && random.oneIn(3) && from.count();
    const columns = [...from.columns(), ...from.columns()].filter((column) => column.type === type);
    if (count || columns.length === 0 || random.oneIn(6)) return count || constant(type, random.pick(constants[type]));
    const { name } = random.pick(columns);
    return { written: name, type, sql: (scope) => scope.term(name).sql };
  };
  if (depth === 0) return leaf();
  /** `$0` in the SQL stands for the first operand. An operand is a type, or a list of ints to choose from. */
  const form =
    (operator: string, sql: string, wanted: (ValueType | number[])[], ...setting: unknown[]) =>
    (): TestExpression => {
      const operands = wanted.map((each) =>
        Array.isArray(each) ? constant('int', random.pick(each)) : randomExpression(from, each, depth - 1),
      );
      const items = [...operands.map(({ written }) => written), ...setting];
      features.add(`${operator} to ${type}`);
      return {
        written: { [operator]: operator === 'not' ? items[0] : items },
        type,
        sql: (scope) => `(${sql.replace(/\$(\d)/g, (_, i) => operands[i].sql(scope))})`,
      };
    };
  const [other, [comparison, symbol], [part, format]] = [
    random.pick(types),
    random.pick(Object.entries(symbols)),
    random.pick(Object.entries(formats)),
  ];
  const numeric = [
    form('add', '$0 + $1', [type, type]),
    form('subtract', '$0 - $1', [type, type]),
    form('multiply', '$0 * $1', [type, [-2, -1, 0, 2]]),
  ];
  const seconds = '($0 - ($0 % 1000000 + 1000000) % 1000000) / 1000000';
  const forms = {
    int: [
      ...numeric,
      form('quotient', '$0 / $1', ['int', 'int']),
      form('remainder', '$0 % $1', ['int', 'int']),
      form('datePart', `cast(strftime('${format}', ${seconds}, 'unixepoch') as integer)`, ['timestamp'], part),
    ],
    float: [...numeric, form('divide', '1.0 * $0 / $1', ['int', [0, 2, -4]]), form('round', 'round($0)', ['float'], 0)],
    decimal: [
      ...numeric,
      form('add', '$0 + cast($1 * 1000000 as integer)', ['decimal', random.pick(['int', 'float'])]),
      form('remainder', '$0 % $1', ['decimal', 'decimal']),
      form('round', '($0 + sign($0) * 50000) / 100000 * 100000', ['decimal'], 1),
    ],
    text: [
      form('concat', '$0 || $1 || $2', ['text', 'int', 'text']),
      form('cast', 'cast($0 as text)', ['int'], 'text'),
    ],
    bool: [
      ...random.times(3, () => form(comparison, `$0 ${symbol} $1`, [other, other])),
      form(comparison, `$0 ${symbol} $1 * 1000000`, ['decimal', 'int']),
      form('and', '$0 and $1', ['bool', 'bool']),
      form('or', '$0 or $1', ['bool', 'bool']),
      form('not', 'not $0', ['bool']),
    ],
    timestamp: [form('add', '$0 + $1', ['timestamp', 'int'])],
  }[type];
  const choices = [
    form('coalesce', 'coalesce($0, $1)', [type, type]),
    form('if', 'iif($0, $1, $2)', ['bool', type, type]),
  ];
  return random.pick([leaf, ...choices, ...forms])();
}
