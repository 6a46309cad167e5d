import { inspect, isDeepStrictEqual } from 'node:util';
import { expect } from 'vitest';
import {
  branchOf,
  type CommandInput,
  type KernelState,
  type Outcome,
  type Query,
  QueryRun,
  query,
  validateQuery,
} from '../../src/index.ts';
import { ConstrainedKernel } from '../constrained-kernel.ts';
import { type Random, randomSource } from './random-queries.ts';
import type { TestAlteration } from './related-alterations.ts';
import { RelatedQueries } from './related-queries.ts';
import { createCommands, type Members, type Model, type ModelTable, randomModel, tableOf } from './related-schema.ts';
import { RelatedWrites, type TestWrite } from './related-writes.ts';
import { type Problem, SqliteTables } from './sqlite-tables.ts';
import { constants } from './random-expressions.ts';
import { written } from './related-sql.ts';

const pagesMax = 3;

/** A row can break several rules. SQLite reports the first in the order below, and the kernel has another order. */
const codes: Record<Problem, readonly string[]> = {
  'NOT NULL': ['NotNullViolation', 'CheckViolation', 'DuplicateKey', 'UniqueViolation'],
  CHECK: ['CheckViolation', 'DuplicateKey', 'UniqueViolation'],
  UNIQUE: ['DuplicateKey', 'UniqueViolation'],
  'FOREIGN KEY': ['ReferenceViolation'],
  'no row': ['RowNotFound', 'NotNullViolation'],
};

/** `expect` is too slow to compare every table after every write. */
function expectSame(actual: unknown, expected: unknown): void {
  if (!isDeepStrictEqual(actual, expected)) expect(actual).toEqual(expected);
}

/** The same random tables in the kernel and in SQLite. Each method asks both, and compares. */
export class RelatedTables {
  readonly random: Random;
  private readonly kernel = new ConstrainedKernel();
  private readonly sqlite: SqliteTables;
  private readonly contents: Record<string, Members[]> = {};
  private readonly seen: Set<string>;
  /** The step in progress, for the report of a failure. */
  private step: unknown;

  /**
   * `padding` is a number of similar rows that the last table has before its others. `seen` collects what was tested.
   */
  constructor(
    seed: number,
    { size, padding = 0, version = 3 }: { size: number; padding?: number; version?: number },
    seen: Set<string>,
  ) {
    this.kernel.version = version;
    this.random = randomSource(seed);
    this.seen = seen;
    this.sqlite = new SqliteTables(randomModel(this.random, size, padding > 0));
    this.fill(size, padding);
  }

  get model(): Model {
    return this.sqlite.model;
  }

  /** Runs the steps on the loaded tables. A failure shows the last step and the schema. */
  test(label: string, steps: () => void): void {
    try {
      this.load();
      steps();
    } catch (error) {
      const shown = inspect(
        { step: this.step, schema: createCommands(this.model) },
        { depth: null, breakLength: 160, compact: 8, maxArrayLength: 20 },
      );
      throw new Error(`with ${label}, the kernel and SQLite differ at ${shown}`, { cause: error });
    } finally {
      this.sqlite.close();
    }
  }

  /** Continues from a checkpoint of the kernel, which also audits its state. */
  restart(): void {
    this.kernel.restart();
  }

  /** Makes the given writes, or random ones. */
  write(given?: TestWrite[]): void {
    const generator = new RelatedWrites(this.random, this.model, this.contents);
    const writes = given ?? generator.writes();
    const [rowsBefore, changesBefore] = [Object.values(this.contents).flat().length, this.sqlite.totalChanges];
    const outcome = this.send(writes);
    const { problem, at, counts, wasDeferred } = this.sqlite.transact(writes);
    this.expectVerdict(outcome, problem);
    this.compareTables(problem ? [] : this.reachOf(writes));
    const [{ type, merge, table }] = writes as [TestWrite];
    const kind = writes.length > 1 ? 'Transaction' : merge ? 'merge' : type;
    if (!outcome.ok) {
      const { error } = outcome;
      const part = writes.length > 1 ? error.at : ['commands[0]', error.at].filter(Boolean).join('.');
      // SQLite does not say which statement left a reference dangling.
      if (problem !== 'FOREIGN KEY') expect(part).toBe(at);
      this.seen.add(`${kind}: ${error.code}`);
      if (error.code === 'CheckViolation') this.seen.add(error.check === null ? 'value not allowed' : 'check failed');
      const isFolded =
        error.code === 'UniqueViolation' && tableOf(this.model, error.table).indexes[error.index]?.ignoreCase;
      if (isFolded) this.seen.add('duplicate ignoring case');
      return;
    }
    this.seen.add(kind);
    if (wasDeferred) this.seen.add('deferred reference');
    if (writes.length > 1) return;
    const [count = 0] = counts;
    if (type.endsWith('Where')) expect(outcome.result).toMatchObject({ count });
    if (type.endsWith('Where') && count > 0)
      for (const feature of generator.features) this.seen.add(`write with ${feature}`);
    if (!type.startsWith('Delete')) return;
    const removed = rowsBefore - Object.values(this.contents).flat().length;
    if (removed > count) this.noteCascade(tableOf(this.model, table));
    if (this.sqlite.totalChanges - changesBefore > removed) this.seen.add('setNull');
  }

