import { assert, type RandomState, randomChance, randomInt } from '@kimberlite/base';
import { zeroedBytes } from './slab.ts';

/** The unit that a disk writes atomically. A torn write ends at a sector boundary. */
export const simSectorBytes = 512;
const sectorsPerPage = 8;
const pageBytes = simSectorBytes * sectorsPerPage;

/**
 * The contents of one page. A write makes a new array, and only `flipBit` changes one in place. Null means all zeros,
 * so a preallocated file costs no memory until it is written.
 */
type Page = Uint8Array | null;

interface PageVersion {
  readonly sequence: number;
  page: Page;
  /** One bit per sector that this write touched. The first version holds the earlier contents and has every bit set. */
  readonly touched: number;
}

/** A page with sectors that were written and not synced. */
interface DirtyPage {
  /** Oldest first; the last one is current. */
  readonly versions: PageVersion[];
  /** For each sector the sequence of the write that made it dirty, 0 while it is clean. */
  readonly since: number[];
  /** For each sector the sequence of the last write to it. */
  readonly last: number[];
  /** For each sector, the sequence number up to which its writes are durable. */
  readonly durable: number[];
}

interface DirtySector {
  readonly since: number;
  readonly page: number;
  readonly sector: number;
}

const allSectors = (1 << sectorsPerPage) - 1;

/**
 * One file, modelled as a page cache over durable storage. Reads see the current pages. An unsynced sector keeps every
 * version since its last durable one, because a crash may leave any of them.
 */
export class SimDiskFile {
  /** Whether the file has ever been synced. Until then, a crash may leave it with any length. */
  everSynced: boolean;
  /** The file's durable length and each later length, oldest first. Before the first sync, none of them is durable. */
  private lengths: { readonly sequence: number; readonly size: number }[];
  /** Sectors the drive cannot read until they are written again. */
  readonly unreadable = new Set<number>();
  /** Sectors that a fault has corrupted, or whose write it has dropped, since the machine booted. */
  private readonly damaged = new Set<number>();
  private size: number;
  private readonly pages: Page[];
  private readonly dirty = new Map<number, DirtyPage>();
  private sequence = 0;

  constructor(size: number, everSynced: boolean) {
    this.size = size;
    this.everSynced = everSynced;
    this.lengths = [{ sequence: 0, size }];
    this.pages = Array.from({ length: Math.ceil(size / pageBytes) }, () => null);
  }

  /** A file with these contents, all durable. */
  static of(contents: Uint8Array): SimDiskFile {
    const file = new SimDiskFile(contents.length, true);
    for (let page = 0; page < file.pages.length; page++) {
      const bytes = new Uint8Array(pageBytes);
      bytes.set(contents.subarray(page * pageBytes, (page + 1) * pageBytes));
      file.pages[page] = bytes;
    }
    return file;
  }

  get length(): number {
    return this.size;
  }

  /** A copy of a range. */
  read(offset: number, length: number): Uint8Array {
    assert(offset >= 0 && offset + length <= this.size, 'a read stays within the file');
    const bytes = zeroedBytes(length);
    for (let at = offset; at < offset + length;) {
      const page = this.pages[Math.floor(at / pageBytes)] ?? null;
      const within = at % pageBytes;
      const count = Math.min(pageBytes - within, offset + length - at);
      if (page !== null) bytes.set(page.subarray(within, within + count), at - offset);
      at += count;
    }
    return bytes;
  }

  /** Whether a read at this offset would return exactly these bytes. */
  holds(offset: number, bytes: Uint8Array): boolean {
    if (offset < 0 || offset + bytes.length > this.size) return false;
    for (let i = 0; i < bytes.length;) {
      const at = offset + i;
      const page = this.pages[Math.floor(at / pageBytes)] ?? null;
      const end = Math.min(bytes.length, i + pageBytes - (at % pageBytes));
      for (let within = at % pageBytes; i < end; i++, within++) if ((page?.[within] ?? 0) !== bytes[i]) return false;
    }
    return true;
  }

  /** `keep` selects the sectors that are written. The file takes ownership of `bytes`. */
  write(offset: number, bytes: Uint8Array, keep: ((sector: number) => boolean) | null = null): void {
    assert(offset >= 0 && offset + bytes.length <= this.size, 'a write stays within the file');
    if (bytes.length === 0) return;
    this.sequence += 1;
    const end = offset + bytes.length;
    for (let number = Math.floor(offset / pageBytes); number * pageBytes < end; number++) {
      const start = number * pageBytes;
      const from = Math.max(offset, start);
      const to = Math.min(end, start + pageBytes);
      const first = Math.floor((from - start) / simSectorBytes);
      const last = Math.floor((to - 1 - start) / simSectorBytes);
      let touched = 0;
      for (let sector = first; sector <= last; sector++) {
        if (keep === null || keep(number * sectorsPerPage + sector)) touched |= 1 << sector;
      }
      if (touched !== 0) this.writePage(number, touched, bytes.subarray(from - offset, to - offset), from - start);
    }
  }

