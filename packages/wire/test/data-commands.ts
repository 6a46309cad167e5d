import fc from 'fast-check';
import { mostly, rowCommand, strange, values } from './compact-calls.ts';

// Data commands of every type for `withTables`. Few shapes recur with many values, as in an application. Some are
// invalid, and some are rejected when applied.

const small = mostly(fc.integer({ min: -1, max: 2 }), strange);
const word = mostly(fc.constantFrom('a', 'b', 'é😀', null), strange);
const json = mostly(fc.jsonValue({ maxDepth: 2 }), fc.constant({ '\uffff': 1, '😀': [-0, 0.5], '': { 10: 1, 9: 2 } }));
const key = fc.record({ id: mostly(fc.integer({ min: 0, max: 2 }), strange) });
const table = mostly(fc.constant('t'), fc.constantFrom('u', 'p', 'v'));
const some = (members) => fc.record(members, { requiredKeys: [] });
const rarely = (members) => mostly(fc.constant({}), some(members));
const merged = (...parts) => fc.tuple(...parts).map((all) => Object.assign({}, ...all));

const simple = fc.oneof(
  fc.record({ n: fc.record({ gte: small }) }),
  fc.record({ n: fc.record({ lt: mostly(small, fc.constant(0.5)), ne: small }), s: word }),
  fc.record({ s: fc.record({ in: fc.array(word, { maxLength: 3 }) }) }),
  fc.record({ s: fc.record({ prefix: word }) }),
  fc.record({ f: fc.record({ lte: small }), on: values.on }),
  fc.record({ s: fc.record({ contains: mostly(word, fc.constant('x'.repeat(257))), ignoreCase: fc.boolean() }) }),
  fc.record({ 'j.a': small }),
  fc.record({ u: some({ none: fc.record({ s: word }), some: mostly(fc.record({ n: small }), strange) }) }),
  some({ j: json, at: values.at, b: values.b, other: small }),
);
export const where = mostly(
  fc.oneof(simple, simple, fc.record({ or: fc.tuple(simple, fc.record({ not: simple })) })),
  fc.oneof(strange, fc.constantFrom({ and: [] }, { n: {} }, { n: { like: 1 } }, { not: 1 }, { n: { in: 1 } })),
);

const row = merged(key, some({ n: small, s: word, f: small, j: json }));
const returning = fc.oneof(
  fc.constant({}),
  some({ returning: mostly(fc.constantFrom(true, ['n', '$version']), strange) }),
);
const expiry = rarely({ ttlMs: small, expiresAt: small });
const assignments = merged(
  fc.oneof(fc.record({ add: fc.record({ n: mostly(small, values.n) }) }), some({ max: some({ s: word, n: small }) })),
  rarely({
    set: some({ s: word, id: small, other: small }),
    min: some({ f: small, j: small, at: values.at, id: small }),
  }),
);
const search = merged(
  fc.record({ table, where }),
  some({ limit: small, orderBy: mostly(fc.constantFrom(['n'], [{ column: 's', direction: 'desc' }]), strange) }),
  rarely({ nulls: fc.constant('sql') }),
  returning,
);
const of = (type, ...parts) => merged(fc.constant({ type }), ...parts);
const label = mostly(fc.constantFrom('a', 'b'), strange);

const write = fc.oneof(
  { weight: 2, arbitrary: of('Upsert', fc.record({ table, row }), returning, expiry) },
  {
    weight: 5,
    arbitrary: of(
      'Increment',
      fc.record({ table, key }),
      assignments,
      some({ where }),
      rarely({ ifVersion: small }),
      returning,
    ),
  },
  { weight: 1, arbitrary: rowCommand },
  {
    weight: 1,
    arbitrary: of('InsertMany', fc.record({ table, rows: fc.array(mostly(row, strange), { maxLength: 3 }) }), expiry),
  },
  { weight: 1, arbitrary: of('UpdateWhere', search, assignments) },
  { weight: 1, arbitrary: of('DeleteWhere', search) },
  { weight: 1, arbitrary: of('Publish', fc.record({ topic: label, message: mostly(json, strange) })) },
  { weight: 1, arbitrary: of('Send', fc.record({ inbox: label, message: json })) },
  { weight: 1, arbitrary: of('Cancel', fc.record({ timer: label })) },
  {
    weight: 1,
    arbitrary: fc.oneof(
      of(
        'StartAction',
        fc.record({ name: table, input: label }),
        some({
          runId: label,
          attempts: small,
          afterMs: small,
          error: label,
          caller: fc.record({ id: label, role: label }),
        }),
      ),
      of('RetryAction', fc.record({ runId: label })),
      of('CancelAction', fc.record({ runId: label })),
      of('RetryTimer', fc.record({ timer: label })),
      of('SignOut', fc.record({ sessions: fc.array(label, { maxLength: 2 }) })),
    ),
  },
);
const precondition = merged(
  fc.record({ table, key }),
  some({ where }),
  rarely({ exists: mostly(fc.boolean(), strange), version: small, tenantId: fc.constant(1) }),
);
const parts = (part) =>
  merged(
    fc.record({ commands: mostly(fc.array(part, { minLength: 1, maxLength: 3 }), fc.constantFrom([], null, [1])) }),
    some({ if: fc.array(precondition, { maxLength: 2 }) }),
  );
const timing = mostly(
  fc.oneof(fc.record({ afterMs: small }), fc.record({ at: mostly(fc.constant(1.9e15), strange) })),
  some({ afterMs: small, everyMs: fc.constantFrom(1, 60_000), at: fc.constant(1.9e15), ifNotExists: fc.boolean() }),
);
const call = merged(
  fc.record({ call: merged(fc.record({ name: label, input: label }), rarely({ cron: label, timeZone: label })) }),
  mostly(some({ if: fc.constant([]), commands: fc.constant([]) }), parts(write)),
);
const schedule = (part) =>
  of('Schedule', fc.record({ timer: label }), timing, fc.oneof(parts(part), parts(part), call));
const transaction = of('Transaction', parts(mostly(write, schedule(mostly(write, schedule(write))))));

const digest = mostly(fc.nat(1), strange);
const query = merged(
  fc.record({ tenantId: mostly(fc.constant(1), small), table }),
  some({ where, limit: small, at: fc.record({ position: small }) }),
);
const read = merged(
  fc.oneof(
    fc.record({ table, key, digest }),
    fc.record({ digest }),
    fc.record({ table, key, version: small }),
    fc.record({ query, digest }),
  ),
  some({ after: small }),
  rarely({ version: small, where, exists: fc.boolean(), tenantId: fc.constant(1) }),
);
const run = of(
  'Transaction',
  fc.record({ result: mostly(fc.constantFrom('', '"é"'), strange) }),
  some({
    reads: fc.array(mostly(read, strange), { maxLength: 2 }),
    commands: fc.array(write, { maxLength: 2 }),
  }),
  rarely({ failure: mostly(fc.constantFrom('FunctionRejected', 'Conflict', 'NotRun'), strange), fingerprint: label }),
);

export const dataCommand: fc.Arbitrary<Record<string, unknown>> = merged(
  fc.constant({ tenantId: 1 }),
  fc.oneof(
    { weight: 6, arbitrary: write },
    { weight: 4, arbitrary: transaction },
    { weight: 2, arbitrary: run },
    { weight: 1, arbitrary: schedule(write) },
  ),
  rarely({ idempotencyId: label }),
);
