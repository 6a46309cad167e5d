import type { Cell, Column, KernelError } from '@kimberlite/language';
import { Digest, type PackedFields, Prepacked, type RowView } from '@kimberlite/language/packed';
import type { Draft } from '../../draft/draft.ts';
import { idsExhausted } from '../../rejections/reject-write.ts';
import { columnsPlain, digestEntity, part } from '../../rows/entry-hash.ts';
import { tablePlain } from '../../state/entry-digest.ts';
import type { TableState } from '../../state/state.ts';
import { forkBranch } from '../../storage/collections/ordered-map.ts';
import { nextUuid } from './generated-uuids.ts';

// A table with a generated id keeps the highest id that it has ever held, given or generated, and generates the next
// one. Generated ids stay below 2^53, so that they are always numbers. Larger ids that a client gives cannot collide
// with them.

const idColumn = (table: TableState): Column | undefined => table.generated.find(({ generated }) => generated === 'id');

const omits = (row: PackedFields, { name }: Column): boolean => !row.names.includes(name);

/** The value of a generated column that a new row omits. */
export function generatedCell(draft: Draft, table: TableState, kind: NonNullable<Column['generated']>): Cell {
  if (kind === 'uuid') return nextUuid(draft, table.tenantId);
  return kind === 'now' ? draft.timestamp : (table.lastId ?? 0) + 1;
}

/** Whether an id or a uuid will be generated for this new row's primary key. */
export function lacksId({ generated, keyPlaces, columns }: TableState, row: PackedFields): boolean {
  if (generated.length === 0) return false;
  for (const place of keyPlaces) {
    const column = columns[place] as Column;
    if ((column.generated === 'id' || column.generated === 'uuid') && omits(row, column)) return true;
  }
  return false;
}

/** Why no id can be generated for this new row. */
export function idProblem(table: TableState, row: PackedFields): KernelError | undefined {
  const column = (table.lastId ?? 0) < Number.MAX_SAFE_INTEGER ? undefined : idColumn(table);
  return column !== undefined && omits(row, column) ? idsExhausted(table, column.name) : undefined;
}

/** The id of a row, if its table generates ids. */
export function idOf(table: TableState, row: RowView): Cell | undefined {
  const place = table.places.get(idColumn(table)?.name ?? '');
  return place === undefined ? undefined : row.cell(place);
}

/**
 * The hash of a table's own entry in the state. That entry includes `lastId`, so each generated id changes the hash.
 */
interface Entity {
  readonly columns: Prepacked;
  readonly hash: Digest;
  /** The table and counter that `hash` is of. */
  key: string;
  created: number;
  lastId: number;
}

/**
 * Caches each table's `Entity`, keyed by its list of columns. The columns are then packed only once, and each insert
 * reuses the hash that the previous insert computed.
 */
const entities = new WeakMap<readonly Column[], Entity>();

function entityOf(table: TableState): Entity {
  let entity = entities.get(table.columns);
  if (entity === undefined) {
    entity = {
      columns: new Prepacked(columnsPlain(table.columns)),
      hash: new Digest(),
      key: '',
      created: 0,
      lastId: 0,
    };
    entities.set(table.columns, entity);
  }
  const { key, created, lastId } = table;
  if (entity.key !== key || entity.created !== created || entity.lastId !== lastId) {
    digestEntity(entity.hash, part.table, key, tablePlain(table, entity.columns));
    entity.key = key;
    entity.created = created;
    entity.lastId = lastId ?? 0;
  }
  return entity;
}

/** Raises the table's `lastId` to the id of a row that was just written. The draft must own the table. */
export function noteId(draft: Draft, table: TableState, id: Cell | undefined): void {
  if (typeof id !== 'number' || table.lastId === null || id <= table.lastId) return;
  draft.context.mutationWriter?.counter(table.name, id);
  // Skip updating the state hash on a fork, the primary's private draft, because nothing reads it there.
  const isHashed = draft.edit.branch !== forkBranch;
  if (isHashed) draft.digest.subtract(entityOf(table).hash);
  table.lastId = id;
  if (isHashed) draft.digest.add(entityOf(table).hash);
}
