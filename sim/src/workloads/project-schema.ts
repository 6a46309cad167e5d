import { type RandomState, randomPick } from '@kimberlite/base';
import type { CommandInput, OnDelete } from '@kimberlite/kernel';

// Four levels of related tables. Teams also form a tree, and a task refers to both a project and a team, so two
// cascading deletes can reach the same row.

export const projectTenant = 100_003;

/** The related tables, each listed after the tables that it references. */
export const projectTables = ['teams', 'projects', 'tasks', 'tags'] as const;
export type ProjectTable = (typeof projectTables)[number];

export interface Link {
  readonly child: ProjectTable;
  readonly column: 'parentId' | 'ownerId';
  readonly parent: ProjectTable;
  /** Queries call the relation `name` on the child table, and `inverse` on the parent table. */
  readonly name: string;
  readonly inverse: string;
  /** The `onDelete` rules that this reference may have. Each run draws one. */
  readonly choices: readonly OnDelete[];
}

const mostlyCascade = ['cascade', 'cascade', 'cascade', 'cascade', 'setNull', 'restrict'] as const;
const mostlySetNull = ['setNull', 'setNull', 'setNull', 'cascade'] as const;
const any = ['cascade', 'setNull', 'restrict'] as const;
const neverNull = ['cascade', 'cascade', 'cascade', 'restrict'] as const;

export const links: readonly Link[] = [
  { child: 'teams', column: 'parentId', parent: 'teams', name: 'parent', inverse: 'subteams', choices: any },
  { child: 'projects', column: 'parentId', parent: 'teams', name: 'team', inverse: 'plans', choices: mostlyCascade },
  { child: 'tasks', column: 'parentId', parent: 'projects', name: 'project', inverse: 'work', choices: mostlyCascade },
  { child: 'tasks', column: 'ownerId', parent: 'teams', name: 'owner', inverse: 'owned', choices: mostlySetNull },
  { child: 'tags', column: 'parentId', parent: 'tasks', name: 'task', inverse: 'labels', choices: neverNull },
];

/**
 * Returns a table's primary key columns. The key of `tags` starts with its reference column, so that reference needs no
 * separate index.
 */
export const keyColumnsOf = (table: string): readonly string[] => (table === 'tags' ? ['parentId', 'id'] : ['id']);

export const columnsOf = (table: string): readonly string[] =>
  table === 'tasks' ? ['id', 'parentId', 'ownerId', 'rank', 'size'] : ['id', 'parentId', 'rank', 'size'];

/** Schema changes add and drop this column. It is always null, and comparisons leave it out. */
export const spareColumn = 'spare';

export const taskCounts = {
  projection: 'task_counts',
  table: 'tasks',
  where: { id: { gt: 1 } },
  groupBy: ['rank'],
  aggregates: { n: 'count', ids: { sum: 'id' } },
} as const;

function createTable(table: ProjectTable, random: RandomState): CommandInput {
  const keys = keyColumnsOf(table);
  const typeOf = (name: string) => (keys.includes(name) || name === 'rank' ? 'int' : 'int?');
  const referenceOf = ({ column, parent, inverse, choices }: Link) => ({
    columns: [column],
    table: parent,
    inverse,
    onDelete: randomPick(random, choices),
  });
  return {
    type: 'CreateTable',
    tenantId: projectTenant,
    table,
    columns: Object.fromEntries(columnsOf(table).map((name) => [name, typeOf(name)])),
    primaryKey: keys,
    references: Object.fromEntries(
      links.flatMap((link) => (link.child === table ? [[link.name, referenceOf(link)]] : [])),
    ),
  };
}

/**
 * Draws the commands that create the tenant, tables and projection. The tables are rejected until protocol version 3 is
 * in force.
 */
export const drawProjectSchema = (random: RandomState): readonly CommandInput[] => [
  { type: 'CreateTenant', tenantId: projectTenant, name: 'projects' },
  ...projectTables.map((table) => createTable(table, random)),
  { type: 'CreateProjection', tenantId: projectTenant, ...taskCounts },
];

/** A change of the schema that must not change any row or result. */
export function drawSchemaChange(random: RandomState): CommandInput {
  const table = randomPick(random, projectTables);
  const columns = randomPick(random, [['rank'], ['parentId', 'rank']]);
  const target = { tenantId: projectTenant, table };
  const index = `${table}_by_${columns.join('_')}`;
  return randomPick<CommandInput>(random, [
    { type: 'CreateIndex', ...target, index, columns },
    { type: 'CreateIndex', ...target, index, columns },
    { type: 'DropIndex', tenantId: projectTenant, index },
    { type: 'AlterTable', ...target, add: { [spareColumn]: 'text?' } },
    { type: 'AlterTable', ...target, drop: [spareColumn] },
    { type: 'AlterTable', ...target, change: { size: { type: 'float' } } },
  ]);
}
