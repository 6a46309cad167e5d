import {
  type Catalogue,
  columnShape,
  renameColumn,
  type TableShape,
  tableShape,
  type Work,
} from '@kimberlite/client/embedded';
import { logTable } from '@kimberlite/client/internal';
import type { AlterTable, Command, CreateIndex, Row } from '@kimberlite/kernel';

export type IndexShape = Pick<CreateIndex, 'table' | 'index' | 'columns' | 'unique' | 'search'>;

/** The command that a piece of work ends with. A backfill has none, because it changes only rows. */
export function commandOf(work: Work): Command | undefined {
  if (work.kind === 'backfill') return undefined;
  if (work.kind === 'command') return work.command as Command;
  return { type: 'AlterTable', tenantId: 0, table: work.table.name, change: { [work.column]: { nullable: false } } };
}

/** A tenant's tables at some point of a plan. */
export class PlannedTables {
  readonly shapes: Map<string, TableShape>;
  readonly indexes: Map<string, IndexShape>;

  constructor({ tables, indexes }: Catalogue) {
    this.shapes = new Map(tables.map((row) => [String(row['table']), tableShape(row)]));
    this.indexes = new Map(indexes.map((row) => [String(row['index']), row as unknown as IndexShape]));
  }

  indexesOf(table: string): IndexShape[] {
    return [...this.indexes.values()].filter((index) => index.table === table);
  }

  apply(work: Work): void {
    const command = commandOf(work);
    if (command?.type === 'CreateTable' && command.table !== logTable)
      this.shapes.set(command.table, tableShape(command as unknown as Row));
    else if (command?.type === 'CreateIndex') this.indexes.set(command.index, command);
    else if (command?.type === 'DropIndex') this.indexes.delete(command.index);
    else if (command?.type === 'AlterTable') this.alter(command);
  }

  private alter(command: AlterTable): void {
    const shape = this.shapes.get(command.table);
    if (shape === undefined) return;
    const { columns, references, checks } = shape;
    for (const name of command.drop ?? []) columns.delete(name);
    for (const name of command.dropReferences ?? []) references.delete(name);
    for (const name of command.dropChecks ?? []) checks.delete(name);
    for (const column of command.add ?? []) columns.set(column.name, columnShape(column));
    for (const [name, reference] of Object.entries(command.addReferences ?? {})) references.set(name, reference);
    for (const [name, where] of Object.entries(command.addChecks ?? {})) checks.set(name, where);
    for (const [from, to] of Object.entries(command.rename ?? {})) {
      renameColumn(shape, from, to);
      for (const index of this.indexesOf(command.table))
        this.indexes.set(index.index, { ...index, columns: index.columns.map((name) => (name === from ? to : name)) });
    }
    for (const [name, change] of Object.entries(command.change ?? {})) {
      const column = columns.get(name);
      if (column === undefined) continue;
      const { type = column.type, nullable = column.nullable, values = column.values, default: given } = change;
      const fallback = given === undefined ? column.default : columnShape({ name, type, default: given }).default;
      columns.set(name, { ...column, type, nullable, values, default: fallback });
    }
  }
}
