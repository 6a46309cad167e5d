import type { ColumnInput, ColumnType, CommandInput, InternalCommand, KernelState } from '../../src/index.ts';
import type { TableState } from '../../src/state/state.ts';
import type { Draw } from './draw.ts';
import { someAggregates, someWhere } from './questions.ts';
import { someRowCommand } from './row-commands.ts';
import { columnsOf, findTable, namesOf, tableNames, tenantId, withOrder } from './tables.ts';
import { columnTypes, oddValue } from './values.ts';

export type AnyCommand = CommandInput | InternalCommand;

/** `constructor` is also a member of Object.prototype. */
const columnNames = ['c0', 'c1', 'c2', 'c3', 'c4', 'c5', 'c6', 'constructor'];
const keyColumnNames = ['id', 'k2'];
const keyTypes: readonly ColumnType[] = [
  'int',
  'int',
  'text',
  'bytes',
  'float',
  'bool',
  'timestamp',
  'decimal',
  'uuid',
];
const indexNames = ['i', 'j', 'k', 'l', 'm'];
const projectionNames = ['v', 'w', 'x'];

/** `added`: the column is for an existing table, whose rows need a value for it. */
function someColumn(draw: Draw, added: boolean): ColumnInput {
  const type = draw.oneOf(columnTypes);
  const nullable = draw.chance(0.5);
  const hasDefault = (added && !nullable) || draw.chance(0.4);
  const generated = type === 'uuid' && draw.chance(0.5) ? ({ generated: type } as const) : {};
  return { type, nullable, ...generated, ...(hasDefault ? { default: oddValue(draw, type) } : {}) };
}

function createTable(draw: Draw, table: string): CommandInput {
  const primaryKey = draw.some(keyColumnNames, 2);
  const columns: Record<string, ColumnInput> = {};
  for (const name of draw.some(columnNames, 5)) columns[name] = someColumn(draw, false);
  for (const name of primaryKey) columns[name] = draw.oneOf(keyTypes);
  return { type: 'CreateTable', tenantId, table, columns, primaryKey };
}

function alterTable(draw: Draw, table: TableState): CommandInput {
  const at = { type: 'AlterTable', tenantId, table: table.name } as const;
  const one = (): string => draw.oneOf(columnsOf(table)).name;
  return draw.weighted<CommandInput>([
    [4, () => ({ ...at, add: { [draw.oneOf(columnNames)]: someColumn(draw, true) } })],
    [2, () => ({ ...at, drop: [one()] })],
    [1, () => ({ ...at, rename: { [one()]: draw.oneOf(columnNames) } })],
  ]);
}

function createIndex(draw: Draw, table: TableState): CommandInput {
  const columns = namesOf(draw.some(withOrder(columnsOf(table)), 3));
  const index = draw.oneOf(indexNames);
  return { type: 'CreateIndex', tenantId, table: table.name, index, columns, unique: draw.chance(0.3) };
}

function createProjection(draw: Draw, table: TableState): CommandInput {
  const columns = columnsOf(table);
  return {
    type: 'CreateProjection',
    tenantId,
    table: table.name,
    projection: draw.oneOf(projectionNames),
    groupBy: draw.chance(0.2) ? [] : namesOf(draw.some(withOrder(columns), 3)),
    aggregates: someAggregates(draw, columns),
    ...(draw.chance(0.4) ? { where: someWhere(draw, columns) } : {}),
  };
}

const setQuota = (draw: Draw): CommandInput => ({
  type: 'SetQuota',
  tenantId,
  quotaRows: draw.oneOf([null, null, 30, 100_000]),
  quotaBytes: draw.oneOf([null, null, 20_000, 1e9]),
});

const setRetention = (draw: Draw): CommandInput => ({
  type: 'SetRetention',
  tenantId,
  retainBytes: draw.oneOf([null, 100_000, 200_000]),
  retainSeconds: null,
});

function someSchemaCommand(draw: Draw, state: KernelState): CommandInput {
  const name = draw.oneOf(tableNames);
  const table = findTable(state, name);
  if (table === undefined) return createTable(draw, name);
  return draw.weighted<CommandInput>([
    [18, () => createIndex(draw, table)],
    [3, () => ({ type: 'DropIndex', tenantId, index: draw.oneOf(indexNames) })],
    [12, () => createProjection(draw, table)],
    [3, () => ({ type: 'DropProjection', tenantId, projection: draw.oneOf(projectionNames) })],
    [21, () => alterTable(draw, table)],
    [1, () => ({ type: 'DropTable', tenantId, table: name })],
    [2, () => setQuota(draw)],
  ]);
}

/** The next command of a history. It is drawn for the current state, so that most commands succeed. */
export function someCommand(draw: Draw, state: KernelState): AnyCommand {
  const rowCommand = () => someRowCommand(draw, state);
  return draw.weighted<AnyCommand>([
    [50, rowCommand],
    // With so few ids, most are reused by other commands.
    [5, () => ({ ...rowCommand(), idempotencyId: draw.oneOf(['1', '2', '3']) })],
    [12, () => ({ type: 'Transaction', tenantId, commands: Array.from({ length: 1 + draw.below(4) }, rowCommand) })],
    [22, () => someSchemaCommand(draw, state)],
    [3, () => ({ type: 'TimerFired' })],
    [2, () => ({ type: 'ContinueWork' })],
    [3, () => ({ type: 'Query', tenantId, table: draw.oneOf(tableNames) })],
    [2, () => setRetention(draw)],
  ]);
}