  alter({ kind, command, altered }: TestAlteration): void {
    const { kernel } = this;
    let outcome = this.run(command);
    const { position } = kernel.state;
    const isBackground = kernel.state.work.size > 0;
    if (isBackground && command['type'] === 'AlterTable') this.writeDuringAlteration(altered.name);
    kernel.finishWork();
    const failure = kernel.schema(altered.name)['lastFailure'] as Members | null;
    if (failure?.['position'] === position) outcome = { ok: false, error: failure } as never;
    this.step = command;
    this.expectVerdict(outcome, this.sqlite.alter(altered));
    this.compareTables(isBackground ? this.model.map(({ name }) => name) : [altered.name]);
    this.seen.add(`${kind} ${outcome.ok ? 'accepted' : 'rejected'}${isBackground ? ' in the background' : ''}`);
  }

  /** Asks about the present state while further writes reach the kernel only, and then returns to that state. */
  ask(count: number): void {
    const { kernel, random } = this;
    const captured = kernel.state;
    kernel.state = branchOf(captured);
    const disturb = () => void this.send(new RelatedWrites(random, this.model, this.contents).writes(), false);
    const inSlices = (state: KernelState, asked: Query) => {
      kernel.state = branchOf(kernel.state);
      const run = new QueryRun(state, asked);
      for (let answer = run.advance(); ; answer = run.advance()) {
        if (answer !== undefined) return answer;
        this.seen.add('paused');
        disturb();
      }
    };
    const ways = {
      captured: (asked: Query) => inSlices(captured, asked),
      past: (asked: Query) => inSlices(kernel.state, { ...asked, at: { position: captured.position } }),
      inLog: (asked: Query) => query({ ...captured, version: kernel.version }, asked),
    };
    for (let i = 0; i < count; i++) {
      const way = random.pick(['captured', 'past', 'inLog'] as const);
      this.compareQuery(way, ways[way]);
      if (random.oneIn(2)) disturb();
    }
    kernel.state = captured;
  }

  /**
   * Assigns a random expression to a column, expects the values that SQLite computes, and then returns to the present
   * state.
   */
  assign(): void {
    const { kernel, random } = this;
    const table = random.pick(this.model);
    const column = random.pick(table.columns);
    if (table.primaryKey.includes(column.name) || !(column.type in constants)) return;
    const e = new RelatedQueries(random, this.model).expression(table, column.type);
    const captured = kernel.state;
    kernel.state = branchOf(captured);
    const outcome = this.run({
      type: 'UpdateWhere',
      table: table.name,
      where: {},
      assign: { [column.name]: e.written },
    });
    if (outcome.ok) {
      const expected = this.sqlite.query(table, { computed: { e } });
      expectSame(
        kernel.all(table.name),
        expected.map(({ e: value, ...row }) => ({ ...row, [column.name]: value })),
      );
      this.seen.add(`assign ${column.type}`);
    } else expect(outcome.error.code).toMatch(/Violation$/);
    kernel.state = captured;
  }

