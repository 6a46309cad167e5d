import { expect, test } from 'vitest';
import { workRowsMax } from '../../src/index.ts';
import { randomValue } from './random-queries.ts';
import { alterationKinds, randomAlteration } from './related-alterations.ts';
import type { ModelTable } from './related-schema.ts';
import { RelatedTables } from './related-tables.ts';

const rounds = Number(process.env['SQLITE_ROUNDS'] ?? 1);
const firstSeed = Number(process.env['PROPERTY_SEED'] ?? 1);
/** Schemas after which a feature counts as unreachable. */
const schemasMax = 150;

/**
 * Runs the steps on `schemas` random schemas, and on further ones until they have tested every feature in `reaching`.
 */
function onRandomTables(
  {
    schemas,
    reaching,
    ...shape
  }: { schemas: number; reaching: readonly string[]; size: number; padding?: number; version?: number },
  steps: (tables: RelatedTables) => void,
): void {
  const seen = new Set<string>();
  const missing = () => reaching.filter((feature) => !seen.has(feature));
  for (let i = 0; i < schemas * rounds || (i < schemasMax && missing().length > 0); i++) {
    const tables = new RelatedTables(firstSeed + i, shape, seen);
    tables.test(`PROPERTY_SEED=${firstSeed + i}`, () => steps(tables));
  }
  expect(missing(), 'features that no case reached').toEqual([]);
}

const pairs = (firsts: readonly string[], separator: string, seconds: readonly string[]) =>
  firsts.flatMap((first) => seconds.map((second) => first + separator + second));

const canFail = ['required', 'values', 'add check', 'add reference'];

test('random writes and schema changes have the outcome that they have in SQLite', () => {
  const writes = ['Insert', 'InsertMany', 'Upsert', 'merge', 'Update', 'Increment', 'UpdateWhere', 'Transaction'];
  const reaching = [
    ...writes,
    ...pairs(writes, ': ', ['ReferenceViolation', 'CheckViolation']),
    ...pairs(['Insert', 'Upsert', 'merge', 'Update'], ': ', ['NotNullViolation', 'UniqueViolation']),
    ...pairs(['Delete'], ': ', ['ReferenceViolation', 'CheckViolation', 'RowNotFound']),
    ...['DeleteWhere: ReferenceViolation', 'Insert: DuplicateKey'],
    ...['value not allowed', 'check failed', 'duplicate ignoring case'],
    ...['deferred reference', 'setNull', 'cascade from a composite key'],
    ...pairs(['cascade in'], ' ', ['a table that refers to itself', 'a cycle of tables']),
    ...pairs(['write with'], ' ', ['path in where', 'path in orderBy', 'some of many', 'none of many']),
    ...pairs(alterationKinds, ' ', ['accepted']),
    ...pairs([...canFail, 'add index'], ' ', ['rejected']),
  ];
  onRandomTables({ schemas: 20, size: 8, reaching }, (tables) => {
    const { random } = tables;
    for (let i = 0; i < 80; i++) {
      const alteration = random.oneIn(6) && randomAlteration(random, random.pick(tables.model), `added${i}`);
      if (alteration) tables.alter(alteration);
      else tables.write();
      if (i % 40 === 39) tables.restart();
    }
    tables.ask(5);
  });
});

test('changes that run in the background have the outcome that they have in SQLite', () => {
  const reaching = pairs([...pairs(canFail, ' ', ['accepted', 'rejected']), 'type accepted'], ' ', [
    'in the background',
  ]);
  onRandomTables({ schemas: 5, size: 8, padding: workRowsMax + 60, reaching }, (tables) => {
    const { random } = tables;
    for (const [i, kind] of ['drop reference', ...canFail, 'type'].entries()) {
      const alteration = randomAlteration(random, tables.model.at(-1) as ModelTable, `added${i}`, kind);
      if (alteration === undefined) continue;
      const { column, altered } = alteration;
      if (kind === 'required' && random.oneIn(3)) {
        const set = { [column.name]: randomValue(random, column) };
        tables.write([{ type: 'UpdateWhere', table: altered.name, where: { [column.name]: null }, set }]);
      }
      tables.alter(alteration);
    }
    tables.restart();
  });
});

const relational = [
  ...pairs(['path in'], ' ', ['where', 'select', 'orderBy', 'groupBy', 'aggregates']),
  ...pairs(['some', 'none'], ' of ', ['one', 'many']),
  ...['with one', 'with many', 'having', 'long in'],
];

test('random queries of related tables give the answers of SQLite', () => {
  const reaching = [
    ...pairs(relational, ', ', ['captured', 'past', 'inLog', 'paged']),
    ...['path of several references', 'relation at the end of a path', 'nested relation condition'],
    ...pairs(['where', 'select', 'orderBy', 'limit', 'with'], ' in ', ['with']),
    ...pairs(['group by'], ' ', ['hour', 'day', 'month', 'year']),
    ...pairs(['condition on', 'min of', 'max of'], ' ', ['decimal', 'uuid']),
    'with along an index',
    ...['condition on json', 'sum of decimal', 'avg of decimal'],
  ];
  onRandomTables({ schemas: 24, size: 10, reaching }, (tables) => tables.ask(30));
  // At this size the planner starts from the related rows, if few of them match.
  onRandomTables({ schemas: 5, size: 80, reaching: relational }, (tables) => tables.ask(40));
});

test('queries of large related tables give the answers of SQLite while writes continue', () => {
  onRandomTables({ schemas: 2, size: 1200, reaching: [...relational, 'paused'] }, (tables) => tables.ask(50));
});

test('computed columns, counts and offsets give the answers of SQLite', () => {
  const uses = pairs(['computed in'], ' ', ['where', 'select', 'orderBy', 'groupBy', 'aggregates', 'with']);
  const reaching = [
    ...pairs([...uses, 'offset', 'count', 'count in with'], ', ', ['captured', 'past', 'inLog', 'paged']),
    ...['offset in with', 'path in computed', 'count behind a path', 'concat to text', 'datePart to int'],
    ...pairs(['add', 'subtract', 'multiply', 'if', 'coalesce'], ' to ', ['int', 'float', 'decimal']),
    ...pairs(['eq', 'ne', 'lt', 'lte', 'gt', 'gte', 'and', 'or', 'not'], ' to ', ['bool']),
    ...pairs(['assign'], ' ', ['int', 'float', 'decimal', 'text', 'bool', 'timestamp']),
  ];
  onRandomTables({ schemas: 16, size: 10, version: 4, reaching }, (tables) => {
    for (let i = 0; i < 10; i++) tables.assign();
    tables.ask(30);
  });
  onRandomTables({ schemas: 2, size: 80, version: 4, reaching: ['paused'] }, (tables) => tables.ask(20));
});
