import { unreachable } from '@kimberlite/base';
import type { ChangeLog } from '../changes/change-log.ts';
import type { MapCursor } from '../collections/map-cursor.ts';
import type { Alteration } from '../constraints/schema.ts';
import { projectionMaps, type ProjectionState } from '../derived/projection.ts';
import type { ByteMap } from '../pages/byte-map.ts';
import type { IdempotencyWindow } from '../state/idempotency-window.ts';
import type { Revocation } from '../state/revocations.ts';
import type { IndexState, KernelState, TableState, TenantState } from '../state/state.ts';
import { intOfKey, tenantKey } from '../values/key.ts';

// The catalog lists everything in a state except the records of its maps and its changes. Entries ascend by owner, kind and key.

interface Entities {
  readonly tenant: TenantState;
  readonly table: TableState;
  readonly index: IndexState;
  /** The copies that it is building. Its definition is among its table's constraints. */
  readonly alteration: Alteration;
  readonly projection: ProjectionState;
  readonly window: IdempotencyWindow;
  readonly log: ChangeLog;
  readonly revocation: Revocation;
}

export type EntryKind = keyof Entities;

/** A kind is stored as its index. */
export const entryKinds: readonly EntryKind[] = [
  'tenant',
  'table',
  'index',
  'alteration',
  'projection',
  'window',
  'log',
  'revocation',
];

export type Entry<K extends EntryKind = EntryKind> = {
  [Kind in K]: { readonly kind: Kind; readonly key: string; readonly entity: Entities[Kind] };
}[K];

const tenantKeyBytes = 8;

/** The key of an entry's tenant. Revocations have none, and follow all tenants. */
export const ownerOf = (kind: EntryKind, key: string): string =>
  kind === 'revocation' ? '\u0100' : key.slice(0, tenantKeyBytes);

/** Advances the cursor over the keys with this prefix. */
function* take<K extends EntryKind>(kind: K, at: MapCursor<Entities[K]>, prefix: string): Generator<Entry<K>> {
  for (; at.key?.startsWith(prefix) === true; at.next()) yield { kind, key: at.key, entity: at.value };
}

export function* entriesOf(state: KernelState): Generator<Entry> {
  const [tables, indexes, projections] = [state.tables.ascend(), state.indexes.ascend(), state.projections.ascend()];
  const [windows, logs] = [state.idempotency.ascend(), state.changes.ascend()];
  // The flat encoding has no empty window, so a replica that loaded it lacks one.
  const windowOf = (owner: string): Entry[] =>
    [...take('window', windows, owner)].filter(({ entity }) => entity.outcomes.size > 0);
  yield* windowOf(tenantKey(0));
  for (const tenant of take('tenant', state.tenants.ascend(), '')) {
    const owned = [...take('table', tables, tenant.key)];
    yield tenant;
    yield* owned;
    yield* take('index', indexes, tenant.key);
    for (const { key, entity } of owned) {
      if (hasCopies(entity.alteration)) yield { kind: 'alteration', key, entity: entity.alteration };
    }
    yield* take('projection', projections, tenant.key);
    yield* windowOf(tenant.key);
    yield* take('log', logs, tenant.key);
  }
  yield* take('revocation', state.revocations.entries.ascend(), '');
}

export const hasCopies = (alteration: Alteration | null): alteration is Alteration =>
  alteration !== null && alteration.filled !== '' && alteration.rekeyed.length > 0;

/** An entry's maps, in their stored order. Only the first can have records with hashes. */
export function mapsOf(entry: Entry): readonly ByteMap<unknown>[] {
  switch (entry.kind) {
    case 'table':
      return [entry.entity.rows, entry.entity.expiries];
    case 'index':
      return [entry.entity.entries];
    case 'alteration':
      return [entry.entity.target.rows, ...Array.from(entry.entity.indexes.values(), ({ entries }) => entries)];
    case 'projection':
      return projectionMaps(entry.entity);
    case 'window':
      return [entry.entity.outcomes, entry.entity.ids];
    case 'tenant':
    case 'log':
    case 'revocation':
      return [];
    default:
      return unreachable(entry);
  }
}

/** Names an entry that has data, for a report of damage. */
export function describeEntry({ kind, key, entity }: Entry): string {
  const owner = `of tenant ${intOfKey(key)}`;
  if (kind === 'alteration') return `the altered copy of table ${entity.target.name} ${owner}`;
  if (kind === 'window') return `the idempotency window ${owner}`;
  return 'name' in entity ? `${kind} ${entity.name} ${owner}` : `the change log ${owner}`;
}
