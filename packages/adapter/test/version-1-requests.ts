// Request bodies that provoke the texts of protocol version 1.

const at = { tenantId: 1, table: 't' };
const key = { id: 1 };
const many = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const wide = (count: number, value: unknown) => Object.fromEntries(many(count, (i) => [`c${i}`, value]));
const nested = (depth: number): object => (depth === 0 ? {} : { not: nested(depth - 1) });
const each = (base: object, ...variants: object[]): object[] => variants.map((variant) => ({ ...base, ...variant }));

const table = { type: 'CreateTable', ...at, columns: { id: 'int' }, primaryKey: ['id'] };
const insert = { type: 'Insert', ...at, row: key };
const remove = { type: 'Delete', ...at, key };
const index = { type: 'CreateIndex', ...at, index: 'i', columns: ['s'], unique: true };
const projection = { type: 'CreateProjection', ...at, projection: 'p', aggregates: { n: 'count' }, groupBy: ['f'] };
const alter = { type: 'AlterTable', ...at };
const query = { type: 'Query', ...at };
const transaction = { type: 'Transaction', tenantId: 1, commands: [remove] };
const tenant = { type: 'CreateTenant', tenantId: 1, name: 'one' };
const quota = { type: 'SetQuota', tenantId: 1 };
const rows = (...values: object[]) => values.map((row) => ({ ...insert, row: { id: 2, ...row } }));
const filters = (...all: unknown[]) => all.map((where) => ({ ...query, where }));
const guards = (...all: object[]) => all.map((guard) => ({ ...transaction, if: [{ table: 't', key, ...guard }] }));

// biome-ignore format: several cases a line
const invalid = [
  1, { type: 'x' }, quota, alter, { ...index, unique: {} },
  ...each(tenant, { tenantId: -1 }, { tenantId: 'x' }, { name: '' }, { idempotencyId: '' }, { x: 1 }),
  ...each(table, { table: '' }, { primaryKey: [] }, { primaryKey: ['id', 'id'] }, { primaryKey: ['x'] }),
  ...each(table, { columns: 1 }, { columns: [true] }, { columns: {} }),
  ...['x', 'int?', 'json', ...each({ type: 'int' }, { nullable: 1 }, { default: null }, { default: 1.5 })]
    .map((id) => ({ ...table, columns: { id } })),
  ...each(alter, { add: { x: 'int' } }, { rename: 1 }, { rename: {} }, { rename: { a: 'b' }, drop: ['a'] }),
  ...each(insert, { row: 1 }, { row: {} }, { ttlMs: 1, expiresAt: 1 }, { expiresAt: 'x' }, { ttlMs: 0 }),
  ...rows({ $: 1 }, wide(129, 1), { f: Number.NaN }, { id: 2n ** 63n }, { j: nested(33) }),
  ...each(projection, { aggregates: 1 }, { aggregates: { n: 1 } }, { aggregates: { f: 'count' } }),
  ...filters(1, { id: {} }, { id: { in: 1 } }, nested(33), wide(257, 1), { or: [] }, { $version: 1 }),
  ...filters({ s: 1, id: { in: many(256, Number) } }),
  ...each(query, { select: [] }, { orderBy: [] }, { orderBy: [{ column: 'id', direction: 1 }] }, { at: 'x' }),
  ...each(query, { table: '$sessions' }, { cursor: 1 }, { explain: 1 }, { table: '$tables', at: 1 }),
  ...each(query, { query: {} }, { idempotencyId: 'x' }), { type: 'Query', query: 1 },
  ...each(transaction, { commands: [] }, { if: [1] }), ...guards({ exists: false, version: 1 }),
  ...[1, ...each(remove, { type: 'x' }, { tenantId: 2 }, { idempotencyId: 'x' })]
    .map((part) => ({ ...transaction, commands: [part] })),
];

const columns = { id: 'int', s: 'text?', f: 'float?', b: 'bool?', y: 'bytes?', t: 'timestamp?', j: 'json?' };
const long = 'x'.repeat(2000);

// biome-ignore format: several cases a line
const rejected = [
  table, tenant, tenant, insert, { ...table, columns }, table, index, index, projection,
  ...rows({ id: 1, s: 'a' }, key, { s: 'a' }, { x: 1 }, { id: null }, { s: long }, { j: long.repeat(140) }),
  ...rows({ id: 1.5 }, { s: 1 }, { f: '1' }, { b: [] }, { y: '!' }, { t: 'x' }, { j: new Uint8Array(1) }),
  { type: 'DropIndex', tenantId: 1, index: 'x' }, { type: 'DropProjection', tenantId: 1, projection: 'x' },
  ...each(remove, { table: 'p' }, { key: { id: 9 } }, { key: { s: 'a' } }, { key: { id: 1, s: 'a' } }),
  { ...remove, type: 'Update', set: key }, { ...index, index: 'j', columns: ['j'] },
  ...each({ ...insert, idempotencyId: 'once' }, {}, {}, { ttlMs: 1 }),
  ...each(alter, { drop: ['id'] }, { drop: ['s'] }, { drop: ['f'] }, { add: { s: 'int?' } }, { add: wide(128, 'int?') }),
  ...guards({ version: 1 }, { exists: false }, { key: { id: 9 } }, { key: { id: 9 }, version: 1 }),
  ...guards({ where: { s: 'b' } }, { table: 'p' }), ...filters({ id: { prefix: 'a' } }, { j: { lt: 1 } }),
  ...each(query, { orderBy: ['j'] }, { aggregates: { n: { sum: 's' } } }, { cursor: 'x' }),
  ...each(query, { table: '$sessions', tenantId: 0 }),
  { ...quota, quotaBytes: 1 }, ...rows({}), { ...quota, quotaRows: 1, quotaTables: 1 }, ...rows({}),
  { ...table, table: 'u' }, { ...quota, quotaCommandsPerSecond: 1 }, remove, remove,
  { type: 'SetBudget', budgetBytes: 1 }, { ...tenant, tenantId: 2 }, { type: 'SetBudget', budgetBytes: 1e9 },
];

/** One request each, because a failed query of the past exhausts its op's query limit. */
const past = each(query, { at: 1 }, { at: 1e9 }, { table: 'p', at: 1 }).map((command) => [command]);

/** Cursors that overflow the reply, and then answers that exhaust the op's query limit. */
const oversized = [
  { type: 'DeleteTenant', tenantId: 1 },
  tenant,
  { ...table, columns },
  ...rows({ id: 1, s: long.repeat(120) }, { s: long.repeat(120) }),
  ...many(8, () => ({ ...query, orderBy: ['s'], select: ['id'], limit: 1 })),
  ...many(4, () => query),
];

const undecodable = [
  [1],
  [0x91],
  [0x90, 1],
  [0xc1],
  [0x81, 1, 1],
  [0xa1, 0xff],
  many(70, () => 0x91),
  [0x81, 0xa9, ...Buffer.from('__proto__'), 1],
  [0xdc, 2, 1, ...many(513, () => 1)],
];

export const version1Requests = (encode: (commands: never[]) => Uint8Array): Uint8Array[] => [
  ...[invalid, rejected, ...past, oversized].map((commands) => encode(commands as never[])),
  ...undecodable.map((bytes) => Uint8Array.from(bytes)),
  new Uint8Array(1_048_577),
];
