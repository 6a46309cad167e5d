import { unreachable } from '@kimberlite/base';
import { intOfKey, tenantKey } from '@kimberlite/language/packed';
import type { ChangeLog } from '../../history/change-log.ts';
import { projectionMaps } from '../../indexes/projection.ts';
import type { ProjectionState } from '../../state/derived.ts';
import type { IdempotencyWindow } from '../../state/idempotency-window.ts';
import type { KeyShares } from '../../state/key-shares.ts';
import type { Revocation } from '../../state/revocations.ts';
import type { Alteration } from '../../state/schema-records.ts';
import type { IndexState, KernelState, MoveRecord, TableState, TenantState } from '../../state/state.ts';
import type { MapCursor } from '../../storage/collections/map-cursor.ts';
import type { ByteMap } from '../../storage/pages/byte-map.ts';

// The catalog lists everything in a state except the records of its maps and its changes. Entries ascend by owner, kind
// and key.

interface Entities {
  readonly tenant: TenantState;
  readonly table: TableState;
  readonly index: IndexState;
  /** The converted copies that an alteration is building. Its definition is stored with its table's constraints. */
  readonly alteration: Alteration;
  readonly projection: ProjectionState;
  readonly window: IdempotencyWindow;
  /**
   * The callers' shares of an idempotency window. This entry exists only if there are any, so that other windows are
   * stored as under protocol version 5.
   */
  readonly shares: KeyShares;
  readonly log: ChangeLog;
  readonly revocation: Revocation;
  readonly move: MoveRecord;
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
  'move',
  'shares',
];

export type Entry<K extends EntryKind = EntryKind> = {
  [Kind in K]: { readonly kind: Kind; readonly key: string; readonly entity: Entities[Kind] };
}[K];

const tenantKeyBytes = 8;

/**
 * The key of an entry's tenant. Revocations and moves have no owner, so they get a key that sorts after all tenants.
 */
export const ownerOf = (kind: EntryKind, key: string): string =>
  kind === 'revocation' || kind === 'move' ? '\u0100' : key.slice(0, tenantKeyBytes);

/** On average one key in `odds` ends a section, which has at most `max` entries. */
const sectionEntries = { max: 128, odds: 32 } as const;

/** Appends an entry, and returns whether the section ends with it. The hash is FNV-1a. */
function completes(section: Entry[], entry: Entry): boolean {
  const { key } = entry;
  let hash = 0x811c9dc5;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193);
  return section.push(entry) === sectionEntries.max || (hash >>> 24) % sectionEntries.odds === 0;
}

/** Moves the cursor over the keys with this prefix, and appends their entries. */
function take<K extends EntryKind>(into: Entry[], kind: K, at: MapCursor<Entities[K]>, prefix: string): void {
  for (; at.key?.startsWith(prefix) === true; at.next()) into.push({ kind, key: at.key, entity: at.value } as Entry);
}

/** Yields all entries in order, in sections of one owner. The keys alone decide where a section ends. */
export function* sectionsOf(state: KernelState): Generator<readonly Entry[]> {
  const [tables, indexes, projections] = [state.tables.ascend(), state.indexes.ascend(), state.projections.ascend()];
  const [tenants, windows, logs] = [state.tenants.ascend(), state.idempotency.ascend(), state.changes.ascend()];
  const section: Entry[] = [];
  for (let owner: string | undefined = tenantKey(0); owner !== undefined; owner = tenants.key) {
    const owned: Entry[] = [];
    take(owned, 'tenant', tenants, owner);
    take(owned, 'table', tables, owner);
    take(owned, 'index', indexes, owner);
    for (const { kind, key, entity } of owned) {
      if (kind === 'table' && hasCopies(entity.alteration))
        owned.push({ kind: 'alteration', key, entity: entity.alteration });
    }
    take(owned, 'projection', projections, owner);
    // Skip an empty window, so that all replicas store the same catalog: one that loaded the flat encoding has no empty
    // windows.
    if (windows.key === owner && windows.value.outcomes.size === 0) windows.next();
    const shares = windows.key === owner ? windows.value.shares : undefined;
    take(owned, 'window', windows, owner);
    take(owned, 'log', logs, owner);
    if (shares !== undefined && shares.keys > 0) owned.push({ kind: 'shares', key: owner, entity: shares });
    for (const entry of owned) if (completes(section, entry)) yield section.splice(0);
    if (section.length > 0) yield section.splice(0);
  }
  for (const at = state.revocations.entries.ascend(); at.key !== undefined; at.next()) {
    if (completes(section, { kind: 'revocation', key: at.key, entity: at.value })) yield section.splice(0);
  }
  for (const at = state.moves.ascend(); at.key !== undefined; at.next()) {
    if (completes(section, { kind: 'move', key: at.key, entity: at.value })) yield section.splice(0);
  }
  if (section.length > 0) yield section;
}

export function* entriesOf(state: KernelState): Generator<Entry> {
  for (const section of sectionsOf(state)) yield* section;
}

export const hasCopies = (alteration: Alteration | null): alteration is Alteration =>
  alteration !== null && alteration.filled !== '' && alteration.rekeyed.length > 0;

/** An entry's maps, in their stored order. Only the first can have records with hashes. */
export function mapsOf(entry: Entry): readonly ByteMap<unknown>[] {
  switch (entry.kind) {
    case 'table':
      return [entry.entity.rows, entry.entity.expiries];
    case 'index':
      return [entry.entity.entries, ...(entry.entity.runs?.maps ?? [])];
    case 'alteration':
      return [entry.entity.target.rows, ...Array.from(entry.entity.indexes.values(), ({ entries }) => entries)];
    case 'projection':
      return projectionMaps(entry.entity);
    case 'window':
      return [entry.entity.outcomes, entry.entity.ids];
    case 'shares':
      return [entry.entity.records];
    case 'tenant':
    case 'log':
    case 'revocation':
    case 'move':
      return [];
    default:
      return unreachable(entry);
  }
}

/** Names an entry that has data, for a report of damage. */
export function describeEntry({ kind, key, entity }: Entry): string {
  const owner = `of tenant ${intOfKey(key)}`;
  if (kind === 'alteration') return `the altered copy of table ${entity.target.name} ${owner}`;
  if (kind === 'window' || kind === 'shares') return `the idempotency window ${owner}`;
  return 'name' in entity ? `${kind} ${entity.name} ${owner}` : `the change log ${owner}`;
}
