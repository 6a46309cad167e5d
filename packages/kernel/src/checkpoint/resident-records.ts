import type { ByteMap } from '../storage/pages/byte-map.ts';
import type { Page } from '../storage/pages/page.ts';

// Reads what a map has in memory, for the audit. Nothing here loads a page or counts as a use of one, because the audit would
// otherwise decide what is cached.

/** Visits the records in memory from a key on, until `visit` returns a result. Those that a later version has changed are left out. */
export function visitResident<R>(
  map: ByteMap<unknown>,
  from: string,
  visit: (key: string, page: Page, index: number) => R | undefined,
): R | undefined {
  map.catchUp(Number.POSITIVE_INFINITY);
  const { undoneRecords } = map;
  for (
    let page = map.residentPage(from);
    page !== null;
    page = page.high === undefined ? null : map.residentPage(page.high)
  ) {
    for (let index = from > page.low ? page.countBelow(from) : 0; index < page.count; index++) {
      const key = page.keyAt(index);
      const result = undoneRecords.find(key) === null ? visit(key, page, index) : undefined;
      if (result !== undefined) return result;
    }
  }
  return undefined;
}

/** Whether the pages in memory show that the map does not have this value under the key. */
export function lacksEntry(map: ByteMap<string>, key: string, value: string): boolean {
  if (map.isIdle) return map.size === 0;
  map.catchUp(Number.POSITIVE_INFINITY);
  if (map.undoneRecords.find(key) !== null) return map.get(key) !== value;
  const page = map.newestTree.pages.floor(key);
  if (page.isGap) return false;
  const index = page.search(key);
  return index < 0 || map.read(page.block, page.offset(index)) !== value;
}

/** The map's first key, if its first page is in memory and has it. */
export function firstResidentKey(map: ByteMap<unknown>): string | undefined {
  map.catchUp(Number.POSITIVE_INFINITY);
  const page = map.isCached('') && map.backlog.overlayBytes === 0 ? map.residentPage('') : null;
  return page === null || page.count === 0 ? undefined : page.keyAt(0);
}
