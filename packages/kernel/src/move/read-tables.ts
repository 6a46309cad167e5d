import { byteStringAt, intKey, keyAt, valueAt, valueEnd } from '@kimberlite/language/packed';
import { textIndexKeys } from '../indexes/text-index.ts';
import { evictedOutcomes, firstSequence, lastSequence } from '../schema/journal.ts';
import { findMoveTable, movePlaces } from '../schema/move-tables.ts';
import { isUnfinished } from '../state/derived.ts';
import { tablePlain } from '../state/entry-digest.ts';
import type { KernelState, TableState } from '../state/state.ts';
import { dependentsPlain, tablesOf } from './move-digest.ts';
import { type PartWriter, partWork } from './part-writer.ts';
import { removeEvicted } from './read-outcomes.ts';

// Tables are copied in the order in which they were last defined. A schema change therefore moves its table past the
// cursor, and the table is copied again.

interface Listed {
  readonly name: string;
  /** The table's place in the order of copying. */
  readonly place: string;
  /** Undefined if it has been dropped, or has a build in progress. The copy then goes without it. */
  readonly table: TableState | undefined;
}

/** No row's key is empty, so none is below this. */
const leastKey = '\u0000';
/** The tag and length of a packed `bytes` cell. */
const cellHeadBytes = 5;

function hasBuild({ work, indexes, projections }: KernelState, table: TableState): boolean {
  if (work.size === 0) return false;
  const derived = [
    ...table.indexes.map((key) => indexes.get(key)),
    ...table.projections.map((key) => projections.get(key)),
  ];
  return table.alteration !== null || derived.some((each) => each !== undefined && isUnfinished(each));
}

/** Adds a tenant's definitions and rows to one part. Its `read` methods return whether they have reached the end. */
export class TablesReader {
  isBuilding = false;
  private readonly state: KernelState;
  private readonly out: PartWriter;
  private readonly listed = new Map<string, Listed>();
  /** The table that the part's rows currently belong to, and the work of storing one of its rows. */
  private selected: TableState | undefined;
  private rowWork = 0;

  constructor(state: KernelState, tenantId: number, out: PartWriter) {
    this.state = state;
    this.out = out;
    for (const at = findMoveTable(state, '$redefined', tenantId)?.rows.ascend(); at?.key !== undefined; at.next()) {
      const name = at.value.cell(movePlaces.table) as string;
      this.listed.set(name, { name, place: intKey(at.value.version) + name, table: undefined });
    }
    for (const table of tablesOf(state, tenantId)) {
      const { name } = table;
      const [created, redefined] = [intKey(table.created) + name, this.listed.get(name)?.place ?? ''];
      const isBuilding = hasBuild(state, table);
      this.isBuilding ||= isBuilding;
      const place = created > redefined ? created : redefined;
      this.listed.set(name, { name, place, table: isBuilding ? undefined : table });
    }
  }

  /** About the number of rows that the scan has passed. */
  get copiedRows(): number {
    const { cursor } = this.out;
    let rows = 0;
    for (const { place, table } of this.listed.values()) {
      if (table === undefined || place > cursor.table) continue;
      rows += place === cursor.table && cursor.rowKey !== '' ? Math.min(cursor.rows, table.rows.size) : table.rows.size;
    }
    return rows;
  }

  /**
   * Adds the current version of each row that the journal lists as changed. It skips rows that the table scan has not
   * reached, since the scan will copy those.
   */
  readJournal(journal: TableState): boolean {
    const { out } = this;
    const { cursor } = out;
    if (cursor.table !== '' && cursor.sequence < firstSequence(journal)) {
      out.header('restart', null);
      cursor.table = '';
    }
    const followsOutcomes = cursor.outcomePosition > 0 && cursor.sequence >= firstSequence(journal);
    if (cursor.table === '' && !followsOutcomes) cursor.sequence = lastSequence(journal);
    const added = new Set<string>();
    for (const at = journal.rows.ascend(intKey(cursor.sequence + 1)); at.key !== undefined; at.next()) {
      if (out.isFull) return false;
      out.spend(partWork.entry);
      cursor.sequence += 1;
      const entry = at.value;
      const name = entry.cell(movePlaces.table) as string;
      const key = byteStringAt(entry.memory.data, entry.locate(movePlaces.data) + cellHeadBytes, entry.to);
      if (name === evictedOutcomes) removeEvicted(out, key);
      const { place = '', table } = this.listed.get(name) ?? {};
      if (table === undefined || place > cursor.table) continue;
      const isAhead = place === cursor.table && cursor.rowKey !== '' && key >= cursor.rowKey;
      if (isAhead) continue;
      out.spend((entry.cell(movePlaces.textWork) as number) * partWork.textWork);
      if (added.has(table.key + key)) continue;
      added.add(table.key + key);
      this.addChanged(table, key);
    }
    return true;
  }

  readScan(): boolean {
    const { out } = this;
    const remaining = [...this.listed.values()].filter(({ place }) => place >= out.cursor.table);
    for (const listed of remaining.sort((a, b) => (a.place < b.place ? -1 : 1))) {
      if (listed.place > out.cursor.table && (out.isFull || !this.define(listed))) return false;
      if (listed.table !== undefined && out.cursor.rowKey !== '' && !this.scan(listed.table)) return false;
    }
    return true;
  }

  private define({ name, place, table }: Listed): boolean {
    const { out } = this;
    if (table === undefined) out.begin('drop').plain(name);
    else {
      const body = out.begin('definition');
      // Send `lastId` as 0, so that inserts do not change the definition between its fragments. The real value is sent
      // with the rows.
      body.plain(tablePlain({ ...table, lastId: table.lastId === null ? null : 0 }));
      for (const dependents of dependentsPlain(this.state, table)) body.plain(dependents);
    }
    const entities = 1 + (table === undefined ? 0 : table.indexes.length + table.projections.length);
    if (!out.end(entities * partWork.definition)) return false;
    Object.assign(out.cursor, { table: place, rowKey: leastKey, rows: 0 });
    return true;
  }

  private scan(table: TableState): boolean {
    const { out } = this;
    const { cursor } = out;
    this.select(table);
    const byteWork = textIndexKeys(this.state, table).length * partWork.textByte;
    for (const records = table.rows.records().seek(cursor.rowKey, true); records.memory !== null; records.next()) {
      const { data } = records.memory;
      if (out.isFull) {
        cursor.rowKey = keyAt(data, records.at);
        return false;
      }
      this.addRow(data, valueAt(data, records.at), valueEnd(data, records.at), byteWork);
      cursor.rows += 1;
    }
    cursor.rowKey = '';
    return true;
  }

  private select(table: TableState): void {
    if (table === this.selected) return;
    const { name, lastId, indexes, projections, expiries } = table;
    this.out.header('table', [name, lastId]);
    this.selected = table;
    const entries = indexes.length + Math.min(1, expiries.size);
    this.rowWork = partWork.row + entries * partWork.index + projections.length * partWork.projection;
  }

  private addRow(data: DataView, from: number, to: number, byteWork = 0): void {
    this.out.begin('row').range(data, from, to);
    this.out.end(this.rowWork + (to - from) * byteWork);
  }

  private addChanged(table: TableState, key: string): void {
    const { out } = this;
    this.select(table);
    // Count an extra row's work, because the target must also remove its old version of the row.
    out.spend(this.rowWork);
    const row = table.rows.get(key);
    if (row !== undefined) return this.addRow(row.memory.data, row.from, row.to);
    out.begin('removal').byteString(key);
    out.end(partWork.row);
  }
}
