import { assert } from '@kimberlite/base';
import type { MapCursor } from '../collections/map-cursor.ts';
import { type Edit, newEdit, OrderedMap } from '../collections/ordered-map.ts';
import { type Block, releaseBlock } from './block.ts';
import { Page, slotBytes } from './page.ts';
import { byteStringAt, keyAt, keyOffset, recordBytes, type RecordCursor, type RecordSource } from './record.ts';

/** A page splits above this many bytes, unless it holds one record. Its objects take about 600 bytes of heap. */
const pageBytesMax = 16_384;
/** A page also splits above this many records, because an insert moves half of its slots. */
const pageRecordsMax = 256;

const fits = (liveBytes: number, count: number): boolean =>
  count < 2 || (liveBytes <= pageBytesMax && count <= pageRecordsMax);
const isUnderfull = ({ liveBytes, count }: Page): boolean => 4 * liveBytes < pageBytesMax && 4 * count < pageRecordsMax;

function sharedLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && length < b.length && a.charCodeAt(length) === b.charCodeAt(length)) length++;
  return length;
}

/** A mutable ordered map of records: pages, and a directory of them by least key. Copies share pages until they change. */
export class PageTree implements RecordSource {
  size = 0;
  /** Bytes of all records and their slots. */
  liveBytes = 0;
  foundAt = 0;
  private edit: Edit = newEdit();
  private directory: OrderedMap<Page>;
  /** The last search. A write usually follows a lookup of the same key. */
  private lastKey: string | null = null;
  private lastPage: Page;
  private lastIndex = 0;

  constructor(source?: PageTree) {
    this.lastPage = source?.lastPage ?? new Page(this.edit, '', 0, 0);
    this.directory = source?.directory.apart(this.edit) ?? OrderedMap.empty<Page>().set('', this.lastPage, this.edit);
    if (source === undefined) return;
    this.size = source.size;
    this.liveBytes = source.liveBytes;
    source.edit = newEdit();
    source.directory = source.directory.apart(source.edit);
  }

  /** The pages by least key. Their boundaries depend on the order of past writes, so nothing replicated may use them. */
  get pages(): OrderedMap<Page> {
    return this.directory;
  }

  find(key: string): Block | null {
    const index = this.search(key);
    if (index < 0) return null;
    this.foundAt = this.lastPage.offset(index);
    return this.lastPage.block;
  }

  seek(bound: string | undefined, up: boolean): RecordCursor {
    const page = bound === undefined && !up ? this.directory.descend().value : this.directory.floor(bound ?? '');
    const found = bound === undefined ? (up ? 0 : page.count) : page.search(bound);
    const index = found < 0 ? ~found : found;
    return new PageCursor(this.directory, page, up ? index : index - 1, up);
  }

  /** Stores a copy of the record at `from`, whose key is `key`. */
  put(key: string, source: DataView, from: number): void {
    const index = this.search(key);
    const page = this.own(this.lastPage);
    const before = page.liveBytes;
    if (index < 0) {
      page.insert(~index, source, from, recordBytes(source, from));
      this.size += 1;
    } else page.replace(index, source, from, recordBytes(source, from));
    this.rebalance(page, page.liveBytes - before);
  }

  remove(key: string): void {
    const index = this.search(key);
    if (index < 0) return;
    const page = this.own(this.lastPage);
    const before = page.liveBytes;
    page.remove(index);
    this.size -= 1;
    this.rebalance(page, page.liveBytes - before);
  }

  private search(key: string): number {
    if (key !== this.lastKey) {
      // A function's run can be terminated in any call, so the cache is assigned after the last one.
      const page = this.directory.floor(key);
      this.lastIndex = page.search(key);
      this.lastPage = page;
      this.lastKey = key;
    }
    return this.lastIndex;
  }

  private own(page: Page): Page {
    if (page.owner === this.edit) return page;
    const own = this.addPage(page.low, page.skip, page.liveBytes);
    own.append(page, 0, page.count);
    return own;
  }

