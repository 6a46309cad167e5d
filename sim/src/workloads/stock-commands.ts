import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import type {
  CommandInput,
  JsonValue,
  PreconditionInput,
  Query,
  Row,
  TransactionPartInput,
  Where,
} from '@kimberlite/kernel';
import { shuffled } from '../random.ts';
import { followedTopic } from './deliveries.ts';

export const stockTable = 'stock';
export const stockColumns = ['id', 'count', 'shelf', 'code', 'weight', 'meta'] as const;

const table = stockTable;
const shown = [...stockColumns, '$version'];
/** Ids and codes are drawn from so few values that writes often collide. */
const idMax = 10;
const codeMax = 20;
const shelves = [null, '', 'a1', 'a2', 'b1', 'é1'] as const;
/**
 * How many forms of `where` condition a run uses for its conditional writes. They are few, so that each form is reused
 * with many different values.
 */
const guardsPerRun = 4;

const textIndex = 'stock_words';
const shelfIndex = { table, index: 'stock_by_shelf', columns: ['shelf', 'count'], ifNotExists: true } as const;

/**
 * The commands that create the schema, each of which is safe to repeat. Protocol version 1 rejects them, so the
 * workload starts under a later version.
 */
export const stockSchema = (tenantId: number): readonly CommandInput[] => [
  {
    type: 'CreateTable',
    tenantId,
    table,
    columns: { id: 'int', count: 'int', shelf: 'text?', code: 'int?', weight: 'float?', meta: 'json?' },
    primaryKey: ['id'],
    ifNotExists: true,
  },
  { type: 'CreateIndex', tenantId, table, index: 'stock_by_code', columns: ['code'], unique: true, ifNotExists: true },
  { type: 'CreateIndex', tenantId, ...shelfIndex },
];

/** Draws commands and queries for one table with a unique and a compound index. */
export class StockCommands {
  private readonly tenantId: number;
  private readonly random: RandomState;
  private readonly guards: readonly (() => Where)[];
  private messages = 0;

  constructor(tenantId: number, random: RandomState) {
    this.tenantId = tenantId;
    this.random = random;
    this.guards = shuffled(random, this.conditions()).slice(0, guardsPerRun);
  }

  /** Fills about half of the table. */
  opening(): CommandInput {
    const rows = [1, 3, 5, 7, 9].map((id) => ({ ...this.row(), id, code: id }));
    return { type: 'InsertMany', tenantId: this.tenantId, table, rows };
  }

  command(): CommandInput {
    const { tenantId, random } = this;
    if (randomChance(random, 0.5)) return { ...this.write(), tenantId };
    const conditions = randomChance(random, 0.5) ? { if: this.some(1, 2, () => this.precondition()) } : {};
    const commands = [...this.some(0, 1, () => this.message()), ...this.some(1, 3, () => this.write())];
    return { type: 'Transaction', tenantId, ...conditions, commands: shuffled(random, commands) };
  }

  /**
   * A change of the schema that must not change any result. It invalidates the plans that the kernel has cached for the
   * table.
   */
  schemaChange(): CommandInput {
    const { tenantId } = this;
    return randomPick<CommandInput>(this.random, [
      { type: 'DropIndex', tenantId, index: shelfIndex.index },
      { type: 'CreateIndex', tenantId, ...shelfIndex },
      { type: 'CreateIndex', tenantId, ...shelfIndex },
      { type: 'AlterTable', tenantId, table, add: { spare: 'text?' } },
      { type: 'AlterTable', tenantId, table, drop: ['spare'] },
    ]);
  }

  /** Draws a query. Most of the drawn queries can be answered through an index. */
  query(): Query {
    const target = { tenantId: this.tenantId, table };
    const direction = randomPick(this.random, ['asc', 'desc'] as const);
    const orderBy = (...columns: readonly string[]) => columns.map((column) => ({ column, direction }));
    return this.oneOf<Query>(
      () => ({ ...target, select: shown, where: this.oneOf(...this.conditions()) }),
      () => ({ ...target, select: shown, where: { shelf: this.shelf() }, orderBy: orderBy('count', 'id') }),
      () => ({ ...target, select: shown, orderBy: orderBy('shelf', 'count', 'id'), limit: this.int(1, idMax) }),
      () => ({ ...target, select: shown, where: { code: { gte: this.code() } }, orderBy: orderBy('code', 'id') }),
      () => ({ ...target, where: { shelf: { lte: this.shelf() } }, aggregates: { n: 'count' } }),
    );
  }

  textIndex(): CommandInput {
    const target = { tenantId: this.tenantId, index: textIndex };
    return { type: 'CreateIndex', ...target, table, columns: ['shelf'], search: true, ifNotExists: true };
  }

  /**
   * Draws a text search of the `shelf` column. Each value is a single word, so all matches rank equally and come in key
   * order.
   */
  search(): Query {
    const text = randomPick(this.random, ['A', 'a1', 'A2', 'b1', 'E1', 'é']);
    const search = { index: textIndex, text, prefix: randomChance(this.random, 0.5) };
    const where = randomChance(this.random, 0.5) ? this.guard() : {};
    return { tenantId: this.tenantId, table, select: shown, search, where, limit: this.int(1, idMax) };
  }

