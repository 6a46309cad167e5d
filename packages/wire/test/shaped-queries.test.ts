import { type Grant, ok, protocolVersion } from '@kimberlite/base';
import { validateQuery } from '@kimberlite/kernel';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  decodeQuery,
  decodeQueryAnswer,
  encodeCommands,
  encodeQuery,
  encodeShapedCommand,
  encodeShapedQuery,
  joinCommands,
  readCommands,
} from '../src/index.ts';
import { applyBody, damage, machine, mostly, strange, withTables } from './compact-calls.ts';
import { where } from './data-commands.ts';

const seed = 36_002;
const rows = [0, 1, 2].map((id) => ({ type: 'Upsert', tenantId: 1, table: 't', row: { id, n: id, s: 'ab'[id % 2] } }));
const { state } = applyBody(withTables(), encodeCommands(rows), 3);
const answer = (body) => decodeQueryAnswer(machine.query(state, body));
const asMsgpack = (query) => encodeQuery(validateQuery(query).value ?? expect.unreachable());

const newer = [
  { at: { position: 6 } },
  { at: { timestamp: 5 } },
  { groupBy: ['s'], aggregates: { total: { sum: 'n' } }, having: { total: { gt: 1 } } },
  { with: { u: { limit: 7, where: { n: 4 }, select: ['n'], with: { tenantId: true, type: { where: { s: 'b' } } } } } },
  { where: { u: { none: { s: { contains: 'a' } }, some: { n: 2 } } } },
];

const query = fc
  .record(
    {
      tenantId: mostly(fc.constant(1), fc.constantFrom(0, 2)),
      table: mostly(fc.constant('t'), fc.constantFrom('p', 'v', '$tables', '$tenants', '$sessions', '$other')),
      where,
      limit: mostly(fc.integer({ min: 1, max: 3 }), fc.oneof(strange, fc.constantFrom(0, 10_000, 10_001))),
      explain: mostly(fc.boolean(), strange),
      more: mostly(
        fc.constantFrom(
          { select: ['s', '$version'] },
          {
            orderBy: [
              { column: 's', direction: 'asc' },
              { column: 'n', direction: 'desc' },
            ],
          },
          { groupBy: ['s'], aggregates: { total: { sum: 'n' } } },
          ...newer,
        ),
        fc.constantFrom(
          { select: [] },
          { groupBy: [] },
          { cursor: 'x' },
          { cursor: 1 },
          { type: 'Query' },
          { at: 1 },
          { at: true },
          { with: {} },
          { with: { u: { cursor: 'x' } } },
          { with: { u: { limit: 0 } } },
          { nulls: 'sql' },
          { key: { id: 1 } },
        ),
      ),
    },
    { requiredKeys: ['tenantId', 'table'] },
  )
  .map(({ more, ...rest }) => ({ ...rest, ...more }));

const shaped = fc.sample(query, { seed, numRuns: 4000 }).flatMap((each) => {
  const body = encodeShapedQuery(each, protocolVersion);
  return body === null ? [] : [{ query: each, body }];
});

describe('shaped queries', () => {
  it('are valid, and get the same answer as MessagePack', () => {
    expect(shaped.length).toBeGreaterThan(1000);
    for (const { query, body } of shaped) expect(answer(body)).toEqual(answer(asMsgpack(query)));
    expect(shaped.filter(({ body }) => answer(body).value.value?.rows.length > 0).length).toBeGreaterThan(300);
  });

  it.each(newer)('have a shape for %j only from protocol version 4', (more) => {
    const asked = { tenantId: 7, table: 't', ...more };
    expect(encodeShapedQuery(asked, 3)).toBeNull();
    expect(decodeQuery(encodeShapedQuery(asked, 4))).toEqual(ok(asked));
  });

  it('continue from a cursor', () => {
    const page = (cursor?) =>
      answer(encodeShapedQuery({ tenantId: 1, table: 't', select: ['id'], limit: 2, cursor })).value.value;
    expect(page(page().cursor).rows).toEqual([{ id: 2 }]);
  });

  it('are refused when damaged, or else mean what their MessagePack form means', () => {
    let accepted = 0;
    const property = fc.property(fc.constantFrom(...shaped.slice(0, 200)), damage, ({ body: intact }, change) => {
      const body = change(intact);
      const decoded = decodeQuery(body);
      if (!decoded.ok) expect(answer(body)).toMatchObject(ok({ error: { code: 'InvalidCommand' } }));
      if (!decoded.ok || body[0] !== 0xc1 || body[1] !== 0xff) return;
      accepted++;
      expect(answer(body)).toEqual(answer(asMsgpack(decoded.value)));
    });
    fc.assert(property, { seed, numRuns: 6000 });
    expect(accepted).toBeGreaterThan(100);
  });

  it('cannot stand for a command, nor a command for a query', () => {
    const [marker, tag, ...call] = encodeShapedQuery({ tenantId: 1, table: 't' });
    expect(readCommands(Uint8Array.of(marker, tag, 2, ...call)).ok).toBe(false);
    expect(decodeQuery(Uint8Array.of(marker, tag, ...joinCommands([encodeShapedCommand(rows[0])]).slice(3))).ok).toBe(
      false,
    );
    expect(encodeShapedCommand({ type: 'Query', tenantId: 1, table: 't' })).toBeNull();
  });

  it('are authorized by tenant and table', () => {
    const grant: Grant = { role: 'read', tenantId: 1, tables: ['t'] };
    const isAllowed = (asked) =>
      machine.access.authorize(grant, { type: 'query', query: { body: encodeShapedQuery(asked) } }).allowed;
    const asked = [
      { tenantId: 1, table: 't' },
      { tenantId: 1, table: '$tables', where: { table: 't' } },
      { tenantId: 2, table: 't' },
      { tenantId: 1, table: 'u' },
      { tenantId: 1, table: '$tables', where: { table: 'u' } },
    ];
    expect(asked.map(isAllowed)).toEqual([true, true, false, false, false]);
  });
});
