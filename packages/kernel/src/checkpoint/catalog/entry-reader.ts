import { type Checksum, isNatural } from '@kimberlite/base';
import { Digest, intOfKey, namedKey, PackedReader, tenantKey } from '@kimberlite/language/packed';
import { listExpiringTable } from '../../draft/expiry.ts';
import { countWindow } from '../../draft/idempotency.ts';
import { historyBytes } from '../../history/change-log.ts';
import { openChangeLog } from '../../history/stored-log.ts';
import { fitsRowCount } from '../../indexes/index-entry.ts';
import { openProjectionMaps } from '../../indexes/projection.ts';
import { part } from '../../rows/entry-hash.ts';
import { copiedBytes, ownAlteration } from '../../schema/rewrite.ts';
import { constraintsKey } from '../../state/entry-digest.ts';
import { emptyWindow } from '../../state/idempotency-window.ts';
import { findTenant, type TableState, type TenantState } from '../../state/state.ts';
import type { ByteMap } from '../../storage/pages/byte-map.ts';
import type { ReadRecord } from '../../storage/pages/record-map.ts';
import type { PageCache } from '../../storage/segments/page-cache.ts';
import { type MapRoot, openMap } from '../../storage/segments/stored-map.ts';
import { beginReadCopies } from '../flat/decode-constraints.ts';
import { admitChangeLog, readEntity } from '../flat/decode.ts';
import type { PartialState } from '../flat/partial-state.ts';
import { type EntryKind, hasCopies } from './catalog-entries.ts';
import type { Linked } from './catalog-tree.ts';

// The inverse of entry-writer.ts. It checks everything that it reads, and reads no segment.

/** Malformed input sets `failed`. */
export class EntryReader extends PackedReader {
  readonly cache: PageCache;
  private readonly unused: { readonly branches: Checksum[]; readonly leaves: Checksum[] };

  constructor({ bytes, branches, leaves }: Linked, cache: PageCache) {
    super(bytes);
    this.cache = cache;
    this.unused = { branches: [...branches], leaves: [...leaves] };
  }

  get hasUnusedLinks(): boolean {
    return this.unused.branches.length + this.unused.leaves.length > 0;
  }

  natural(): number {
    const value = this.i64();
    if (value < 0) this.failed = true;
    return value;
  }

  digest(): Digest {
    return new Digest(this.u32(), this.u32(), this.u32(), this.u32());
  }

  links(list: 'branches' | 'leaves', count: number): readonly Checksum[] {
    if (this.unused[list].length < count) this.failed = true;
    return this.unused[list].splice(0, count);
  }

  root(): MapRoot | null {
    const size = this.natural();
    if (size === 0) return null;
    const [height, liveBytes] = [this.u8(), this.natural()];
    const [name] = this.links(height === 0 ? 'leaves' : 'branches', 1);
    return name === undefined || this.failed ? null : { name, height, size, liveBytes };
  }

  /** Opens a map with the same kind of values as the given one. */
  map<V>({ read }: { readonly read: ReadRecord<V> }): ByteMap<V> {
    return openMap(this.root(), read, this.cache);
  }
}

/** Returns false if the entry is invalid. `into` is then unusable. */
type ReadEntry = (into: PartialState, key: string, reader: EntryReader) => boolean;

/** Counts the content of an entity whose definition has been read. */
function count(into: PartialState, tenantId: number, bytes: number, rows = 0): void {
  const tenant = findTenant(into, tenantId) as TenantState;
  into.usedBytes += bytes;
  tenant.usedBytes += bytes;
  tenant.rows += rows;
}

function readRows(table: TableState, reader: EntryReader): boolean {
  table.rowBytes = reader.natural();
  table.digest.add(reader.digest());
  table.rows = reader.map(table.rows);
  return (table.rows.size === 0) === (table.rowBytes === 0);
}

