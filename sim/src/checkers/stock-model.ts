import { stockColumns } from '../workloads/stock-commands.ts';

// The stock table as a plain list without indexes, written from the reference documentation. It shares no code with the
// kernel.

type Cell = number | string | null;
export type Fields = Readonly<Record<string, unknown>>;
export type StockRow = Fields & { readonly id: number };
/** The table's rows, in id order. */
export type Rows = readonly StockRow[];

/** The fields of the workload's commands and preconditions. */
export interface StockCommand {
  readonly type?: string;
  readonly table?: string;
  readonly idempotencyId?: string;
  readonly if?: readonly StockCommand[];
  readonly commands?: readonly StockCommand[];
  readonly key?: { readonly id: number };
  readonly exists?: boolean;
  readonly where?: Fields;
  readonly row?: StockRow;
  readonly rows?: readonly StockRow[];
  readonly set?: Fields;
  readonly add?: Readonly<Record<string, number>>;
  readonly min?: Readonly<Record<string, number>>;
  readonly max?: Readonly<Record<string, number>>;
  readonly limit?: number;
  readonly returning?: unknown;
  readonly message?: unknown;
}

export interface StockQuery {
  readonly search?: { readonly text: string; readonly prefix?: boolean };
  readonly where?: Fields;
  readonly orderBy?: readonly { readonly column: string; readonly direction: 'asc' | 'desc' }[];
  readonly limit?: number;
  readonly aggregates?: unknown;
}

export interface Change {
  readonly change: string;
  /** The row after the change, or before it for a delete. */
  readonly row: Fields;
}

/** The result of a command, or its rejection and the part that caused it. */
export type Verdict = { readonly result: unknown } | { readonly code: string; readonly at: string };

export interface Prediction {
  readonly verdict: Verdict;
  readonly rows: Rows;
  readonly changes: readonly Change[];
  readonly messages: readonly unknown[];
}

/** Null is the lowest value. */
export const compare = (a: Cell, b: Cell): number => (a === b ? 0 : a === null || (b !== null && a < b) ? -1 : 1);

export function passes(value: Cell, operator: string, operand: unknown): boolean {
  if (operator === 'in') return (operand as readonly Cell[]).includes(value);
  if (operator === 'prefix') return typeof value === 'string' && value.startsWith(operand as string);
  const order = compare(value, operand as Cell);
  if (operator === 'ne') return order !== 0;
  return order === 0 ? ['eq', 'lte', 'gte'].includes(operator) : operator.startsWith(order < 0 ? 'lt' : 'gt');
}

function matches(row: StockRow, where: Fields = {}): boolean {
  return Object.entries(where).every(([name, condition]) => {
    if (name === 'or') return (condition as readonly Fields[]).some((each) => matches(row, each));
    if (name === 'not') return !matches(row, condition as Fields);
    const value = name.split('.').reduce<unknown>((outer, step) => (outer as Fields | null)?.[step] ?? null, row);
    const tests = typeof condition === 'object' && condition !== null ? condition : { eq: condition };
    return Object.entries(tests).every(([operator, operand]) => passes(value as Cell, operator, operand));
  });
}

export function predictAnswer(
  rows: Rows,
  { search, where, orderBy = [], limit, aggregates }: StockQuery,
): readonly Fields[] {
  const plain = (text: unknown): string =>
    String(text ?? '')
      .toLowerCase()
      .replace('é', 'e');
  const hasWord = (row: Fields): boolean =>
    search === undefined || passes(plain(row['shelf']), search.prefix ? 'prefix' : 'eq', plain(search.text));
  const found = rows.filter((row) => hasWord(row) && matches(row, where));
  if (aggregates !== undefined) return [{ n: found.length }];
  for (const { column, direction } of [...orderBy].reverse()) {
    found.sort((a, b) => compare(a[column] as Cell, b[column] as Cell) * (direction === 'asc' ? 1 : -1));
  }
  return found.slice(0, limit);
}

/** Only the modelled columns, with null for those that are missing. */
export const columnsOf = (row: Fields): Fields =>
  Object.fromEntries(stockColumns.map((name) => [name, row[name] ?? null]));

