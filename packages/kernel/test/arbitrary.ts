import fc from 'fast-check';
import {
  applyBatch,
  type Command,
  type CommittedCommand,
  initialState,
  type KernelState,
  type LoggedCommand,
  readInternal,
  rowsExaminedMax,
  validate,
} from '../src/index.ts';

// Random commands over few tenants, tables, keys and ids, so that most of them find their target.

/** Favours `usual` by weight, because draws from a list are biased towards its ends. */
const mostly = <T>(usual: T, rare: readonly T[], weight = 8): fc.Arbitrary<T> =>
  fc.oneof({ weight, arbitrary: fc.constant(usual) }, { weight: 1, arbitrary: fc.constantFrom(...rare) });

const tenantId = mostly(1, [2, 3]);
const table = mostly('a', ['b', 'c']);
const id = fc.integer({ min: 0, max: 6 });
const name = fc.constantFrom('', 'x', 'y', 'é', '\u{1f600}', 'a\u0000b', '\uffff');
const ifVersion = fc.oneof(
  { weight: 5, arbitrary: fc.constant(undefined) },
  { weight: 1, arbitrary: fc.integer({ min: 1, max: 60 }) },
);
const idempotencyId = mostly<string | undefined>(undefined, ['i1', 'i2', 'i3'], 4);

const columns = {
  id: 'int',
  name: 'text?',
  score: { type: 'float', default: 0.5 },
  born: 'timestamp?',
  data: 'bytes?',
  doc: 'json?',
  flag: { type: 'bool', nullable: true },
  must: 'int',
};

const generatedColumns = {
  ...columns,
  id: { type: 'int', generated: 'id' },
  born: { type: 'timestamp?', generated: 'now' },
};

const member = {
  name: fc.option(name),
  score: fc.constantFrom(-0, 0, 1.5, -1e300, 5),
  born: fc.option(fc.constantFrom<unknown>('2026-11-23T07:05:09Z', 0, -1, '12')),
  data: fc.option(fc.constantFrom<unknown>(new Uint8Array([0, 255]), 'AAE=')),
  doc: fc.option(fc.jsonValue({ maxDepth: 3 }).filter((value) => !JSON.stringify(value).includes('__proto__'))),
  flag: fc.option(fc.boolean()),
};
/** Columns that AlterTable adds to some tables and drops again. */
const passing = fc.constantFrom<Record<string, unknown>>({ extra: 3 }, { more: 'm' });
const some = fc.record(member, { requiredKeys: [] });
const must = fc.constantFrom<unknown>(1, 2, 3, '9223372036854775807', 2n ** 62n);
const goodRow = fc.tuple(id, must, some).map(([i, m, rest]) => ({ id: i, must: m, ...rest }));
const oddRow = fc.constantFrom<Record<string, unknown>>(
  { id: 1 },
  { must: 7 },
  { id: 1, must: 'x' },
  { id: 1, must: 1, ghost: 2 },
  { id: null, must: 1 },
  { id: 5, must: 1, name: 'x'.repeat(300_000) },
  { id: 5, must: 1, name: '\ud800' },
  { id: Number.NaN, must: 1 },
  {},
);
const row = fc.oneof({ weight: 9, arbitrary: goodRow }, { weight: 1, arbitrary: oddRow });
const key = fc.oneof(
  { weight: 9, arbitrary: fc.record({ id }) },
  { weight: 1, arbitrary: fc.constantFrom<unknown>({ id: 1, name: 'x' }, { name: 'x' }, {}) },
);
const set = fc.oneof(
  { weight: 1, arbitrary: passing },
  { weight: 8, arbitrary: some.filter((s) => Object.keys(s).length > 0) },
  { weight: 1, arbitrary: fc.record({ must }) },
  { weight: 1, arbitrary: fc.constantFrom<unknown>({ id: 2 }, { ghost: 1 }, { must: null }, { must: 'x' }) },
);

