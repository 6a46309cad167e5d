import { expect, test } from 'vitest';
import { type Query, query, QueryRun, queryTables, type Row, validateQuery, type Where } from '../src/index.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';
import { Draw } from './histories/draw.ts';

// Compares random queries over relations with nested loops over plain rows, in three-valued logic where the query asks
// for it.

interface Relation {
  readonly table: string;
  readonly isMany: boolean;
  /** Pairs of an own column and one of the related table. */
  readonly on: readonly (readonly [string, string])[];
}

const one = (table: string, ...on: Relation['on']): Relation => ({ table, isMany: false, on });
const many = (table: string, ...on: Relation['on']): Relation => ({ table, isMany: true, on });

const relations: Record<string, Record<string, Relation>> = {
  users: {
    boss: one('users', ['bossId', 'id']),
    users: many('users', ['id', 'bossId']),
    orders: many('orders', ['id', 'userId']),
  },
  orders: {
    user: one('users', ['userId', 'id']),
    lines: many('lines', ['id', 'orderId']),
  },
  lines: {
    order: one('orders', ['orderId', 'id']),
    notes: many('notes', ['orderId', 'orderId'], ['id', 'lineId']),
  },
  notes: { line: one('lines', ['orderId', 'orderId'], ['lineId', 'id']) },
};
const tables = Object.keys(relations);
const relationsOf = (table: string) => relations[table] as Record<string, Relation>;

function shop(draw: Draw): ConstrainedKernel {
  const kernel = new ConstrainedKernel();
  const to = (table: string, ...columns: string[]) => ({ columns, table, onDelete: 'cascade' });
  const maybe = (count: number) => (draw.chance(0.2) ? null : 1 + draw.below(count));
  const values = () => ({ n: draw.below(30), s: draw.chance(0.2) ? null : `s${draw.below(6)}` });
  const common = { n: 'int', s: 'text?' };
  const boss = { columns: ['bossId'], table: 'users', onDelete: 'setNull' };
  kernel.create('users', { ...common, bossId: 'int?' }, { references: { boss } });
  kernel.create('orders', { ...common, userId: 'int?' }, { references: { user: to('users', 'userId') } });
  const order = to('orders', 'orderId');
  kernel.create('lines', { ...common, orderId: 'int' }, { references: { order }, primaryKey: ['orderId', 'id'] });
  const line = to('lines', 'orderId', 'lineId');
  kernel.create('notes', { ...common, orderId: 'int?', lineId: 'int?' }, { references: { line } });
  kernel.fill('users', 30, () => ({ ...values(), bossId: maybe(30) }));
  kernel.fill('orders', 120, () => ({ ...values(), userId: maybe(25) }));
  kernel.fill('lines', 300, (id) => ({ ...values(), id: id % 3, orderId: 1 + (id - 1 - ((id - 1) % 3)) / 3 }));
  kernel.fill('notes', 150, () => ({ ...values(), orderId: maybe(100), lineId: maybe(2) }));
  // Most rows are older than this column, so their cells are packed again when they are read.
  for (const table of tables) kernel.do('AlterTable', table, { add: { late: { type: 'int', default: 7 } } });
  for (const table of tables) kernel.do('UpdateWhere', table, { where: { n: { lt: 10 } }, set: { late: 3 } });
  kernel.do('CreateIndex', 'orders', { index: 'by_n', columns: ['n'] });
  kernel.finishWork();
  return kernel;
}

function drawSteps(draw: Draw, from: string): { prefix: string; table: string } {
  let [prefix, table] = ['', from];
  while (draw.chance(0.55) && prefix.length < 20) {
    const [name, relation] = draw.oneOf(Object.entries(relationsOf(table)).filter(([, { isMany }]) => !isMany));
    [prefix, table] = [`${prefix}${name}.`, relation.table];
  }
  return { prefix, table };
}

const drawPath = (draw: Draw, table: string, columns = ['id', 'n', 's', 'late']): string =>
  drawSteps(draw, table).prefix + draw.oneOf(columns);

