import { assert } from '@kimberlite/base';
import { isObject } from '@kimberlite/base/internal';
import { askWhole, type Reader } from '@kimberlite/tooling';
import { linksOf, type TableLinks } from '../references/table-links.ts';
import type { RowCommand } from '../references/waiting-rows.ts';

const keyOf = (tenantId: unknown, table: unknown): string => `${String(tenantId)}/${String(table)}`;

/**
 * The tables that a file of commands defines. An export adds references after the rows, but a table that existed before
 * the import may enforce them already. A row of such a table may be rejected because the row that it refers to comes
 * later in the file, so it is kept and written again later.
 */
export class FileTables {
  /** By tenant and name, whether the table existed. */
  private readonly existed = new Map<string, boolean>();
  /** The references of every table in each tenant where one of the file's tables already existed. */
  private readonly links = new Map<string, TableLinks>();
  private readonly unread = new Set<number>();

  constructor(saved: Readonly<Record<string, boolean>>) {
    for (const [key, existed] of Object.entries(saved)) this.note(key, existed);
  }

  /** Whether each of the file's tables existed before the import, in the form that the progress file stores. */
  saved(): Readonly<Record<string, boolean>> {
    return Object.fromEntries(this.existed);
  }

  /** Records the result of a command, if it is a CreateTable. */
  noteCreated(command: unknown, existed: boolean): void {
    if (isObject(command) && command['type'] === 'CreateTable')
      this.note(keyOf(command['tenantId'], command['table']), existed);
  }

  private note(key: string, existed: boolean): void {
    this.existed.set(key, existed);
    if (existed) this.unread.add(Number.parseInt(key, 10));
  }

  /** Whether the command's table is one that the file defines. */
  defines(command: unknown): boolean {
    return isObject(command) && this.existed.has(keyOf(command['tenantId'], command['table']));
  }

  /** Whether `load` has work to do before this command. */
  needsLoading(command: unknown): boolean {
    return this.unread.size > 0 && isObject(command) && command['type'] === 'Upsert';
  }

  /** Reads the references of the tables that existed. */
  async load(reader: Reader): Promise<void> {
    for (const tenantId of this.unread) {
      const { rows } = await askWhole(reader, { tenantId, table: '$tables' });
      for (const row of rows) this.links.set(keyOf(tenantId, row['table']), linksOf(row));
      this.unread.delete(tenantId);
    }
  }

  /**
   * Whether the command can be put off if its parent row is missing. It must write a whole row to a table that had
   * references before the import.
   */
  mayWait(command: unknown): command is RowCommand {
    if (this.links.size === 0 || !isObject(command) || command['type'] !== 'Upsert') return false;
    const key = keyOf(command['tenantId'], command['table']);
    const isPlain =
      isObject(command['row']) && !['merge', 'ifVersion', 'idempotencyId'].some((name) => name in command);
    return isPlain && this.existed.get(key) === true && (this.links.get(key)?.links.length ?? 0) > 0;
  }

  linksOf(tenantId: number, table: string): TableLinks {
    const links = this.links.get(keyOf(tenantId, table));
    assert(links !== undefined, 'only a row of a known table waits');
    return links;
  }
}