  private writePage(number: number, touched: number, part: Uint8Array, at: number): void {
    const before = this.pages[number] ?? null;
    const page = overlay(before, touched, part, at);
    this.pages[number] = page;
    let dirty = this.dirty.get(number);
    if (dirty === undefined) {
      dirty = {
        versions: [{ sequence: 0, page: before, touched: allSectors }],
        since: [0, 0, 0, 0, 0, 0, 0, 0],
        last: [0, 0, 0, 0, 0, 0, 0, 0],
        durable: [0, 0, 0, 0, 0, 0, 0, 0],
      };
      this.dirty.set(number, dirty);
    }
    dirty.versions.push({ sequence: this.sequence, page, touched });
    for (let sector = 0; sector < sectorsPerPage; sector++) {
      if ((touched & (1 << sector)) === 0) continue;
      if (dirty.since[sector] === 0) dirty.since[sector] = this.sequence;
      dirty.last[sector] = this.sequence;
      if (this.unreadable.size > 0) this.unreadable.delete(number * sectorsPerPage + sector);
    }
  }

  /**
   * Whether a write would fail on an unreadable sector. The operating system reads a page before it writes part of it,
   * so only a write of the full page repairs one.
   */
  isUnreadableAround(offset: number, lengthBytes: number): boolean {
    if (this.unreadable.size === 0) return false;
    const end = offset + lengthBytes;
    const parts = [offset % pageBytes === 0 ? null : offset, end % pageBytes === 0 ? null : end];
    return parts.some((part) => {
      if (part === null) return false;
      const first = Math.floor(part / pageBytes) * sectorsPerPage;
      return Array.from({ length: sectorsPerPage }, (_, i) => first + i).some((sector) => this.unreadable.has(sector));
    });
  }

  /** Extends the file by zeros. */
  grow(lengthBytes: number): void {
    assert(lengthBytes >= 0, 'a file only grows');
    this.sequence += 1;
    this.size += lengthBytes;
    this.lengths.push({ sequence: this.sequence, size: this.size });
    while (this.pages.length < Math.ceil(this.size / pageBytes)) this.pages.push(null);
  }

  /** The sequence number of the latest write. A sync that starts now covers all writes up to it. */
  syncPoint(): number {
    return this.sequence;
  }

  /** Completes a sync that started at `point`. Later writes stay unsynced. */
  synced(point: number): void {
    this.everSynced = true;
    const last = this.lengths.findLastIndex(({ sequence }) => sequence <= point);
    if (last > 0) this.lengths.splice(0, last);
    for (const number of [...this.dirty.keys()]) this.syncedPage(number, point, 0, sectorsPerPage - 1);
  }

  /** Like `synced`, for the sectors of one write only. */
  syncedRange(point: number, offset: number, lengthBytes: number): void {
    const first = Math.floor(offset / simSectorBytes);
    const last = Math.floor((offset + lengthBytes - 1) / simSectorBytes);
    for (let page = Math.floor(first / sectorsPerPage); page * sectorsPerPage <= last; page++) {
      const start = page * sectorsPerPage;
      this.syncedPage(page, point, Math.max(0, first - start), Math.min(sectorsPerPage - 1, last - start));
    }
  }

  private syncedPage(number: number, point: number, first: number, last: number): void {
    const dirty = this.dirty.get(number);
    if (dirty === undefined) return;
    for (let sector = first; sector <= last; sector++) {
      dirty.durable[sector] = Math.max(point, dirty.durable[sector] ?? 0);
      if ((dirty.last[sector] ?? 0) <= point) dirty.since[sector] = 0;
    }
    if (dirty.since.every((since) => since === 0)) this.dirty.delete(number);
  }

  /** Whether these bytes are the same in every state that a crash could leave. */
  isSynced(offset: number, lengthBytes: number): boolean {
    if (!this.everSynced) return false;
    const end = offset + lengthBytes;
    if (end > this.durableLength()) return false;
    for (let sector = Math.floor(offset / simSectorBytes); sector * simSectorBytes < end; sector++) {
      const page = Math.floor(sector / sectorsPerPage);
      if ((this.dirty.get(page)?.since[sector % sectorsPerPage] ?? 0) === 0) continue;
      const from = Math.max(offset, sector * simSectorBytes) - page * pageBytes;
      const to = Math.min(end, (sector + 1) * simSectorBytes) - page * pageBytes;
      const now = this.pages[page] ?? null;
      for (const version of this.versionsOf(page, sector % sectorsPerPage)) {
        for (let at = from; at < to; at++) if ((version.page?.[at] ?? 0) !== (now?.[at] ?? 0)) return false;
      }
    }
    return true;
  }

