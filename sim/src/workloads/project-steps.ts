import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import type { OrderBy, Query, RelatedQuery, Where, With } from '@kimberlite/kernel';
import { shuffled } from '../random.ts';
import { ttlMsMax } from './orders.ts';
import { keyColumnsOf, links, type ProjectTable, projectTables, taskCounts } from './project-schema.ts';

export type Cells = Readonly<Record<string, number | null>>;

export type ProjectQuery = Omit<Query, 'tenantId'>;

export type ProjectRead =
  /** Reads one row by key. With `isRequired`, a query function rejects with `NotFound` if the row is absent. */
  | { readonly type: 'get'; readonly table: string; readonly key: Cells; readonly isRequired?: boolean }
  /** `second-page` follows the query's cursor, if it has one. */
  | { readonly type: 'query' | 'second-page'; readonly query: ProjectQuery };

export type ProjectWrite = { readonly table: string } & (
  | { readonly type: 'Upsert' | 'Insert'; readonly row: Cells; readonly ttlMs?: number }
  | { readonly type: 'InsertMany'; readonly rows: readonly Cells[] }
  | { readonly type: 'Update'; readonly key: Cells; readonly set: Cells }
  | { readonly type: 'Delete'; readonly key: Cells }
  | { readonly type: 'UpdateWhere'; readonly where: Where; readonly set: Cells }
  | { readonly type: 'DeleteWhere'; readonly where: Where }
);

export type ProjectStep = ProjectRead | ProjectWrite;

export const isProjectRead = (step: ProjectStep): step is ProjectRead =>
  step.type === 'get' || step.type === 'query' || step.type === 'second-page';

/**
 * The highest id in each table. The ranges are small enough that writes collide, and large enough that a drawn key is
 * often absent.
 */
const idMax: Readonly<Record<ProjectTable, number>> = { teams: 4, projects: 5, tasks: 7, tags: 2 };
const rankMax = 4;
const ttlRate = 0.6;
/**
 * A time to live that far outlasts a run. Most expiring rows get it, so that later writes often hit rows that have an
 * expiry time.
 */
const beyondRunMs = 30 * 86_400_000;
/** How many relations deep a drawn query may nest `with`, `some` and dotted column paths. */
const depthMax = 2;

/** The relations of a table in both directions. */
const relationsOf = (table: ProjectTable): readonly { name: string; table: ProjectTable; isList: boolean }[] => [
  ...links.flatMap(({ child, name, parent }) => (child === table ? { name, table: parent, isList: false } : [])),
  ...links.flatMap(({ child, inverse, parent }) =>
    parent === table ? { name: inverse, table: child, isList: true } : [],
  ),
];

/** Draws reads and writes of the related tables. */
export class ProjectSteps {
  private readonly random: RandomState;
  private serial = 0;

  constructor(random: RandomState) {
    this.random = random;
  }

  /**
   * Draws writes of one row for each table, each referencing the row of the table above, in random order. These keep
   * the tables filled.
   */
  branch(): readonly ProjectWrite[] {
    let above: Cells = { parentId: null };
    let ownerId: number | null = null;
    const writes = projectTables.map((table): ProjectWrite => {
      const row: Cells = { ...this.row(table), ...above, ...(table === 'tasks' && { ownerId }) };
      above = { parentId: row['id'] ?? null };
      ownerId ??= row['id'] ?? null;
      return { type: 'Upsert', table, row, ...this.ttl() };
    });
    return shuffled(this.random, writes);
  }

  write(): ProjectWrite {
    const table = this.table();
    return this.oneOf<ProjectWrite>(
      () => ({ type: 'Upsert', table, row: this.row(table), ...this.ttl() }),
      () => ({ type: 'Upsert', table, row: this.row(table), ...this.ttl() }),
      () => ({ type: 'Insert', table, row: this.row(table), ...this.ttl() }),
      () => ({ type: 'InsertMany', table, rows: [this.row(table), this.row(table)] }),
      () => ({ type: 'Update', table, key: this.key(table), set: this.assignment(table) }),
      () => ({ type: 'Update', table, key: this.key(table), set: this.assignment(table) }),
      () => ({ type: 'UpdateWhere', table, where: this.where(table, 1), set: this.assignment(table) }),
      () => ({ type: 'Delete', table, key: this.key(table) }),
      () => ({ type: 'Delete', table: 'teams', key: this.key('teams') }),
      () => ({ type: 'DeleteWhere', table, where: { ...this.where(table, 1), rank: this.rank() } }),
    );
  }

  read(): ProjectRead {
    const table = this.table();
    return this.oneOf<ProjectRead>(
      () => ({ type: 'get', table, key: this.key(table) }),
      () => ({ type: 'get', table, key: this.key(table), isRequired: true }),
      () => ({ type: 'second-page', query: { table, ...this.page(table) } }),
      ...Array<() => ProjectRead>(6).fill(() => ({ type: 'query', query: this.query() })),
    );
  }

  query(): ProjectQuery {
    const table = this.table();
    const own = (): Where => this.where(table, 0);
    return this.oneOf<ProjectQuery>(
      () => ({ table, where: own() }),
      () => ({ table, ...this.page(table) }),
      () => ({ table, where: own(), ...this.page(table) }),
      () => ({ table, where: own(), with: this.with(table, depthMax) }),
      () => ({ table, ...this.page(table), with: this.with(table, depthMax) }),
      () => ({ table, where: this.related(table, depthMax) }),
      () => ({ table, where: own(), select: ['id', this.path(table)] }),
      () => ({ table, where: this.where(table, 1), orderBy: [this.order(this.path(table))], limit: this.int(1, 3) }),
      () => this.grouped(table),
    );
  }

