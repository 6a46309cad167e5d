import type { Column, MoveStatus, StoredRow } from '@kimberlite/language';
import { canonicalJson } from '@kimberlite/language/values';
import { findMove } from '../../draft/move-record.ts';
import { makeTable } from '../../state/make-table.ts';
import { findTenant, type KernelState, type MoveRecord, type QueryTable } from '../../state/state.ts';
import type { Cursor } from '../../storage/collections/sorted-map.ts';

type Moves = Pick<KernelState, 'moves' | 'tenants'>;

function statusOf(state: Moves, record: MoveRecord): MoveStatus {
  const { tenantId, move, phase, cluster, endpoints, copy, cursor, digest, position, timestamp, fencedUntil } = record;
  const { rows = 0, usedBytes = 0 } = findTenant(state, tenantId) ?? {};
  return {
    tenantId,
    move,
    phase,
    cluster,
    endpoints,
    copy,
    cursor,
    digest,
    position,
    timestamp,
    fencedUntil,
    rows,
    usedBytes,
  };
}

/** The tenant's row of `$moves`, or null if it has none. */
export function moveStatus(state: Moves, tenantId: number): MoveStatus | null {
  const record = findMove(state, tenantId);
  return record === undefined ? null : statusOf(state, record);
}

const columns: readonly (Column & { readonly name: keyof MoveStatus })[] = [
  { name: 'tenantId', type: 'int', nullable: false },
  { name: 'move', type: 'text', nullable: false },
  { name: 'phase', type: 'text', nullable: false },
  { name: 'cluster', type: 'text', nullable: true },
  { name: 'endpoints', type: 'json', nullable: false },
  { name: 'copy', type: 'int', nullable: true },
  { name: 'cursor', type: 'text', nullable: true },
  { name: 'digest', type: 'text', nullable: true },
  { name: 'position', type: 'int', nullable: true },
  { name: 'timestamp', type: 'int', nullable: true },
  { name: 'fencedUntil', type: 'int', nullable: true },
  { name: 'rows', type: 'int', nullable: false },
  { name: 'usedBytes', type: 'int', nullable: false },
];

/** `$moves`, which belongs to no tenant. It builds only the rows that are read. */
export function movesTable(state: Moves): QueryTable {
  const { moves } = state;
  const rowOf = (record: MoveRecord): StoredRow => {
    const status = { ...statusOf(state, record), endpoints: canonicalJson(record.endpoints) };
    return { version: record.since, cells: columns.map(({ name }) => status[name]) };
  };
  const rowsFrom = (at: Cursor<MoveRecord>): Cursor<StoredRow> => ({
    get key() {
      return at.key;
    },
    get value() {
      return rowOf(at.value);
    },
    next: () => at.next(),
  });
  const rows: QueryTable['rows'] = {
    size: moves.size,
    get: (key) => {
      const record = moves.get(key);
      return record && rowOf(record);
    },
    ascend: (from) => rowsFrom(moves.ascend(from)),
    descend: (before) => rowsFrom(moves.descend(before)),
  };
  return makeTable({ tenantId: 0, name: '$moves', columns, keyPlaces: [0], created: 0 }, rows);
}