  /** Whether a fault has damaged these bytes since the machine booted. */
  isDamaged(offset: number, lengthBytes: number): boolean {
    if (this.damaged.size === 0) return false;
    const last = Math.floor((offset + lengthBytes - 1) / simSectorBytes);
    for (let sector = Math.floor(offset / simSectorBytes); sector <= last; sector++) {
      if (this.damaged.has(sector)) return true;
    }
    return false;
  }

  markDamaged(offset: number, lengthBytes: number): void {
    const last = Math.floor((offset + lengthBytes - 1) / simSectorBytes);
    for (let sector = Math.floor(offset / simSectorBytes); sector <= last; sector++) this.damaged.add(sector);
  }

  /**
   * Clears the record of injected damage. Called at boot, because recovery reads everything, so the replica is expected
   * to detect earlier damage.
   */
  forgetDamage(): void {
    this.damaged.clear();
  }

  /** Flips a bit in the cache and in every version that a crash could restore. */
  flipBit(offset: number, bit: number): void {
    this.markDamaged(offset, 1);
    const number = Math.floor(offset / pageBytes);
    const within = offset % pageBytes;
    const flip = (page: Page): Uint8Array => {
      const bytes = page ?? new Uint8Array(pageBytes);
      bytes[within] = (bytes[within] ?? 0) ^ (1 << bit);
      return bytes;
    };
    // Each version has an array of its own, and the last one is the current page.
    const versions = this.dirty.get(number)?.versions ?? [];
    for (const version of versions) version.page = flip(version.page);
    this.pages[number] = versions.at(-1)?.page ?? flip(this.pages[number] ?? null);
  }

  /**
   * Simulates power loss. Each unsynced sector takes a random one of its versions, or the oldest if `everything` is
   * set.
   */
  loseUnsynced(random: RandomState, everything = false): void {
    for (const { page, sector } of this.dirtySectors()) {
      const versions = this.versionsOf(page, sector);
      const chosen = versions[everything ? 0 : randomInt(random, 0, versions.length - 1)];
      if (chosen === undefined) continue;
      const from = sector * simSectorBytes;
      const part = chosen.page?.subarray(from, from + simSectorBytes) ?? new Uint8Array(simSectorBytes);
      this.pages[page] = overlay(this.pages[page] ?? null, 1 << sector, part, from);
    }
    this.dirty.clear();
    if (!this.everSynced && randomChance(random, 0.5)) {
      const sectors = Math.floor(this.size / simSectorBytes);
      this.truncate(randomInt(random, 0, sectors) * simSectorBytes);
    } else if (this.everSynced && this.lengths.length > 1) {
      // The file may end up with any length from the durable one to the current one.
      this.truncate(everything ? this.durableLength() : randomInt(random, this.durableLength(), this.size));
    }
    this.everSynced = true;
    this.lengths = [{ sequence: this.sequence, size: this.size }];
  }

  /** Returns the unsynced sectors, in the order in which they became dirty. */
  private dirtySectors(): readonly DirtySector[] {
    const found: DirtySector[] = [];
    for (const [page, dirty] of this.dirty) {
      for (const [sector, since] of dirty.since.entries()) if (since > 0) found.push({ since, page, sector });
    }
    return found.sort((a, b) => a.since - b.since || a.page - b.page || a.sector - b.sector);
  }

  /** The versions of a sector that a crash may leave: the durable one and every later write. */
  private versionsOf(page: number, sector: number): readonly PageVersion[] {
    const dirty = this.dirty.get(page);
    const touching = (dirty?.versions ?? []).filter(({ touched }) => (touched & (1 << sector)) !== 0);
    const point = dirty?.durable[sector] ?? 0;
    // The search always finds a durable version, because the contents before the first write have sequence 0.
    return touching.slice(touching.findLastIndex(({ sequence }) => sequence <= point));
  }

  private durableLength(): number {
    return this.lengths[0]?.size ?? 0;
  }

  private truncate(size: number): void {
    this.size = size;
    this.pages.length = Math.ceil(size / pageBytes);
    const last = this.pages.at(-1) ?? null;
    if (last === null || size % pageBytes === 0) return;
    // Zero the rest of the last page, in case the file grows again.
    const page = last.slice();
    page.fill(0, size % pageBytes);
    this.pages[this.pages.length - 1] = page;
  }
}

/** Returns `before` with the touched sectors taken from `part`, which starts at byte `at` of the page. */
function overlay(before: Page, touched: number, part: Uint8Array, at: number): Uint8Array {
  if (part.length === pageBytes && touched === allSectors) return part;
  const page = zeroedBytes(pageBytes);
  if (before !== null) page.set(before);
  for (let sector = 0; sector < sectorsPerPage; sector++) {
    if ((touched & (1 << sector)) === 0) continue;
    const from = Math.max(at, sector * simSectorBytes);
    const to = Math.min(at + part.length, (sector + 1) * simSectorBytes);
    page.set(part.subarray(from - at, to - at), from);
  }
  return page;
}