function assigned(row: StockRow, { set, add = {}, min = {}, max = {} }: StockCommand): StockRow {
  const next: Record<string, unknown> = { ...row, ...set };
  const current = (name: string): number | null => row[name] as number | null;
  for (const [name, value] of Object.entries(add)) next[name] = (current(name) ?? 0) + value;
  for (const [name, value] of Object.entries(min)) next[name] = Math.min(current(name) ?? value, value);
  for (const [name, value] of Object.entries(max)) next[name] = Math.max(current(name) ?? value, value);
  return { ...next, id: row.id };
}

/** One command's work on a copy of the rows. It continues after a rejection, but only the first one counts. */
class Attempt {
  rows: Rows;
  rejection: Verdict | null = null;
  readonly changes: Change[] = [];
  readonly messages: unknown[] = [];
  private readonly position: number;
  private readonly path: string[] = [];

  constructor(rows: Rows, position: number) {
    this.rows = rows;
    this.position = position;
  }

  /** Returns the command's result. */
  run(command: StockCommand): unknown {
    const { type, row, rows, key, returning } = command;
    const returned = (written: Fields): Fields => (returning === undefined ? {} : written);
    if (type === 'Transaction') {
      this.each('if', command.if, (condition) => this.require(condition));
      return { results: this.each('commands', command.commands, (part) => this.run(part)) };
    }
    if (type === 'Publish') {
      this.messages.push(command.message);
      return null;
    }
    if (rows !== undefined) {
      return { count: rows.length, ...returned({ rows: this.each('rows', rows, (each) => this.insert(each)) }) };
    }
    if (type === 'Upsert' && row !== undefined) {
      return { inserted: this.find(row.id) === undefined, ...returned({ row: this.put(row) }) };
    }
    if (row !== undefined || key !== undefined) {
      const written = row === undefined ? this.changeOne(command) : this.insert(row);
      return returning === undefined ? null : { row: written };
    }
    const found = this.rows.filter((each) => matches(each, command.where));
    const written = found.slice(0, command.limit).map((each) => this.change(each, command));
    return { count: written.length, more: found.length > written.length, ...returned({ rows: written }) };
  }

  private each<T, R>(list: string, items: readonly T[] | undefined, run: (item: T) => R): R[] {
    return (items ?? []).map((item, index) => {
      this.path.push(`${list}[${index}]`);
      const result = run(item);
      this.path.pop();
      return result;
    });
  }

  private reject(code: string): void {
    this.rejection ??= { code, at: this.path.join('.') };
  }

  private find(id: number | undefined): StockRow | undefined {
    return this.rows.find((row) => row.id === id);
  }

  private require({ key, exists = true, where }: StockCommand): void {
    const row = this.find(key?.id);
    if (row === undefined ? exists : !exists || !matches(row, where)) this.reject('PreconditionFailed');
  }

  private insert(row: StockRow): StockRow {
    if (this.find(row.id) !== undefined) this.reject('DuplicateKey');
    return this.put(row);
  }

  private changeOne(command: StockCommand): StockRow | undefined {
    const row = this.find(command.key?.id);
    if (row === undefined) return void this.reject('RowNotFound');
    if (!matches(row, command.where)) this.reject('PreconditionFailed');
    return this.change(row, command);
  }

  private change(row: StockRow, command: StockCommand): StockRow {
    if (command.type !== 'Delete' && command.type !== 'DeleteWhere') return this.put(assigned(row, command));
    this.rows = this.rows.filter((other) => other !== row);
    this.changes.push({ change: 'delete', row: columnsOf(row) });
    return row;
  }

  private put(given: StockRow): StockRow {
    const columns = columnsOf(given);
    const others = this.rows.filter(({ id }) => id !== given.id);
    const { code } = columns;
    if (code !== null && others.some((other) => other['code'] === code)) this.reject('UniqueViolation');
    this.changes.push({ change: others.length < this.rows.length ? 'update' : 'insert', row: columns });
    const row = { ...columns, id: given.id, $version: this.position };
    this.rows = [...others, row].sort((a, b) => a.id - b.id);
    return row;
  }
}

/** What a command does at this position. A rejected one changes nothing and publishes nothing. */
export function predict(before: Rows, command: StockCommand, position: number): Prediction {
  const attempt = new Attempt(before, position);
  const result = attempt.run(command);
  const { rejection, rows, changes, messages } = attempt;
  return rejection === null
    ? { verdict: { result }, rows, changes, messages }
    : { verdict: rejection, rows: before, changes: [], messages: [] };
}