const where = fc.constantFrom<unknown>(
  { id: 1 },
  { id: { gte: 1, lt: 5 }, name: { ne: 'x' } },
  { name: { prefix: '' } },
  { or: [{ name: 'x' }, { not: { must: { in: [1, 2] } } }] },
  { ghost: 1 },
  { must: 'x' },
  { doc: { lt: 1 } },
);
const query = fc.record(
  {
    tenantId,
    table: fc.oneof(table, fc.constantFrom('$tables', '$indexes', '$tenants', '$projections', 'v')),
    where,
    select: fc.constantFrom(['id'], ['$version', 'id'], ['ghost']),
    orderBy: fc.constantFrom<unknown>(['name'], [{ column: 'must', direction: 'desc' }, 'id'], ['doc']),
    limit: fc.integer({ min: 1, max: 5 }),
    cursor: fc.constantFrom('x', 'AAAA'),
    explain: fc.boolean(),
    at: fc.constantFrom<unknown>(undefined, undefined, undefined, undefined, 3, 1e9, { timestamp: 1 }),
  },
  { requiredKeys: ['tenantId', 'table'] },
);

const of = (type: string, members: Record<string, fc.Arbitrary<unknown>>): fc.Arbitrary<unknown> =>
  fc.record({ type: fc.constant(type), idempotencyId, ...members });

/** Ops are ten microseconds apart, so some of these are reached. */
const expiry = fc.oneof(
  { weight: 6, arbitrary: fc.constant({}) },
  { weight: 3, arbitrary: fc.record({ expiresAt: fc.integer({ min: 0, max: 300 }) }) },
  { weight: 1, arbitrary: fc.constantFrom<object>({ ttlMs: 5 }, { expiresAt: null }, { expiresAt: '1970-01-02' }) },
);
const expiring = (type: string, members: Record<string, fc.Arbitrary<unknown>>): fc.Arbitrary<unknown> =>
  fc.tuple(of(type, members), expiry).map(([command, when]) => ({ ...(command as object), ...when }));

const returning = mostly<unknown>(undefined, [true, true, ['doc', 'id', '$version'], ['ghost']], 3);
const assignments = fc.constantFrom<object>(
  { add: { must: 1 } },
  { add: { must: 2n ** 63n - 2n } },
  { add: { score: 0.25, born: 5 }, set: { flag: true } },
  { min: { name: 'x' }, max: { data: 'AAE=' } },
  { add: { name: 1 } },
  { max: { id: 1 } },
);
const assigning = (type: string, members: Record<string, fc.Arbitrary<unknown>>): fc.Arbitrary<unknown> =>
  fc.tuple(expiring(type, members), assignments).map(([command, how]) => ({ ...(command as object), ...how }));
const matching = {
  tenantId,
  table,
  where: fc.oneof(where, fc.constant({})),
  orderBy: fc.constantFrom(undefined, [{ column: 'must', direction: 'desc' }]),
  limit: fc.constantFrom(undefined, 1, 2),
  returning,
};
const guard = fc.option(where, { nil: undefined, freq: 2 });

const data = fc.oneof(
  { weight: 6, arbitrary: expiring('Insert', { tenantId, table, row, returning }) },
  { weight: 4, arbitrary: expiring('Update', { tenantId, table, key, set, ifVersion, returning }) },
  { weight: 4, arbitrary: expiring('Upsert', { tenantId, table, row, ifVersion, returning }) },
  { weight: 3, arbitrary: of('Delete', { tenantId, table, key, ifVersion, returning }) },
  { weight: 2, arbitrary: assigning('Increment', { tenantId, table, key, where: guard, ifVersion, returning }) },
  {
    weight: 2,
    arbitrary: expiring('InsertMany', { tenantId, table, rows: fc.array(row, { maxLength: 3 }), returning }),
  },
  { weight: 2, arbitrary: assigning('UpdateWhere', matching) },
  { weight: 1, arbitrary: of('DeleteWhere', matching) },
);

