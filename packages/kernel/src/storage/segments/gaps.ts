import { isAbsentAt, keyAt } from '@kimberlite/language/packed';
import { Block } from '../pages/block.ts';
import type { PageDirectory } from '../pages/page-directory.ts';
import type { Page } from '../pages/page.ts';
import { deletionAround, Patches } from './patches.ts';
import type { LeafRange, TreeReader } from './tree-reader.ts';

// Loads and evicts pages. An evicted range is a gap, which holds only patches: the changes since the last checkpoint.
// Only `patchedGap` changes which records a tree has.

/** Gaps are joined up to this many bytes of patches, because a miss copies the patches on both sides of its page. */
const joinedBytesMax = 2_048;

const noBytes = /* @__PURE__ */ new Block(0);

/**
 * Builds the page for the part of a gap that `leaf` covers, from the stored leaf and the gap's changes. If one deletion
 * covers that whole part, the page spans the deleted range and nothing is read. The page is not yet put into the tree.
 */
export function readPage(tree: PageDirectory, gap: Page, leaf: LeafRange, reader: TreeReader): Page {
  const deletion = deletionAround(gap, leaf);
  const range = deletion ?? leaf;
  const records =
    deletion === null && leaf.name !== null ? reader.leaf(leaf.name) : { data: noBytes.data, offsets: [] };
  return new Patches(tree.since).addPart(gap, range.low, range.high).toPage(tree.edit, range, records);
}

/** Puts a page in place of its part of a gap. */
export function insertPage(tree: PageDirectory, gap: Page, page: Page): void {
  const rest = (low: string | undefined, high: string | undefined): Page[] =>
    low === undefined || low === high
      ? []
      : [new Patches(tree.since).addPart(gap, low, high).toGap(tree.edit, low, high)];
  tree.replace([gap], [...rest(gap.low, page.low), page, ...rest(page.high, gap.high)], true);
}

/**
 * Replaces a page or gap by a gap that holds only the changes since the last checkpoint, and merges that with
 * neighbouring gaps if they are small.
 */
export function reduceToGap(tree: PageDirectory, page: Page, isInRead: boolean): Page {
  let patches = new Patches(tree.since).addAll(page);
  let { liveBytes } = patches;
  const joins = (other: Page | undefined): other is Page => {
    if (other === undefined || !other.isGap || liveBytes + other.liveBytes > joinedBytesMax) return false;
    liveBytes += other.liveBytes;
    return true;
  };
  const parts = [page];
  for (let other = tree.before(page); joins(other); other = tree.before(other)) parts.unshift(other);
  for (let other = tree.after(page); joins(other); other = tree.after(other)) parts.push(other);
  if (liveBytes > patches.liveBytes) patches = parts.reduce((all, part) => all.addAll(part), new Patches(tree.since));
  const gap = patches.toGap(tree.edit, (parts[0] as Page).low, (parts.at(-1) as Page).high);
  tree.replace(parts, [gap], isInRead);
  return gap;
}

/** A copy of a gap with one more record, or without its key if the record is absent. */
export function patchedGap(tree: PageDirectory, gap: Page, data: DataView, at: number): Page {
  const key = keyAt(data, at);
  const next = `${key}\u0000`;
  const patches = new Patches(tree.since).addPart(gap, gap.low, key);
  if (isAbsentAt(data, at)) patches.addDeletion(key, next, tree.generation);
  else patches.addRecord(data, at, tree.generation);
  return patches.addPart(gap, next, gap.high).toGap(tree.edit, gap.low, gap.high);
}
