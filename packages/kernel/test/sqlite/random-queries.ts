import { createHash } from 'node:crypto';

// Random schemas, rows and queries, from small sets of values so that ties and matches are common.

export function randomSource(seed: number) {
  let state = createHash('sha256').update(String(seed)).digest().readUInt32BE() | 1;
  const below = (count: number): number => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % count;
  };
  const pick = <T>(items: readonly T[]): T => items[below(items.length)] as T;
  const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));
  const some = <T>(items: readonly T[], most: number): T[] => [...new Set(times(1 + below(most), () => pick(items)))];
  return { below, pick, times, some, oneIn: (count: number) => below(count) === 0 };
}
export type Random = ReturnType<typeof randomSource>;

export interface TestColumn {
  name: string;
  type: 'int' | 'float' | 'text' | 'bool' | 'bytes' | 'timestamp' | 'json' | 'decimal' | 'uuid';
  nullable: boolean;
  /** The values to draw from, in place of the usual ones of the type. Required for decimal and uuid. */
  pool?: readonly unknown[];
}

const texts = ['', 'a', 'A', 'ab', 'aB', 'abc', 'b', 'Ba', 'zebra', 'é', '€uro', '😀', '\uffff', "it's"];
const byteLists = [[], [0], [0, 0], [0, 255], [1], [255], [255, 255], [97, 0, 98]];
const jsonLeaves = [null, 0, 1, 2.5, -3, 'a', 'A', 'ab', true, false];

export function randomValue(random: Random, { type, nullable, pool }: TestColumn): unknown {
  if (nullable && random.oneIn(5)) return null;
  if (pool !== undefined) return random.pick(pool);
  switch (type) {
    case 'int':
      if (random.oneIn(60)) return random.pick([2n ** 53n + 1n, -(2n ** 53n) - 1n, 2 ** 32, -(2 ** 32)]);
      return random.oneIn(2) ? random.below(8) - 2 : random.below(2000);
    case 'timestamp':
      return 1_700_000_000_000_000 + random.below(50);
    case 'float':
      // Quarters add up exactly, so the order of the terms does not matter to SQLite.
      return (random.below(60) - 20) / 4;
    case 'text':
      return random.pick(texts);
    case 'bool':
      return random.oneIn(2);
    case 'bytes':
      return Uint8Array.from(random.pick(byteLists));
    case 'json': {
      const leaf = () => random.pick(jsonLeaves);
      return random.pick([
        {},
        { a: leaf() },
        { a: { b: leaf() }, list: random.times(random.below(3), leaf) },
        [leaf()],
      ]);
    }
  }
}

export function randomSchema(random: Random) {
  const ordered = ['int', 'int', 'float', 'text', 'text', 'bool', 'bytes', 'timestamp'] as const;
  const columns: TestColumn[] = [
    { name: 'k', type: random.pick(ordered), nullable: false },
    { name: 'id', type: 'int', nullable: false },
    ...random.times(2 + random.below(3), (i) => ({
      name: `c${i}`,
      type: random.pick(ordered),
      nullable: random.oneIn(2),
    })),
    { name: 'doc', type: 'json', nullable: true },
    // Added after half of the rows are written.
    { name: 'late', type: random.pick(ordered), nullable: true },
  ];
  const primaryKey = random.pick([['id'], ['id'], ['k', 'id'], ['id', 'k']]);
  const names = columns.filter(({ type }) => type !== 'json').map(({ name }) => name);
  return { columns, primaryKey, indexes: random.times(random.below(5), () => random.some(names, 3)) };
}

const comparisons = ['eq', 'eq', 'ne', 'lt', 'lte', 'gt', 'gte'];

export function randomCondition(random: Random, column: TestColumn): Record<string, unknown> {
  const { name, type } = column;
  if (type === 'json') {
    const path = name + random.pick(['.a', '.a.b', '.list[0]', '[0]', '.missing']);
    return { [path]: { [random.pick(comparisons)]: random.pick(jsonLeaves) } };
  }
  const operand = () => {
    if (random.oneIn(12)) return null;
    return type === 'int' && random.oneIn(8) ? random.below(8) - 2.5 : randomValue(random, column);
  };
  const present = () => randomValue(random, { ...column, nullable: false });
  if (type === 'text' && random.oneIn(5)) {
    return { [name]: { [random.pick(['eq', 'ne', 'prefix', 'contains'])]: present(), ignoreCase: true } };
  }
  const operators = [...comparisons, 'in', ...(type === 'text' || type === 'bytes' ? ['prefix', 'contains'] : [])];
  const entries = random.some(operators, 2).map((operator) => {
    if (operator === 'in') return [operator, random.times(random.below(4), operand)];
    return [operator, operator === 'prefix' || operator === 'contains' ? present() : operand()];
  });
  return { [name]: random.oneIn(4) ? operand() : Object.fromEntries(entries) };
}