const withoutId = (command: unknown): unknown => {
  const { idempotencyId: _, tenantId: __, ...rest } = command as Record<string, unknown>;
  return rest;
};
const precondition = fc.oneof(
  { weight: 6, arbitrary: fc.record({ table, key: fc.record({ id }), where }, { requiredKeys: ['table', 'key'] }) },
  { weight: 3, arbitrary: fc.record({ table, key, exists: fc.boolean() }) },
  { weight: 1, arbitrary: fc.record({ table, key, version: fc.integer({ min: 0, max: 60 }) }) },
);
const label = fc.constantFrom('a', 'b');
const message = fc.constantFrom<unknown>(null, 'é', { list: [1.5] });
const immediate = fc.oneof(
  of('Publish', { tenantId, topic: label, message }),
  of('Send', { tenantId, inbox: label, message }),
  of('Cancel', { tenantId, timer: label }),
  fc.oneof(
    of('StartAction', { tenantId, name: label, input: label, runId: label, afterMs: fc.constantFrom(0, 1) }),
    of('RetryAction', { tenantId, runId: label }),
    of('CancelAction', { tenantId, runId: label }),
    of('RetryTimer', { tenantId, timer: label }),
    of('SignOut', { tenantId, subject: label }),
  ),
);
const scheduledPart = fc
  .oneof(data, immediate)
  .map((part) => ({ ...(withoutId(part) as object), returning: undefined }));
const delivery = fc.oneof(
  immediate,
  of('Schedule', {
    tenantId,
    timer: label,
    afterMs: fc.constantFrom(0, 0, 1),
    everyMs: fc.constantFrom(undefined, 10),
    commands: fc.array(scheduledPart, { minLength: 1, maxLength: 2 }),
  }),
);
/** Most have few parts, so that some succeed. */
const transaction = of('Transaction', {
  tenantId,
  if: fc.oneof(
    { weight: 3, arbitrary: fc.constantFrom(undefined, []) },
    { weight: 2, arbitrary: fc.array(precondition, { maxLength: 2 }) },
  ),
  commands: fc.array(
    fc.oneof(
      { weight: 30, arbitrary: data.map(withoutId) },
      { weight: 4, arbitrary: delivery.map(withoutId) },
      { weight: 1, arbitrary: fc.constantFrom<unknown>({ type: 'DropTable', table: 'a' }, {}) },
    ),
    { minLength: 1, maxLength: 4 },
  ),
});

/** What the primary logs for a call, and the SDK for a transaction that reads. */
const run = of('Transaction', {
  tenantId,
  reads: fc.array(
    fc.oneof(
      fc.record({ table, key: fc.constant({ id: 1 }), version: fc.nat(1), after: fc.nat(2) }),
      fc.record({ table, key: fc.constant({ id: 1 }), digest: fc.nat(1) }),
      fc.record({ query, digest: fc.nat(1) }),
    ),
    { maxLength: 1 },
  ),
  commands: fc.array(data.map(withoutId), { maxLength: 1 }),
  result: fc.constant('a result or a reason'),
  failure: fc.constantFrom(undefined, 'FunctionRejected', 'FunctionFailed', 'FunctionNotFound', 'PermissionDenied'),
});

const schema = fc.oneof(
  of('CreateTenant', {
    tenantId,
    name: fc.constant('t'),
    quotaBytes: fc.constantFrom(undefined, undefined, 6_000),
    quotaCommandsPerSecond: fc.constantFrom(undefined, 40),
  }),
  of('CreateTable', {
    tenantId,
    table,
    columns: fc.constantFrom<unknown>(columns, generatedColumns),
    ifNotExists: mostly(undefined, [true], 3),
    primaryKey: fc.constantFrom(['id'], ['id'], ['must', 'id']),
  }),
  of('CreateIndex', {
    tenantId,
    table,
    index: fc.constantFrom('i', 'j', 'k', 'by_name'),
    columns: fc.constantFrom(['name'], ['must'], ['score', 'name'], ['doc'], ['ghost']),
    unique: fc.boolean(),
  }),
  of('AlterTable', {
    tenantId,
    table,
    add: fc.constantFrom<unknown>(undefined, { extra: 'int?' }, { more: { type: 'text', default: 'd' } }),
    rename: fc.constantFrom<unknown>(
      undefined,
      undefined,
      { extra: 'more' },
      { born: 'birth' },
      { birth: 'born' },
      { flag: 'must' },
    ),
    drop: fc.constantFrom<unknown>(undefined, undefined, ['extra'], ['more'], ['data'], ['name'], ['id']),
  }),
);

