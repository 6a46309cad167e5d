import { createKernelStateMachine } from '@kimberlite/adapter';
import { type ClientId, type Op, type SessionNumber, sha256Hasher, type Timestamp } from '@kimberlite/base';
import type { CommandInput, KernelState } from '@kimberlite/kernel';
import fc from 'fast-check';
import { encodeCommands } from '../src/index.ts';

// Shared by the tests of the compact forms.

export const machine = createKernelStateMachine();

export function applyBody(state: KernelState, body: Uint8Array, version = 2) {
  const op = (state.op + 1) as Op;
  const timestamp = (1_800_000_000_000_000 + op) as Timestamp;
  const client = '1'.repeat(32) as ClientId;
  const checksum = sha256Hasher(body);
  return machine.apply(state, { op, timestamp, client, session: 1 as SessionNumber, checksum, body, version });
}

const columns = { n: 'int?', f: 'float?', s: 'text?', b: 'bytes?', on: 'bool?', at: 'timestamp?', j: 'json?' } as const;

export const setUp: readonly CommandInput[] = [
  { type: 'CreateTenant', tenantId: 1, name: 'clinic' },
  { type: 'CreateTable', tenantId: 1, table: 't', columns: { id: 'int', ...columns }, primaryKey: ['id'] },
  {
    type: 'CreateTable',
    tenantId: 1,
    table: 'u',
    columns: { id: 'int', ...columns, s: 'text' },
    primaryKey: ['s', 'id'],
  },
  { type: 'CreateProjection', tenantId: 1, projection: 'p', table: 't', groupBy: ['id'], aggregates: { n: 'count' } },
];

export const withTables = (): KernelState => applyBody(machine.initial(), encodeCommands(setUp)).state;

/** Mostly the first arbitrary. */
export const mostly = <A, B>(usual: fc.Arbitrary<A>, rare: fc.Arbitrary<B>): fc.Arbitrary<A | B> =>
  fc.oneof({ arbitrary: usual, weight: 15 }, { arbitrary: rare, weight: 1 });

export const strange: fc.Arbitrary<unknown> = fc.constantFrom(
  ...[null, undefined, true, 0, -0, -1, 0.5, 2 ** 53, Number.NaN, 1n, 2n ** 53n, 2n ** 63n, -(2n ** 63n)],
  ...['', '1', 'AQID', '\ud800', '\ufeffa', 'é'.repeat(65), '2026-11-23T07:05:09Z', [1], { b: 1, a: 2 }],
);
const id = mostly(fc.integer({ min: 0, max: 2 }), strange);
const text = mostly(fc.constantFrom('a', 'é😀', 'x'.repeat(300)), strange);
export const values = {
  n: mostly(fc.oneof(fc.maxSafeInteger(), fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })), strange),
  f: mostly(fc.double({ noNaN: true, noDefaultInfinity: true }), strange),
  b: mostly(fc.uint8Array({ maxLength: 100, size: 'max' }), strange),
  on: mostly(fc.boolean(), strange),
  at: mostly(fc.nat(), strange),
  j: mostly(fc.oneof(fc.integer(), fc.string(), fc.constant({ b: [1.5, null], a: 'é' })), strange),
};
const oddFields = fc.dictionary(fc.constantFrom('id', 'n', 'other', 'constructor', 'not', '1', '$version'), id);
const set = mostly(fc.record(values, { requiredKeys: [] }), oddFields);

const tenantId = mostly(fc.constant(1), fc.oneof(fc.constant(2), strange));
export const keyed = fc.oneof(
  fc.record({
    tenantId,
    table: mostly(fc.constant('t'), fc.constantFrom('u', 'p', 'v', '$tables', 'a b')),
    key: mostly(fc.record({ id }), oddFields),
  }),
  fc.record({ tenantId, table: fc.constant('u'), key: fc.record({ id, s: text }) }),
);

const option = fc.oneof(
  { arbitrary: fc.constant({}), weight: 8 },
  fc.record({ idempotencyId: mostly(fc.constantFrom('a', 'b', 'é'.repeat(64)), strange) }),
  fc.record({ ifVersion: mostly(fc.nat(8), strange) }),
  fc.record({ ttlMs: mostly(fc.nat(), strange) }),
  fc.record({ expiresAt: mostly(fc.option(fc.maxSafeNat()), strange) }),
  fc.constantFrom({}, {}, {}, { extra: 1 }, { set: { n: 1 } }),
);

/** Row commands for `withTables`. Some are invalid, and some are rejected when applied. */
export const rowCommand: fc.Arbitrary<Readonly<Record<string, unknown>>> = fc
  .tuple(fc.constantFrom('Insert', 'Upsert', 'Update', 'Delete'), keyed, set, option, option)
  .map(([type, { key, ...target }, fields, first, second]) => {
    const common = { type, ...target, ...first, ...second };
    if (type === 'Update') return { ...common, key, set: fields };
    return type === 'Delete' ? { ...common, key } : { ...common, row: { ...fields, ...key } };
  });

/** Overwrites a few bytes after the first, and sometimes cuts the end off. */
export const damage: fc.Arbitrary<(bytes: Uint8Array) => Uint8Array> = fc
  .tuple(
    fc.array(fc.tuple(fc.noBias(fc.nat()), fc.oneof(fc.nat(9), fc.noBias(fc.nat(255)))), {
      minLength: 1,
      maxLength: 2,
    }),
    mostly(fc.constant(0), fc.nat(20)),
  )
  .map(([changes, cut]) => (bytes: Uint8Array) => {
    const damaged = bytes.slice(0, Math.max(2, bytes.length - cut));
    for (const [at, byte] of changes) damaged[1 + (at % (damaged.length - 1))] = byte;
    return damaged;
  });