  private compareQuery(way: string, answerTo: (asked: Query) => ReturnType<typeof query>): void {
    const table = this.random.pick(this.model);
    const generator = new RelatedQueries(this.random, this.model, this.kernel.version > 3);
    const asked = generator.query(table);
    this.step = { way, table: table.name, ...asked };
    const rows: Members[] = [];
    let cursor: string | undefined;
    let pages = 0;
    do {
      const valid = validateQuery({ tenantId: 1, table: table.name, ...written(asked), cursor });
      const answer = valid.ok ? answerTo(valid.value) : valid;
      if (!answer.ok) throw new Error(answer.error.message);
      rows.push(...answer.value.rows);
      cursor = answer.value.cursor;
    } while (++pages < pagesMax && cursor !== undefined);
    const expected = this.sqlite.query(table, asked, pagesMax * (asked.limit as number));
    expectSame(rows, expected);
    if (rows.length === 0) return;
    for (const feature of generator.features) {
      this.seen.add(feature).add(`${feature}, ${way}`);
      if (pages > 1) this.seen.add(`${feature}, paged`);
    }
  }

  /** SQLite still has the old schema, so it must accept whatever the kernel accepts. */
  private writeDuringAlteration(name: string): void {
    for (let i = 0; i < 6 && this.kernel.state.work.size > 0; i++) {
      const writes = new RelatedWrites(this.random, this.model, this.contents).writes(tableOf(this.model, name));
      if (this.send(writes).ok) expect(this.sqlite.transact(writes).problem).toBeUndefined();
      if (i === 3) this.restart();
    }
  }

  private noteCascade(table: ModelTable): void {
    this.seen.add('cascade');
    const cascades = (parent: ModelTable) =>
      this.model.filter(({ references }) =>
        references.some((each) => each.isActive && each.onDelete === 'cascade' && each.table === parent.name),
      );
    if (table.primaryKey.length > 1) this.seen.add('cascade from a composite key');
    if (cascades(table).includes(table)) this.seen.add('cascade in a table that refers to itself');
    if (cascades(table).some((child) => child !== table && cascades(child).includes(table)))
      this.seen.add('cascade in a cycle of tables');
  }

  private expectVerdict(outcome: Outcome, problem: Problem | undefined): void {
    if (outcome.ok) expect(problem, 'the kernel accepted it').toBeUndefined();
    else expect(problem ? codes[problem] : [], inspect(outcome.error)).toContain(outcome.error.code);
  }

  private run(command: object): Outcome {
    this.step = command;
    return this.kernel.run({ tenantId: 1, ...command } as CommandInput);
  }

  private send(writes: readonly TestWrite[], isStep = true): Outcome {
    const { step } = this;
    const outcome = this.run(writes.length > 1 ? { type: 'Transaction', commands: writes } : (writes[0] as TestWrite));
    if (!isStep) this.step = step;
    return outcome;
  }

  /** Reads from SQLite only the tables that it may have changed. */
  private compareTables(changed: readonly string[]): void {
    for (const table of this.model) {
      if (changed.includes(table.name)) this.contents[table.name] = this.sqlite.query(table);
      expectSame(this.kernel.all(table.name), this.contents[table.name]);
    }
  }

  /** The tables that these writes can change. */
  private reachOf(writes: readonly TestWrite[]): string[] {
    const deletes = writes.some(({ type }) => type.startsWith('Delete'));
    return deletes ? this.model.map(({ name }) => name) : writes.map(({ table }) => table);
  }

  /** Offers random rows to SQLite, then links them to rows that came later, which makes cycles. */
  private fill(size: number, padding: number): void {
    const { model, contents, sqlite, random } = this;
    const generator = new RelatedWrites(random, model, contents);
    for (const table of model) {
      const rows: Members[] = [];
      contents[table.name] = rows;
      for (let i = 0; i < 3 * size && rows.length < size; i++) {
        const row = generator.linkedRow(table);
        if (sqlite.offer(table, row)) rows.push(row);
      }
    }
    for (const table of model) {
      for (const reference of table.references.filter((each) => each.table >= table.name)) {
        for (const row of contents[table.name] ?? []) sqlite.offerChange(table, row, generator.link(table, reference));
      }
    }
    if (padding > 0) sqlite.pad(model.at(-1) as ModelTable, padding);
  }

  /** One transaction inserts all rows, children first. */
  private load(): void {
    const inserts = this.model
      .map((table) => ({ type: 'InsertMany', table: table.name, rows: this.sqlite.query(table) }))
      .filter(({ rows }) => rows.length > 0)
      .toReversed();
    const loading = inserts.length > 0 ? [{ type: 'Transaction', commands: inserts }] : [];
    for (const command of [...createCommands(this.model), ...loading]) this.expectVerdict(this.run(command), undefined);
    this.compareTables(this.model.map(({ name }) => name));
  }
}
