import type { CommandInput, KernelState } from '@kimberlite/kernel';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { keyQuery } from '../src/compact/key-query.ts';
import { isCompact } from '../src/compact/marker.ts';
import {
  type ClientMessage,
  decodeQuery,
  decodeQueryAnswer,
  encodeCommands,
  encodeCompactGet,
  encodeQuery,
  encodeShapedGet,
  validate,
  validateQuery,
} from '../src/index.ts';
import { applyBody, damage, keyed, machine, mostly, rowCommand, withTables } from './compact-calls.ts';

const seed = 23_002;

const alteration = fc.constantFrom<CommandInput>(
  {
    type: 'AlterTable',
    tenantId: 1,
    table: 't',
    add: { k: { type: 'json', default: { b: [1], a: 'é' } }, z: 'text?' },
  },
  { type: 'AlterTable', tenantId: 1, table: 't', drop: ['f'] },
  { type: 'AlterTable', tenantId: 1, table: 't', add: { f: { type: 'int', default: 2n ** 60n } } },
  { type: 'AlterTable', tenantId: 1, table: 'u', rename: { n: 'z' } },
);
const command = mostly(
  rowCommand.filter((each) => validate(each).ok),
  alteration,
);
const states = fc
  .sample(fc.array(command, { minLength: 40, maxLength: 60 }), { seed, numRuns: 20 })
  .map((commands) => applyBody(withTables(), encodeCommands(commands as CommandInput[])).state);
const anyState = fc.nat(states.length - 1).map((i) => () => states[i] as KernelState);

const select = fc.option(
  fc.shuffledSubarray(['id', 'n', 'f', 'b', 'j', 'k', '$version', '$expiresAt'], { maxLength: 3 }),
  {
    nil: undefined,
    freq: 2,
  },
);
const gets = fc
  .tuple(keyed, select)
  .map(([{ tenantId, table, key }, names]) => [tenantId as number, table, key, names] as const);

/** With the order of the columns, which `toEqual` ignores. */
function answer(state: KernelState, body: Uint8Array) {
  const decoded = decodeQueryAnswer(machine.query(state, body));
  return { decoded, columns: decoded.ok && decoded.value.ok ? decoded.value.value.rows.map(Object.keys) : [] };
}

describe.each([
  ['compact', encodeCompactGet],
  ['shaped', encodeShapedGet],
])('in %s form', (_form, encode) => {
  const bodies = gets.map((get) => encode(...get)).filter((body) => body !== null);

  it('a get has the answer of the query that it stands for', () => {
    let directRows = 0;
    const property = fc.property(anyState, gets, (state, get) => {
      const body = encode(...get);
      if (body === null) return;
      expect(validateQuery(keyQuery(...get)).ok).toBe(true);
      const found = answer(state(), body);
      expect(found).toEqual(answer(state(), encodeQuery(keyQuery(...get))));
      if (isCompact(machine.query(state(), body))) directRows += found.columns.length;
    });
    fc.assert(property, { seed, numRuns: 2000 });
    expect(directRows).toBeGreaterThan(200);
  });

  it('a get that is cut short is refused, although its buffer holds the rest', () => {
    const property = fc.property(anyState, bodies, (state, body) => {
      expect(machine.query(state(), body.subarray(0, -1))).toEqual(machine.query(state(), body.slice(0, -1)));
    });
    fc.assert(property, { seed, numRuns: 100 });
  });

  it('a damaged get is refused, or else has the answer of what it decodes to', () => {
    const property = fc.property(anyState, bodies, damage, (state, intact, change) => {
      const body = change(intact);
      const decoded = decodeQuery(body);
      const found = answer(state(), body);
      if (!decoded.ok)
        return void expect(found.decoded).toMatchObject({ value: { error: { code: 'InvalidCommand' } } });
      const valid = validateQuery(decoded.value);
      expect(found).toEqual(answer(state(), encodeQuery(valid.ok ? valid.value : expect.unreachable())));
    });
    fc.assert(property, { seed, numRuns: 2000 });
  });

  it('a damaged answer never throws, and one that is cut short is refused', () => {
    const property = fc.property(anyState, bodies, damage, (state, body, change) => {
      const intact = machine.query(state(), body);
      decodeQueryAnswer(change(intact));
      expect(decodeQueryAnswer(intact.subarray(0, -1)).ok).toBe(false);
    });
    fc.assert(property, { seed, numRuns: 2000 });
  });

  it('a get needs a token for its tenant and table', () => {
    const isAllowed = (tenantId: number, table: string): boolean => {
      const message = { type: 'query', query: { body: encode(tenantId, table, { id: 1 }) } } as ClientMessage;
      return machine.access.authorize({ role: 'read', tenantId: 1, tables: ['t'] }, message).allowed;
    };
    expect([isAllowed(1, 't'), isAllowed(2, 't'), isAllowed(1, 'u')]).toEqual([true, false, false]);
  });
});