  /** Adds an empty page, in place of any that has the same least key. */
  private addPage(low: string, skip: number, liveBytes: number): Page {
    const page = new Page(this.edit, low, skip, liveBytes);
    this.directory = this.directory.set(low, page, this.edit);
    this.lastPage = page;
    return page;
  }

  private rebalance(page: Page, growthBytes: number): void {
    this.lastKey = null;
    this.liveBytes += growthBytes;
    if (!fits(page.liveBytes, page.count)) this.split(page);
    else if (growthBytes < 0 && !(isUnderfull(page) && this.mergeWithNeighbour(page))) page.shrink();
  }

  private after(page: Page): Page | undefined {
    const next = this.directory.ascend(`${page.low}\u0000`);
    return next.key === undefined ? undefined : next.value;
  }

  /** Splits an own page into halves of about equal bytes. */
  private split(page: Page): void {
    const { data, count, liveBytes, low } = page;
    let middle = 0;
    let leftBytes = 0;
    for (; middle < count - 1; middle++) {
      const sizeBytes = recordBytes(data, page.offset(middle)) + slotBytes;
      if (middle > 0 && 2 * leftBytes + sizeBytes > liveBytes) break;
      leftBytes += sizeBytes;
    }
    const at = page.offset(middle);
    const shared = sharedLength(keyAt(data, page.offset(middle - 1)), keyAt(data, at));
    const separator = byteStringAt(data, at + keyOffset, at + keyOffset + shared + 1);
    const high = this.after(page)?.low ?? '';
    this.addPage(low, sharedLength(low, separator), leftBytes).append(page, 0, middle);
    this.addPage(separator, sharedLength(separator, high), liveBytes - leftBytes).append(page, middle, count);
    releaseBlock(page.block);
  }

  /** Returns false if neither neighbour has space. An empty page always merges, so only an empty tree has one. */
  private mergeWithNeighbour(page: Page): boolean {
    if (this.directory.size === 1) return false;
    const canTake = (other: Page | undefined): other is Page =>
      other !== undefined && (page.count === 0 || fits(page.liveBytes + other.liveBytes, page.count + other.count));
    const before = page.low === '' ? undefined : this.directory.descend(page.low).value;
    const other = canTake(before) ? before : this.after(page);
    if (!canTake(other)) return false;
    const [left, right] = other === before ? [other, page] : [page, other];
    this.directory = this.directory.delete(right.low, this.edit);
    const merged = this.addPage(left.low, Math.min(left.skip, right.skip), left.liveBytes + right.liveBytes);
    for (const part of [left, right]) {
      merged.append(part, 0, part.count);
      if (part.owner === this.edit) releaseBlock(part.block);
    }
    return true;
  }
}

class PageCursor implements RecordCursor {
  memory: Block | null = null;
  at = 0;
  private readonly directory: OrderedMap<Page>;
  private readonly step: 1 | -1;
  /** Created when the cursor first leaves its page. */
  private pages: MapCursor<Page> | null = null;
  private page: Page;
  private index: number;
  private stamp = 0;

  constructor(directory: OrderedMap<Page>, page: Page, index: number, up: boolean) {
    this.directory = directory;
    this.step = up ? 1 : -1;
    this.page = page;
    this.index = index;
    this.settle();
  }

  next(): void {
    assert(this.memory?.stamp === this.stamp, 'a cursor moves only while its page is unchanged');
    this.index += this.step;
    this.settle();
  }

  private settle(): void {
    if (this.index < 0 || this.index >= this.page.count) {
      const { directory, page, step } = this;
      if (this.pages === null)
        this.pages = step > 0 ? directory.ascend(`${page.low}\u0000`) : directory.descend(page.low);
      else this.pages.next();
      if (this.pages.key === undefined) {
        this.memory = null;
        return;
      }
      this.page = this.pages.value;
      this.index = step > 0 ? 0 : this.page.count - 1;
    }
    this.memory = this.page.block;
    this.stamp = this.page.block.stamp;
    this.at = this.page.offset(this.index);
  }
}