const view = fc.record({
  type: fc.constant('CreateProjection'),
  tenantId,
  projection: fc.constantFrom('v', 'w', 'a'),
  table,
  where: fc.constantFrom(undefined, { must: { gt: 1 } }, { more: { prefix: 'd' } }, { ghost: 1 }),
  groupBy: fc.constantFrom([], ['name'], ['flag', 'must']),
  aggregates: fc.constantFrom(
    { n: 'count', most: { max: 'name' } },
    { n: 'count', most: { max: 'extra' } },
    { total: { sum: 'score' }, mean: { avg: 'must' } },
  ),
});

const rare = fc.oneof(
  of('DropProjection', { tenantId, projection: fc.constantFrom('v', 'w') }),
  of('DeleteTenant', { tenantId }),
  of('DropTable', { tenantId, table, ifExists: mostly(undefined, [true], 3) }),
  of('DropIndex', { tenantId, index: fc.constantFrom('i', 'j', 'by_name', 'by_must') }),
  of('Checkpoint', {}),
  of('Invoke', { tenantId, name: fc.constant('order'), input: fc.constantFrom('', '{}') }),
  of('Compact', {}),
  of('ClaimKey', { tenantId, idempotencyId: fc.constantFrom('k', 'l'), fingerprint: fc.constantFrom('a', 'b') }),
  of('RevokeTokens', { tokenId: fc.constantFrom('a', 'é', ''), expiresAt: fc.constantFrom(undefined, 5, 9_000) }),
  of('RevokeTokens', { subject: fc.constantFrom('a', 'b\u0000'), expiresAt: fc.constantFrom(null, 5) }),
  of('SetBudget', { budgetBytes: fc.constantFrom(1_000, 8_000, 1_000_000, 1_000_000_000) }),
  of('SetQuota', {
    tenantId,
    quotaBytes: fc.constantFrom<unknown>(undefined, null, 20_000),
    quotaRows: fc.constantFrom<unknown>(undefined, null, 3, 0),
    quotaTables: fc.constantFrom<unknown>(undefined, null, 1),
    quotaCommandsPerSecond: fc.constantFrom<unknown>(undefined, null),
  }),
  of('SetRetention', {
    tenantId,
    retainBytes: fc.constantFrom<unknown>(undefined, null, 0, 1_000, -1),
    retainSeconds: fc.constantFrom(undefined, null, 0, 3_600),
  }),
  of('CreateTenant', { tenantId: fc.constantFrom(0, -1, 'x'), name: fc.constant('t') }),
);

/** Client input, not all of which passes `validate`. */
export const rawCommand: fc.Arbitrary<unknown> = fc.oneof(
  { weight: 14, arbitrary: data },
  { weight: 6, arbitrary: transaction },
  { weight: 2, arbitrary: delivery },
  { weight: 2, arbitrary: run },
  { weight: 3, arbitrary: schema },
  { weight: 2, arbitrary: query.map((q) => ({ type: 'Query', query: q })) },
  { weight: 1, arbitrary: rare },
  { weight: 1, arbitrary: view },
);

/** Commands for the tables of `crowdedState`. */
export const crowdedCommand: fc.Arbitrary<unknown> = fc.constantFrom<unknown>(
  { type: 'Query', tenantId: 9, table: 'big', where: { v: -1 } },
  { type: 'Query', tenantId: 9, table: '$tables' },
  { type: 'CreateIndex', tenantId: 9, table: 'full', index: 'one_more', columns: ['v'] },
  { type: 'Insert', tenantId: 9, table: 'big', row: { id: -1, v: 1 } },
  { type: 'AlterTable', tenantId: 9, table: 'full', add: { v: 'int?' } },
  { type: 'DropIndex', tenantId: 9, index: 'i15' },
);

export const seeding: readonly unknown[] = [
  { type: 'CreateTenant', tenantId: 1, name: 'one' },
  { type: 'CreateTable', tenantId: 1, table: 'a', columns: generatedColumns, primaryKey: ['id'] },
  { type: 'CreateIndex', tenantId: 1, table: 'a', index: 'by_must', columns: ['must'], unique: true },
  { type: 'CreateIndex', tenantId: 1, table: 'a', index: 'by_name', columns: ['name', 'born'] },
  {
    type: 'CreateProjection',
    tenantId: 1,
    projection: 'v',
    table: 'a',
    groupBy: ['flag'],
    aggregates: { n: 'count', total: { sum: 'score' }, first: { min: 'name' } },
  },
];