  some<T>(min: number, max: number, draw: () => T): T[] {
    return Array.from({ length: this.int(min, max) }, draw);
  }

  private grouped(table: ProjectTable): ProjectQuery {
    const aggregates = { n: 'count', ids: { sum: 'id' } } as const;
    return this.oneOf<ProjectQuery>(
      () => ({ table, where: this.where(table, 1), aggregates: { n: 'count' } }),
      () => ({
        table,
        groupBy: [
          this.oneOf(
            () => 'rank',
            () => this.path(table),
          ),
        ],
        aggregates,
      }),
      () => ({ table: taskCounts.projection, where: { rank: { gte: this.rank() } } }),
      () => ({ table: taskCounts.projection, where: { n: { gt: 1 } } }),
    );
  }

  private page(table: ProjectTable): Pick<Query, 'orderBy' | 'limit'> {
    const columns = randomPick(this.random, [['rank'], ['rank'], ['size'], ['parentId', 'rank'], keyColumnsOf(table)]);
    return { orderBy: columns.map((column) => this.order(column)), limit: this.int(1, 2) };
  }

  private order(column: string): OrderBy {
    return { column, direction: randomPick(this.random, ['asc', 'desc'] as const) };
  }

  private with(table: ProjectTable, depth: number): With {
    const { name, table: other, isList } = randomPick(this.random, relationsOf(table));
    const level: RelatedQuery = {
      ...(randomChance(this.random, 0.3) && { where: this.where(other, depth - 1) }),
      ...(isList && randomChance(this.random, 0.4) && this.page(other)),
      ...(depth > 1 && randomChance(this.random, 0.5) && { with: this.with(other, depth - 1) }),
    };
    return { [name]: level };
  }

  /** A column of a parent, or of a parent's parent. */
  private path(table: ProjectTable, depth: number = depthMax): string {
    const parents = relationsOf(table).filter(({ isList }) => !isList);
    const { name, table: parent } = randomPick(this.random, parents);
    return `${name}.${depth > 1 && randomChance(this.random, 0.4) ? this.path(parent, depth - 1) : 'rank'}`;
  }

  private where(table: ProjectTable, depth: number): Where {
    if (depth > 0 && randomChance(this.random, 0.4)) return this.related(table, depth);
    const id = this.id(table);
    return this.oneOf<Where>(
      () => ({ id }),
      () => ({ id: { gte: id, lte: id + 1 } }),
      () => ({ id: { in: [id, this.id(table)] } }),
      () => ({ rank: { [randomPick(this.random, ['eq', 'lte', 'gt', 'ne'])]: this.rank() } }),
      () => ({ parentId: this.int(1, idMax.teams) }),
      () => ({ or: [{ id }, { rank: this.rank() }] }),
    );
  }

  private related(table: ProjectTable, depth: number): Where {
    const { name, table: other } = randomPick(this.random, relationsOf(table));
    return this.oneOf<Where>(
      () => ({ [this.path(table)]: { gte: this.rank() } }),
      () => ({ [this.path(table)]: this.rank(), id: { lte: this.id(table) } }),
      () => ({ [name]: { some: this.where(other, depth - 1) } }),
      () => ({ [name]: { none: this.where(other, depth - 1) } }),
    );
  }

  private row(table: ProjectTable): Cells {
    return { ...this.references(table), ...this.key(table), rank: this.rank(), size: ++this.serial };
  }

  private references(table: ProjectTable): Cells {
    const own = links.filter(({ child, column }) => child === table && !keyColumnsOf(table).includes(column));
    const idIn = (parent: ProjectTable): number | null => (randomChance(this.random, 0.3) ? null : this.id(parent));
    return Object.fromEntries(own.map(({ column, parent }) => [column, idIn(parent)]));
  }

  private assignment(table: ProjectTable): Cells {
    return {
      size: ++this.serial,
      ...(randomChance(this.random, 0.7) ? { rank: this.rank() } : this.references(table)),
    };
  }

  /**
   * Sometimes draws a time to live. Successive values differ, so that rows written in one op expire in a predictable
   * order.
   */
  private ttl(): { readonly ttlMs?: number } {
    if (!randomChance(this.random, ttlRate)) return {};
    const ttlMs = 1 + ((37 * ++this.serial) % ttlMsMax);
    return { ttlMs: randomChance(this.random, 0.25) ? ttlMs : beyondRunMs + ttlMs };
  }

  private key(table: ProjectTable): Cells {
    return table === 'tags' ? { parentId: this.id('tasks'), id: this.id(table) } : { id: this.id(table) };
  }

  private table(): ProjectTable {
    return randomPick(this.random, projectTables);
  }

  private id(table: ProjectTable): number {
    return this.int(1, idMax[table]);
  }

  private rank(): number {
    return this.int(1, rankMax);
  }

  private int(min: number, max: number): number {
    return randomInt(this.random, min, max);
  }

  private oneOf<T>(...draws: readonly (() => T)[]): T {
    return randomPick(this.random, draws)();
  }
}