/** Combines the conditions that `leaf` returns with `and`, `or` and `not`. */
export function randomLogic(
  random: Random,
  leaf: () => Record<string, unknown>,
  depth: number,
): Record<string, unknown> {
  const nested = () => randomLogic(random, leaf, depth - 1);
  const part = () => {
    const kind = depth === 0 ? 'column' : random.pick(['column', 'column', 'or', 'or', 'and', 'not']);
    if (kind === 'column') return leaf();
    return { [kind]: kind === 'not' ? nested() : random.times(1 + random.below(3), nested) };
  };
  return random.oneIn(4) ? { ...part(), ...part() } : part();
}

export const randomWhere = (random: Random, columns: readonly TestColumn[], depth: number) =>
  randomLogic(random, () => randomCondition(random, random.pick(columns)), depth);

export function randomAggregates(random: Random, columns: readonly TestColumn[]) {
  const aggregate = () => {
    const { name, type } = random.pick(columns);
    const kinds = [
      'count',
      'countDistinct',
      'min',
      'max',
      ...(['int', 'float', 'decimal'].includes(type) ? ['sum', 'avg'] : []),
    ];
    return random.oneIn(5) ? 'count' : { [random.pick(kinds)]: name };
  };
  return Object.fromEntries(random.times(1 + random.below(random.pick([1, 3])), (i) => [`x${i}`, aggregate()]));
}

/** Fixes some of an index's columns and sorts by some, which is where order and ranges interact. */
function alongIndex(random: Random, columns: readonly TestColumn[], indexed: readonly string[]) {
  const fixed = columns.filter(({ name }) => indexed.includes(name) && random.oneIn(2));
  const sorted = new Set([...indexed.filter(() => !random.oneIn(3)), random.pick(['k', 'c0', 'c1'])]);
  const direction = random.pick(['asc', 'desc']);
  return {
    where: Object.fromEntries(fixed.map((column) => [column.name, randomValue(random, column)])),
    nulls: 'sql',
    select: ['id'],
    orderBy: [...sorted].map((column) => ({ column, direction })),
    limit: random.pick([1, 2, 7]),
  };
}

export function randomQuery(random: Random, columns: readonly TestColumn[], indexes: readonly string[][]) {
  const ordered = columns.filter(({ type }) => type !== 'json');
  const names = ordered.map(({ name }) => name);
  const aggregates = random.oneIn(3) ? randomAggregates(random, ordered) : undefined;
  const groupBy = aggregates && random.oneIn(2) ? random.some(names, 2) : undefined;
  // SQLite rounds a mean of large ints differently, which could change the order.
  const exact = Object.entries(aggregates ?? {}).filter(([, each]) => typeof each === 'string' || !('avg' in each));
  const sortable = aggregates ? [...(groupBy ?? []), ...exact.map(([name]) => name)] : names;
  const orderBy =
    sortable.length > 0 && random.oneIn(2)
      ? random.some(sortable, 3).map((column) => ({ column, direction: random.pick(['asc', 'desc']) }))
      : undefined;
  const leading = columns.filter(({ name }) => name === 'id' || indexes.some(([first]) => first === name));
  const where = random.pick([
    () => undefined,
    () => ({ or: random.times(2, () => randomCondition(random, random.pick(leading))) }),
    () => randomWhere(random, leading, random.below(3)),
    ...random.times(3, () => () => randomWhere(random, columns, random.below(3))),
  ])();
  if (!aggregates && indexes.length > 0 && random.oneIn(4)) return alongIndex(random, columns, random.pick(indexes));
  const select = aggregates
    ? undefined
    : random.oneIn(20)
      ? ['*']
      : ['id', ...random.some(names, 1).filter((name) => name !== 'id')];
  return {
    where,
    nulls: random.pick(['sql', 'lowest']),
    groupBy,
    aggregates,
    select,
    orderBy,
    limit: random.pick([1, 7, 100]),
  };
}
export type TestQuery = ReturnType<typeof randomQuery>;