function drawWhere(draw: Draw, table: string, depth: number): Where {
  const nested = () => drawWhere(draw, table, depth + 1);
  const weight = depth < 3 ? 1 : 0;
  return draw.weighted<Where>([
    [weight, () => ({ not: nested() })],
    [2 * weight, () => ({ [draw.oneOf(['and', 'or'])]: [nested(), nested()] })],
    [
      3 * weight,
      () => {
        const { prefix, table: last } = drawSteps(draw, table);
        const [name, relation] = draw.oneOf(Object.entries(relationsOf(last)));
        const inner = draw.chance(0.2) ? {} : drawWhere(draw, relation.table, depth + 1);
        return { [prefix + name]: { [draw.oneOf(['some', 'some', 'none'])]: inner } };
      },
    ],
    [
      4,
      () => {
        const name = drawPath(draw, table);
        const value = () => (draw.chance(0.1) ? null : name.endsWith('s') ? `s${draw.below(6)}` : draw.below(30));
        const operator = draw.oneOf(['eq', 'eq', 'ne', 'lt', 'gte', 'in']);
        return { [name]: { [operator]: operator === 'in' ? Array.from({ length: draw.below(20) }, value) : value() } };
      },
    ],
  ]);
}

type Cell = number | string | null;
const compare = (a: Cell, b: Cell): number => (a === b ? 0 : a === null ? -1 : b === null || a > b ? 1 : -1);

class Model {
  readonly rows: Record<string, readonly Row[]>;
  private readonly linked = new Map<Relation, Map<Row, readonly Row[]>>();

  constructor(kernel: ConstrainedKernel) {
    this.rows = Object.fromEntries(tables.map((table) => [table, kernel.all(table)]));
  }

  private related(relation: Relation, row: Row | undefined): readonly Row[] {
    if (row === undefined) return [];
    const known = this.linked.get(relation) ?? new Map<Row, readonly Row[]>();
    const links = (other: Row) => relation.on.every(([own, its]) => row[own] !== null && row[own] === other[its]);
    const found = known.get(row) ?? (this.rows[relation.table] as Row[]).filter(links);
    this.linked.set(relation, known.set(row, found));
    return found;
  }

  private walk(from: string, start: Row, name: string) {
    const names = name.split('.');
    let [table, row]: [string, Row | undefined] = [from, start];
    for (const step of names.slice(0, -1)) {
      const relation = relationsOf(table)[step] as Relation;
      [table, row] = [relation.table, this.related(relation, row)[0]];
    }
    return { table, row, last: names.at(-1) as string };
  }

  value(table: string, start: Row, name: string): Cell {
    const { row, last } = this.walk(table, start, name);
    return (row?.[last] ?? null) as Cell;
  }

  /** 1 is true, 0 false and 0.5 unknown. */
  truth(table: string, start: Row, where: Where, isSql: boolean): number {
    const [name, member] = Object.entries(where)[0] ?? [];
    if (name === undefined) return 1;
    const of = (part: unknown) => this.truth(table, start, part as Where, isSql);
    if (name === 'not') return 1 - of(member);
    if (name === 'and' || name === 'or') return Math[name === 'or' ? 'max' : 'min'](...(member as Where[]).map(of));
    const [operator, operand] = Object.entries(member as object)[0] as [string, never];
    if (operator === 'some' || operator === 'none') {
      const { table: last, row, last: rest } = this.walk(table, start, name);
      const relation = relationsOf(last)[rest] as Relation;
      const isFound = this.related(relation, row).some(
        (each) => this.truth(relation.table, each, operand, isSql) === 1,
      );
      return Number(isFound === (operator === 'some'));
    }
    const value = this.value(table, start, name);
    if (operator === 'in') {
      const list: Cell[] = operand;
      return list.includes(value) ? 1 : isSql && value === null && list.length > 0 ? 0.5 : 0;
    }
    const isOrdering = operator === 'lt' || operator === 'gte';
    if (isSql && (operand === null ? isOrdering : value === null)) return 0.5;
    const order = compare(value, operand);
    return Number({ eq: order === 0, ne: order !== 0, lt: order < 0, gte: order >= 0 }[operator]);
  }
}

