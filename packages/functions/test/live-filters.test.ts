import { encodeValue } from '@kimberlite/client/internal';
import { encodeQueryCall } from '@kimberlite/wire';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { defineFunctions, defineTable, query, z } from '../src/index.ts';
import { Primary } from './primary.ts';

const scores = defineTable('scores', {
  columns: { game: 'int', player: 'int', points: 'int?' },
  primaryKey: ['game', 'player'],
});
const app = defineFunctions({
  read: query(z.array(z.any()), ({ tx }, reads) =>
    reads.map(({ table = 'scores', key, ...asked }) => (key ? tx.table(table).get(key) : tx.table(table).query(asked))),
  ),
});
const upsert = (row) => ({ type: 'Upsert', tenantId: 1, table: 'scores', row });

function primaryWith(rows) {
  const primary = new Primary(app, [scores]);
  const definition = { groupBy: ['game'], aggregates: { sum: { sum: 'points' } }, where: { player: { ne: 0 } } };
  primary.send([{ type: 'CreateProjection', tenantId: 1, table: 'scores', projection: 'sums', ...definition }]);
  if (primary.state.projections.ascend().value.filled !== null) primary.commit(primary.dueAfter(1));
  if (rows.length > 0) primary.send(rows.map(upsert));
  return primary;
}

/**
 * Runs the reads as a live call, then applies the command. Tells whether the filters matched and the result changed.
 */
function effectOf(primary, reads, command, filterBytesMax = 262_144) {
  const { machine } = primary;
  const call = machine.liveCalls.open(encodeQueryCall({ tenantId: 1, name: 'read', input: encodeValue(reads) }));
  const { reader } = call.run(primary.state, filterBytesMax, () => []);
  expect(primary.runs.at(-1)).toMatchObject({ outcome: 'ok' });
  const from = { through: primary.state.position, taken: 0 };
  const routing = machine.routing(reader);
  routing.add(reader);
  primary.send([command]);
  const routed = routing.slice(primary.state, from).route();
  let step = routed.next();
  while (!step.done) step = routed.next();
  return {
    isMatched: step.value.has(reader),
    isChanged: call.run(primary.state, filterBytesMax, () => []).body !== null,
  };
}

const small = fc.nat(3);
const key = fc.record({ game: fc.nat(1), player: small }, { noNullPrototype: true });
const row = fc.tuple(key, fc.option(small)).map(([given, points]) => ({ ...given, points }));
const column = fc.constantFrom('game', 'player', 'points');
const operator = fc.constantFrom('eq', 'ne', 'lt', 'gte');
const condition = (name) => fc.tuple(name, operator, small).map(([of, is, value]) => ({ [of]: { [is]: value } }));
const read = fc.oneof(
  key.map((given) => ({ key: given })),
  fc.record({ table: fc.constant('sums'), where: condition(fc.constantFrom('game', 'sum')) }),
  fc.record(
    {
      limit: fc.integer({ min: 1, max: 3 }),
      where: fc.oneof(
        condition(column),
        condition(column).map((not) => ({ not })),
      ),
      nulls: fc.constantFrom('sql', 'lowest'),
      orderBy: fc.uniqueArray(fc.record({ column, direction: fc.constantFrom('asc', 'desc') }), {
        minLength: 1,
        selector: (by) => by.column,
      }),
    },
    { requiredKeys: ['limit'] },
  ),
);
const write = fc.oneof(
  row.map(upsert),
  key.map((where) => ({ type: 'DeleteWhere', tenantId: 1, table: 'scores', where })),
);

test('the filters match every write that changes the result', () => {
  const steps = fc.array(fc.tuple(fc.array(read, { minLength: 1, maxLength: 2 }), write), { minLength: 10 });
  fc.assert(
    fc.property(fc.array(row, { minLength: 6 }), steps, (rows, pairs) => {
      const primary = primaryWith(rows);
      for (const [reads, command] of pairs)
        expect(effectOf(primary, reads, command)).not.toEqual({ isMatched: false, isChanged: true });
    }),
    { numRuns: 30 },
  );
});

const top = { orderBy: [{ column: 'points', direction: 'desc' }], limit: 2 };
const other = { game: 2, player: 1, points: 0 };

