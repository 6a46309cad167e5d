import { assert, type Checksum, unreachable } from '@kimberlite/base';
import { PackedWriter, type Plain } from '@kimberlite/language/packed';
import {
  constraintsPlain,
  headerPlain,
  indexPlain,
  projectionPlain,
  tablePlain,
  tenantPlain,
} from '../../state/entry-digest.ts';
import { revocationPlain } from '../../state/revocations.ts';
import type { KernelState, TableState } from '../../state/state.ts';
import type { MapRoot } from '../../storage/segments/stored-map.ts';
import { type Entry, entryKinds } from './catalog-entries.ts';
import type { Linked } from './catalog-tree.ts';

// An entry is
//   u8 kind · u32 length + key · its packed definition, as in the flat encoding · its sums · its maps
// A map is its i64 number of records and, unless that is 0, u8 height ·
//   i64 bytes. Its root is the next unused link of the
// segment: a leaf at height 0, and otherwise a branch.

/** An entry whose data has been stored. */
export interface StoredEntry {
  readonly entry: Entry;
  readonly roots: readonly (MapRoot | null)[];
  /** Null unless the entry is a change log. */
  readonly log: { readonly header: Plain; readonly branches: readonly Checksum[] } | null;
  /** Null unless the entry is a table with rows that expire. */
  readonly firstExpiry: number | null;
}

/** The state's header, and the totals that its entries must add up to. */
export function encodeHeader(state: KernelState): Uint8Array {
  const out = new PackedWriter(256);
  out.plain(headerPlain(state));
  out.lanes(state.digest);
  for (const bytes of [state.usedBytes, state.spareOutcomeBytes, state.changeBytes]) out.i64(bytes);
  return out.take();
}

export class EntryWriter {
  private readonly out = new PackedWriter();
  private readonly branches: Checksum[] = [];
  private readonly leaves: Checksum[] = [];

  get sizeBytes(): number {
    return this.out.length;
  }

  write(stored: StoredEntry): void {
    const { out } = this;
    out.u8(entryKinds.indexOf(stored.entry.kind));
    out.byteString(stored.entry.key);
    this.writeEntity(stored);
    for (const root of stored.roots) {
      out.i64(root?.size ?? 0);
      if (root === null) continue;
      out.u8(root.height);
      out.i64(root.liveBytes);
      (root.height === 0 ? this.leaves : this.branches).push(root.name);
    }
  }

  /** Removes what has been written. */
  take(): Linked {
    const bytes = this.out.take();
    this.out.reset();
    return { bytes, branches: this.branches.splice(0), leaves: this.leaves.splice(0) };
  }

  private writeEntity({ entry, log, firstExpiry }: StoredEntry): void {
    const { out } = this;
    switch (entry.kind) {
      case 'tenant':
        return out.plain(tenantPlain(entry.entity));
      case 'table':
        out.plain(tablePlain(entry.entity));
        out.plain(constraintsPlain(entry.entity) ?? null);
        out.plain(firstExpiry);
        return this.writeRowSums(entry.entity);
      case 'index':
        out.plain(indexPlain(entry.entity));
        if (entry.entity.runs !== null) out.i64(entry.entity.runs.unmerged);
        return out.i64(entry.entity.entryBytes);
      case 'alteration':
        for (const { entryBytes } of entry.entity.indexes.values()) out.i64(entryBytes);
        return this.writeRowSums(entry.entity.target);
      case 'projection':
        out.plain(projectionPlain(entry.entity));
        return out.i64(entry.entity.groupBytes);
      case 'window':
        out.i64(entry.entity.usedBytes);
        out.i64(entry.entity.excessBytes);
        return out.lanes(entry.entity.digest);
      case 'shares':
        out.i64(entry.entity.keys);
        out.i64(entry.entity.excessBytes);
        return out.lanes(entry.entity.digest);
      case 'log':
        assert(log !== null, 'a change log is stored before its entry');
        out.plain(log.header);
        this.branches.push(...log.branches);
        return out.u8(log.branches.length);
      case 'revocation':
        return out.plain(revocationPlain(entry.entity));
      case 'move':
        return out.plain(entry.entity);
      default:
        return unreachable(entry);
    }
  }

  private writeRowSums({ rowBytes, digest }: TableState): void {
    this.out.i64(rowBytes);
    this.out.lanes(digest);
  }
}