  /** The same command with one number changed, which may be part of a text. */
  varied(command: CommandInput): CommandInput {
    const parts = JSON.stringify({ ...command, tenantId: undefined }).split(/(\d+)/);
    const at = 2 * this.int(0, (parts.length - 3) / 2) + 1;
    parts[at] = String(Number(parts[at]) + 1);
    return { ...JSON.parse(parts.join('')), tenantId: this.tenantId };
  }

  private conditions(): readonly (() => Where)[] {
    return [
      () => ({ count: { gte: this.count() } }),
      () => ({ count: { gt: this.int(-3, 3), lte: this.int(3, 9) } }),
      () => ({ shelf: { ne: this.shelf() } }),
      () => ({ shelf: { lt: this.shelf() }, count: { ne: this.count() } }),
      () => ({ shelf: { in: this.some(2, 3, () => this.shelf()) } }),
      () => ({ shelf: { prefix: randomPick(this.random, ['a', 'b', 'é']) } }),
      () => ({ count: { in: this.some(3, 4, () => this.count()) } }),
      () => ({ weight: { lte: this.weight() } }),
      () => ({ or: [{ shelf: this.shelf() }, { code: { lt: this.code() } }] }),
      () => ({ not: { code: this.code() }, count: { lt: this.count() } }),
      () => ({ 'meta.size': { ne: this.int(1, 2) } }),
    ];
  }

  private write(): TransactionPartInput {
    const key = { id: this.int(1, idMax) };
    const target = { table, ...(randomChance(this.random, 0.3) && { returning: shown }) };
    const increment = (): TransactionPartInput => ({
      type: 'Increment',
      ...target,
      key,
      where: this.guard(),
      ...this.assignments(),
    });
    return this.oneOf<TransactionPartInput>(
      increment,
      increment,
      increment,
      increment,
      () => ({ type: 'Upsert', ...target, row: this.row() }),
      () => ({ type: 'Upsert', ...target, row: this.row() }),
      () => ({ type: 'Insert', ...target, row: this.row() }),
      () => ({ type: 'InsertMany', ...target, rows: this.some(1, 3, () => this.row()) }),
      () => ({ type: 'Update', ...target, key, set: { shelf: this.shelf(), code: this.code(), meta: this.meta() } }),
      () => ({ type: 'Delete', ...target, key }),
      () => ({ type: 'UpdateWhere', ...target, where: this.guard(), limit: this.int(1, 3), ...this.assignments() }),
      () => ({ type: 'DeleteWhere', ...target, where: this.guard(), limit: 1 }),
    );
  }

  private assignments(): Readonly<Partial<Record<'set' | 'add' | 'min' | 'max', Row>>> {
    const add = { count: this.int(-3, 3) };
    return this.oneOf<ReturnType<StockCommands['assignments']>>(
      () => ({ add }),
      () => ({ add }),
      () => ({ add: { ...add, weight: 0.5 }, set: { shelf: this.shelf() } }),
      () => ({ min: { count: this.count() }, max: { code: this.int(1, codeMax) } }),
    );
  }

  private precondition(): PreconditionInput {
    const row = { table, key: { id: this.int(1, idMax) } };
    return randomChance(this.random, 0.8)
      ? { ...row, where: this.guard() }
      : { ...row, exists: randomChance(this.random, 0.5) };
  }

  private message(): TransactionPartInput {
    return { type: 'Publish', topic: followedTopic, message: { serial: ++this.messages, tags: ['é', null] } };
  }

  /** Draws a row, which sometimes leaves out the nullable columns. */
  private row(): Row {
    const required = { id: this.int(1, idMax), count: this.count() };
    if (randomChance(this.random, 0.2)) return required;
    return { ...required, shelf: this.shelf(), code: this.code(), weight: this.weight(), meta: this.meta() };
  }

  private meta(): JsonValue {
    const size = this.int(1, 2);
    return randomPick<JsonValue>(this.random, [
      { size },
      { tags: ['é', { deep: [true, null] }], size, ratio: 0.5 },
      [size, 'a'],
      'text',
      null,
    ]);
  }

  private guard(): Where {
    return this.oneOf(...this.guards);
  }

  private count(): number {
    return this.int(0, 6);
  }

  private shelf(): string | null {
    return randomPick(this.random, shelves);
  }

  private code(): number | null {
    return randomChance(this.random, 0.2) ? null : this.int(1, codeMax);
  }

  /** Draws a weight. Both whole numbers and fractions occur, because they are encoded differently. */
  private weight(): number | null {
    return randomPick(this.random, [null, 1, 1.5, 2, 2.5]);
  }

  private int(min: number, max: number): number {
    return randomInt(this.random, min, max);
  }

  private oneOf<T>(...draws: readonly (() => T)[]): T {
    return randomPick(this.random, draws)();
  }

  private some<T>(min: number, max: number, draw: () => T): T[] {
    return Array.from({ length: this.int(min, max) }, draw);
  }
}