test.each([
  ['another key', [{ key: { game: 1, player: 1 } }]],
  ['a row outside the condition', [{ where: { game: 1 } }]],
  ['a row outside many conditions', Array.from({ length: 20 }, (_, i) => ({ where: { game: 3 + i } }))],
  ['a row after the page', [top]],
  ['another group of a projection', [{ table: 'sums', key: { game: 1 } }]],
])('the filters ignore %s, unless memory is short', (_, reads) => {
  const rows = [1, 2, 3, 4].map((player) => ({ game: 1, player, points: player }));
  expect(effectOf(primaryWith(rows), reads, upsert(other))).toEqual({ isMatched: false, isChanged: false });
  expect(effectOf(primaryWith(rows), reads, upsert(other), 0)).toEqual({ isMatched: true, isChanged: false });
});

const put = (table, given) => ({ type: 'Upsert', tenantId: 1, table, row: given });

/** Games 0 to 3 of the teams 0 to 3, which form a cycle of rivals, and players 1 and 2 in each game. */
function primaryWithRelations() {
  const ids = [0, 1, 2, 3];
  const primary = primaryWith(ids.flatMap((game) => [1, 2].map((player) => ({ game, player, points: player }))));
  const to = (table, name) => ({ columns: [name], table });
  const create = (table, columns, references) => ({
    type: 'CreateTable',
    tenantId: 1,
    table,
    columns,
    primaryKey: ['id'],
    references,
  });
  primary.send([
    create('teams', { id: 'int', rivalId: 'int?', n: 'int?' }, { rival: to('teams', 'rivalId') }),
    create('games', { id: 'int', teamId: 'int?' }, { team: to('teams', 'teamId') }),
    { type: 'InsertMany', tenantId: 1, table: 'teams', rows: ids.map((id) => ({ id, rivalId: (id + 1) % 4 })) },
    ...ids.map((id) => put('games', { id, teamId: id })),
    { type: 'AlterTable', tenantId: 1, table: 'scores', addReferences: { match: to('games', 'game') } },
  ]);
  return primary;
}

test('the filters match every write that changes related rows', () => {
  const level = fc.constantFrom(
    { scores: { limit: 1, orderBy: ['points'] } },
    { team: { with: { rival: true, teams: true } } },
    { team: { select: ['rival.n'] } },
    { scores: { where: { 'match.team.n': 1 } } },
    { team: { with: { games: { where: { scores: { none: { points: 0 } } } } } } },
  );
  const where = fc.oneof(
    small.map((id) => ({ id })),
    small.map((n) => ({ id: { gt: 0 }, 'team.n': { ne: n } })),
  );
  const related = fc.record({ table: fc.constant('games'), where, limit: fc.constant(1), with: level });
  const change = fc.oneof(
    write,
    fc.record({ id: small, teamId: fc.option(small) }).map((game) => put('games', game)),
    fc.record({ id: small, rivalId: fc.option(small), n: small }).map((team) => put('teams', team)),
  );
  const primary = primaryWithRelations();
  for (const [asked, command] of fc.sample(fc.tuple(related, change), { seed: 38, numRuns: 100 }))
    expect(effectOf(primary, [asked], command)).not.toEqual({ isMatched: false, isChanged: true });
});

test("the filters match the rows behind a level's path", () => {
  const reads = [{ table: 'games', where: { id: 1 }, with: { team: { select: ['rival.n'] } } }];
  expect(effectOf(primaryWithRelations(), reads, put('teams', { id: 2, n: 1 }))).toEqual({
    isMatched: true,
    isChanged: true,
  });
});

test('the filters ignore the related rows of other rows', () => {
  const primary = primaryWithRelations();
  const reads = [{ table: 'games', where: { id: 1 }, with: { scores: true, team: true } }];
  for (const command of [upsert(other), put('teams', { id: 2, n: 1 })])
    expect(effectOf(primary, reads, command)).toEqual({ isMatched: false, isChanged: false });
  for (const command of [upsert({ ...other, game: 1 }), put('teams', { id: 1, n: 1 })])
    expect(effectOf(primary, reads, command)).toEqual({ isMatched: true, isChanged: true });
});
