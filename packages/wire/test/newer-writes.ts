// One request with every write command and field that protocol version 2 adds, and a version 1 command at each end.

const at = { tenantId: 1, table: 't' };
const key = { id: 1 };
const table = { type: 'CreateTable', ...at, table: 'u', columns: { id: 'int' }, primaryKey: ['id'] };
const insert = { type: 'Insert', ...at, row: key };
const projection = { type: 'CreateProjection', ...at, projection: 'p', aggregates: { n: 'count' } };
const newerCommands = [
  { type: 'Increment', ...at, key, add: { n: 1 } },
  { type: 'InsertMany', ...at, rows: [key] },
  { type: 'UpdateWhere', ...at, where: {}, set: { n: 1 } },
  { type: 'DeleteWhere', ...at, where: {} },
  { ...insert, returning: true },
  { ...insert, row: {} },
  { ...insert, type: 'Upsert', returning: ['id'] },
  { type: 'Update', ...at, key, set: { n: 1 }, returning: true },
  { type: 'Delete', ...at, key, returning: true },
];

export const newerWrites: readonly object[] = [
  { type: 'CreateTenant', tenantId: 1, name: 'one' },
  ...newerCommands,
  ...newerCommands.map((command) => ({ type: 'Transaction', tenantId: 1, commands: [command] })),
  { type: 'Transaction', tenantId: 1, if: [{ table: 't', key, where: key, nulls: 'sql' }], commands: [insert] },
  { ...table, columns: { id: { type: 'int', generated: 'id' } } },
  { type: 'AlterTable', ...at, add: [{ name: 'at', type: 'timestamp?', generated: 'now' }] },
  { type: 'CreateTenant', tenantId: 2, name: 'two', ifNotExists: true },
  { type: 'CreateIndex', ...at, index: 'i', columns: ['id'], ifNotExists: true },
  { ...projection, ifNotExists: true },
  { type: 'DropProjection', tenantId: 1, projection: 'p', ifExists: true },
  { type: 'DropIndex', tenantId: 1, index: 'i', ifExists: true },
  { type: 'DropTable', ...at, ifExists: true },
  { type: 'DeleteTenant', tenantId: 2, ifExists: true },
  // Validation removes these options, so the command that the primary admitted looks like one of version 1.
  { ...table, ifNotExists: false },
  { ...projection, where: key, nulls: 'lowest' },
  { type: 'Query', ...at, nulls: 'lowest' },
  table,
];
