import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import type { CommandInput, Query, QueryAnswer, Row, Where } from '@kimberlite/kernel';
import type { ClusterClient } from '../clients/cluster-client.ts';
import { Setup } from './setup.ts';

export interface DocumentRead {
  readonly query: Query;
  readonly answer: QueryAnswer;
}

export interface DocumentOptions {
  /** The number of different keys. */
  readonly count: number;
  readonly random: RandomState;
  readonly written: () => void;
  readonly read: (read: DocumentRead) => void;
}

const tenantId = 100_004;
export { tenantId as documentTenant };
const target = { tenantId, table: 'documents' } as const;
/**
 * A long prefix for every key. Few such keys fit in an inner node of the table's tree, so even a small table has
 * several levels.
 */
const pathPrefix = '/folder'.repeat(120);
/** Now and then a row is larger than a segment usually is. */
const bodyBytes = { usualMax: 1_500, large: 20_000, largeRate: 0.02 } as const;
const shelfMax = 40;
const rowsPerFill = 16;
const queryRate = 0.3;
const schemaChangeRate = 0.05;
/** A query of the past goes back at most this many of the workload's writes. */
const pastWritesMax = 40;

const index = { type: 'CreateIndex', ...target, index: 'by_shelf', columns: ['shelf'] } as const;
const projection = {
  type: 'CreateProjection',
  ...target,
  projection: 'shelves',
  groupBy: ['shelf'],
  aggregates: { n: 'count', first: { min: 'path' } },
} as const;
const schema: readonly CommandInput[] = [
  { type: 'CreateTenant', tenantId, name: 'documents' },
  { type: 'CreateTable', ...target, columns: { path: 'text', shelf: 'int', body: 'text' }, primaryKey: ['path'] },
  index,
  projection,
];
const schemaChanges: readonly CommandInput[] = [
  index,
  { ...projection, projection: 'spare' },
  { type: 'DropIndex', tenantId, index: index.index },
  { type: 'DropProjection', tenantId, projection: 'spare' },
];

const pathOf = (id: number): string => `${pathPrefix}/${String(id).padStart(5, '0')}`;

/** Writes and queries a table whose rows, index, projection and history each take many segments. */
export class Documents {
  private readonly options: DocumentOptions;
  private readonly setup: Setup;
  private readonly positions: number[] = [];
  private filled = 0;
  private rows = 0;

  constructor(options: DocumentOptions) {
    this.options = options;
    this.setup = new Setup(schema, options.random);
  }

  step(client: ClusterClient, onlyReads: boolean, done: () => void): void {
    const { random, count } = this.options;
    if (!this.setup.isDone) return onlyReads ? done() : this.setup.step(client, done);
    if (onlyReads || randomChance(random, queryRate)) return this.ask(client, done);
    if (this.filled < count) return this.fill(client, done);
    const command = randomChance(random, schemaChangeRate) ? randomPick(random, schemaChanges) : this.write();
    client.submit(command, (end) => {
      if (end.type !== 'outcome') return done();
      this.positions.push(end.outcome.position);
      this.options.written();
      done();
    });
  }

  /**
   * Writes the next rows of the initial data, each with its own Upsert. Even the oldest protocol version accepts those,
   * so an upgrade has rows to convert.
   */
  private fill(client: ClusterClient, done: () => void): void {
    let waiting = rowsPerFill;
    for (let i = 0; i < rowsPerFill; i++)
      client.submit({ type: 'Upsert', ...target, row: this.row(this.filled++) }, () => --waiting === 0 && done());
  }

  private write(): CommandInput {
    const key = { path: pathOf(this.id()) };
    const set = { shelf: this.shelf() };
    const row = this.row(this.id());
    return randomPick<CommandInput>(this.options.random, [
      { type: 'Upsert', ...target, row },
      { type: 'Upsert', ...target, row, idempotencyId: `document-${this.rows}` },
      { type: 'Insert', ...target, row },
      { type: 'Update', ...target, key, set },
      { type: 'Delete', ...target, key },
      { type: 'UpdateWhere', ...target, where: this.where(), set },
      { type: 'DeleteWhere', ...target, where: this.where() },
      // Tests rollback: if one of these rows exists, the inserts of the other rows must be undone.
      { type: 'InsertMany', ...target, rows: [row, this.row(this.id()), this.row(this.id())] },
    ]);
  }

  private ask(client: ClusterClient, done: () => void): void {
    const { random, read } = this.options;
    const brief = { ...target, select: ['shelf', '$version'] };
    const position = this.positions.at(-randomInt(random, 1, pastWritesMax));
    const query = randomPick<Query>(random, [
      { ...target, where: { path: pathOf(this.id()) } },
      { ...brief, where: this.where(), orderBy: [{ column: 'path', direction: 'desc' }] },
      { ...brief, ...(position !== undefined && { at: { position } }) },
      { ...target, aggregates: { n: 'count', shelves: { sum: 'shelf' } } },
      { tenantId, table: 'shelves', where: { shelf: this.shelf() } },
    ]);
    client.ask(query, (end) => {
      if (end.type === 'answer') read({ query, answer: end.answer });
      done();
    });
  }

  private where(): Where {
    const { random } = this.options;
    if (randomChance(random, 0.5)) return { shelf: this.shelf() };
    const from = this.id();
    return { path: { gte: pathOf(from), lt: pathOf(from + randomPick(random, [2, 4, rowsPerFill])) } };
  }

  private row(id: number): Row {
    const { random } = this.options;
    const length = randomChance(random, bodyBytes.largeRate)
      ? bodyBytes.large
      : randomInt(random, 0, bodyBytes.usualMax);
    return { path: pathOf(id), shelf: this.shelf(), body: `${++this.rows}`.padEnd(length, '.') };
  }

  private id(): number {
    return randomInt(this.options.random, 0, this.options.count - 1);
  }

  private shelf(): number {
    return randomInt(this.options.random, 1, shelfMax);
  }
}