/** A query, and all the rows of its pages. */
function drawQuery(draw: Draw, model: Model): { asked: object; expected: readonly Row[] } {
  const table = draw.oneOf(tables);
  const where = drawWhere(draw, table, 0);
  const isSql = draw.chance(0.5);
  const common = { tenantId: 1, table, where, nulls: isSql ? 'sql' : 'lowest' };
  const rows = (model.rows[table] as Row[]).filter((row) => model.truth(table, row, where, isSql) === 1);
  const by = drawPath(draw, table);
  const of = (row: Row, name: string) => model.value(table, row, name);
  const sorted = rows.toSorted((a, b) => compare(of(a, by), of(b, by)));
  if (draw.chance(0.6)) {
    const select = [...new Set(['id', drawPath(draw, table), drawPath(draw, table)])];
    const direction = draw.oneOf(['asc', 'desc', undefined]);
    const inOrder = direction === undefined ? rows : direction === 'asc' ? sorted : sorted.toReversed();
    const orderBy = direction && [{ column: by, direction }];
    const expected = inOrder.map((row) => Object.fromEntries(select.map((name) => [name, of(row, name)])));
    return { asked: { ...common, select, orderBy, limit: draw.oneOf([70, 1_000]) }, expected };
  }
  const summed = drawPath(draw, table, ['n', 'late']);
  const expected = [...new Set(sorted.map((row) => of(row, by)))].map((key) => {
    const terms = rows.filter((row) => of(row, by) === key).map((row) => of(row, summed) as number | null);
    const given = terms.filter((term) => term !== null);
    return { [by]: key, rows: terms.length, sum: given.length === 0 ? null : given.reduce((a, b) => a + b) };
  });
  return { asked: { ...common, groupBy: [by], aggregates: { rows: 'count', sum: { sum: summed } } }, expected };
}

function allPages(asked: object, answer: (valid: Query) => ReturnType<typeof query>): readonly Row[] {
  const rows: Row[] = [];
  let cursor: string | undefined;
  do {
    const valid = validateQuery({ ...asked, cursor });
    const page = valid.ok ? answer(valid.value) : valid;
    if (!page.ok) throw new Error(page.error.message);
    rows.push(...page.value.rows);
    cursor = page.value.cursor;
  } while (cursor !== undefined);
  return rows;
}

test.each([1, 2])('queries over relations match a model, now, in the log and in the past (seed %i)', (seed) => {
  const draw = new Draw(seed);
  const kernel = shop(draw);
  const model = new Model(kernel);
  const { state } = kernel;
  const change = () => {
    const table = draw.oneOf(tables);
    const where = { n: draw.below(30) };
    if (draw.chance(0.1)) kernel.do('DeleteWhere', table, { where, limit: 1 });
    else kernel.do('UpdateWhere', table, { where, limit: 2, set: { n: draw.below(30), s: null } });
  };
  const inSlices = (valid: Query) => {
    const run = new QueryRun(state, valid);
    for (;;) {
      const answered = run.advance();
      if (answered !== undefined) return answered;
      change();
    }
  };
  for (let round = 0; round < 60; round++) {
    const { asked, expected } = drawQuery(draw, model);
    const text = JSON.stringify(asked);
    const past = { ...asked, at: state.position };
    change();
    expect(allPages(asked, inSlices), text).toEqual(expected);
    const inLog = draw.chance(0.5) ? { version: 3 } : {};
    expect(
      allPages(past, (valid) => query({ ...kernel.state, ...inLog }, valid)),
      text,
    ).toEqual(expected);
    expect(
      allPages(asked, (valid) => query({ ...state, version: 3 }, valid)),
      text,
    ).toEqual(expected);
    const valid = validateQuery(asked);
    expect(new Set(queryTables(state, asked)), text).toEqual(new Set(queryTables(state, valid.ok && valid.value)));
  }
});