const internal = fc.constantFrom<LoggedCommand>(
  { type: 'TimerFired' },
  { type: 'TimerFired' },
  { type: 'ContinueWork' },
);

/** The commands that may enter a log, in their logged form. */
export function acceptable(raw: readonly unknown[]): readonly LoggedCommand[] {
  const accepted: LoggedCommand[] = [];
  for (const each of raw) {
    const result = readInternal(each);
    const given = result.ok ? result : validate(each);
    if (given.ok) accepted.push(given.value);
  }
  return accepted;
}

/** Validated and internal commands: the seeding, then arbitrary ones. */
export const commands = (length: number): fc.Arbitrary<readonly LoggedCommand[]> =>
  fc
    .array(fc.oneof({ weight: 12, arbitrary: rawCommand }, { weight: 1, arbitrary: internal }), {
      maxLength: length,
      size: 'max',
    })
    .map((raw) => acceptable([...seeding, ...raw]));

/** Wraps commands as consensus delivers them: two per op, with ops ten microseconds apart. */
export function committed<C extends LoggedCommand>(
  state: KernelState,
  list: readonly C[],
): (CommittedCommand & { readonly command: C })[] {
  return list.map((command, i) => {
    const op = state.op + 1 + (i >> 1);
    return {
      position: state.position + 1 + i,
      op,
      timestamp: state.timestamp + 10 * (op - state.op),
      session: readInternal(command).ok ? 0 : 7,
      command,
      // A state never returns to an earlier protocol version.
      version: state.accounting,
    };
  });
}

export function accept(raw: unknown): Command {
  const result = validate(raw);
  if (!result.ok) throw new Error(result.error.message);
  return result.value;
}

/** A state close to the limits that take many rows or indexes to reach. */
export function crowdedState(): KernelState {
  const plan: unknown[] = [
    { type: 'CreateTenant', tenantId: 9, name: 'nine' },
    { type: 'CreateTable', tenantId: 9, table: 'big', columns: { id: 'int', v: 'int' }, primaryKey: ['id'] },
    { type: 'CreateTable', tenantId: 9, table: 'full', columns: { id: 'int', v: 'int' }, primaryKey: ['id'] },
  ];
  for (let i = 0; i < 16; i++)
    plan.push({ type: 'CreateIndex', tenantId: 9, table: 'full', index: `i${i}`, columns: ['v'] });
  for (let i = 0; i <= rowsExaminedMax; i++)
    plan.push({ type: 'Insert', tenantId: 9, table: 'big', row: { id: i, v: i } });
  const state = initialState();
  return applyBatch(state, committed(state, plan.map(accept))).state;
}

const moving = { type: 'MoveTenant', tenantId: 2, move: '1'.repeat(32) };

/** They stop most other commands of their tenants, so `rawCommand` leaves them out. */
export const holdingCommand: fc.Arbitrary<unknown> = fc.constantFrom<unknown>(
  ...[true, false].map((frozen) => ({ type: 'FreezeTenant', tenantId: 1, frozen })),
  ...[true, false].map((held) => ({ type: 'HoldWork', tenantId: 1, held })),
  { type: 'SkipTimer', tenantId: 1, timer: 'a', dueAt: 1 },
  ...[[], ['a'.repeat(32)]].map((remove) => ({
    type: 'StoreRelease',
    ifHead: 0,
    put: [{ name: 'ab'[remove.length].repeat(32), data: Uint8Array.of(1) }],
    remove,
  })),
  { type: 'CarryOver', tenantId: 1, lastIds: [['later', 7]], signOuts: [['session', 'tab', 1, null]] },
  { ...moving, step: 'receive', cluster: 'b'.repeat(32), endpoints: ['ws://b'] },
  ...['discard', 'finish', 'forget'].map((step) => ({ ...moving, step })),
);