const readTable: ReadEntry = (into, key, reader) => {
  const bare = readEntity(into, part.table, key, reader.plain()) ? into.tables.get(key) : undefined;
  const [constraints, firstExpiry] = [reader.plain(), reader.plain()];
  if (bare === undefined) return false;
  if (constraints !== null && !readEntity(into, part.table, constraintsKey(bare), constraints)) return false;
  const table = into.tables.get(key) as TableState;
  if (!readRows(table, reader)) return false;
  table.expiries = reader.map(table.expiries);
  into.digest.add(table.digest);
  // Do not count the rows of tenant 0, whose tables for moves and releases are outside the budget.
  if (table.tenantId !== 0) count(into, table.tenantId, table.rowBytes, table.rows.size);
  if (table.expiries.size === 0) return firstExpiry === null;
  if (!isNatural(firstExpiry) || table.expiries.size > table.rows.size) return false;
  listExpiringTable(into, table, firstExpiry);
  return true;
};

const readIndex: ReadEntry = (into, key, reader) => {
  const index = readEntity(into, part.index, key, reader.plain()) ? into.indexes.get(key) : undefined;
  if (index === undefined) return false;
  if (index.runs !== null) index.runs.unmerged = reader.natural();
  index.entryBytes = reader.natural();
  index.entries = reader.map(index.entries);
  index.runs &&= { ...index.runs, maps: index.runs.maps.map((map) => reader.map(map)) };
  count(into, index.tenantId, index.entryBytes);
  return fitsRowCount(index, into.tables.get(namedKey(index.tenantId, index.table))?.rows.size);
};

const readAlteration: ReadEntry = (into, key, reader) => {
  const table = into.tables.get(key);
  if (table === undefined || !hasCopies(table.alteration)) return false;
  beginReadCopies(into, table);
  const { target, indexes } = ownAlteration(into, table);
  for (const index of indexes.values()) index.entryBytes = reader.natural();
  if (!readRows(target, reader)) return false;
  for (const index of indexes.values()) index.entries = reader.map(index.entries);
  count(into, table.tenantId, copiedBytes(table));
  return true;
};

const readProjection: ReadEntry = (into, key, reader) => {
  const projection = readEntity(into, part.projection, key, reader.plain()) ? into.projections.get(key) : undefined;
  if (projection === undefined) return false;
  projection.groupBytes = reader.natural();
  const roots = [reader.root(), reader.root()] as const;
  openProjectionMaps(projection, (index, read) => openMap(roots[index], read, reader.cache));
  count(into, projection.tenantId, projection.groupBytes);
  return true;
};

const readWindow: ReadEntry = (into, key, reader) => {
  if (key !== tenantKey(0) && !into.tenants.has(key)) return false;
  const window = emptyWindow(intOfKey(key), into.edit);
  window.usedBytes = reader.natural();
  window.excessBytes = reader.natural();
  window.digest.add(reader.digest());
  window.outcomes = reader.map(window.outcomes);
  window.ids = reader.map(window.ids);
  into.idempotency = into.idempotency.set(key, window, into.edit);
  countWindow(into, window, 1);
  return window.ids.size > 0 && window.ids.size === window.outcomes.size && window.excessBytes < window.usedBytes;
};

const readShares: ReadEntry = (into, key, reader) => {
  const window = into.idempotency.get(key);
  if (window === undefined) return false;
  const { shares } = window;
  shares.keys = reader.natural();
  shares.excessBytes = reader.natural();
  shares.digest.add(reader.digest());
  shares.records = reader.map(shares.records);
  const fitsWindow = shares.keys <= window.outcomes.size && shares.excessBytes <= window.excessBytes;
  return fitsWindow && shares.keys > 0 && shares.keys < shares.records.size;
};

const readLog: ReadEntry = (into, key, reader) => {
  const header = reader.plain();
  const branches = reader.links('branches', reader.u8());
  const log = into.tenants.has(key) ? openChangeLog(intOfKey(key), header, branches, reader.cache) : undefined;
  if (log === undefined || !admitChangeLog(into, key, log)) return false;
  into.changeBytes += historyBytes(log, into.accounting);
  return true;
};

export const entryReaders: Readonly<Record<EntryKind, ReadEntry>> = {
  tenant: (into, key, reader) => readEntity(into, part.tenant, key, reader.plain()),
  table: readTable,
  index: readIndex,
  alteration: readAlteration,
  projection: readProjection,
  window: readWindow,
  shares: readShares,
  log: readLog,
  move: (into, key, reader) => readEntity(into, part.move, key, reader.plain()),
  revocation: (into, key, reader) => readEntity(into, part.revocation, key, reader.plain()),
};
