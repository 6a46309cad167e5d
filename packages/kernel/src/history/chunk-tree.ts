import type { Lanes } from '@kimberlite/language';
import type { FullChunk } from './change-chunk.ts';
import { Pageable } from './pageable.ts';

// The full chunks of a log are the leaves of an immutable tree, which grows on the right and is trimmed on the left. A
// chunk's hash (`link`) decides whether it starts new nodes, so equal logs have equal trees, and only the nodes at the
// two edges ever change.

/** A node has 32 children on average. */
const fanoutBits = 5;

export interface ChunkTree {
  /** 1 if its children are chunks. A root has the least height that its chunks allow. */
  readonly height: number;
  readonly firstTimestamp: number;
  /** The position and link of its last change. */
  readonly lastPosition: number;
  readonly link: Lanes;
  readonly children: Pageable<readonly ChunkNode[]>;
}

export type ChunkNode = ChunkTree | FullChunk;

export const isChunk = (node: ChunkNode): node is FullChunk => node.height === 0;

/** The parent of at least one node. */
export function treeOf(children: readonly ChunkNode[]): ChunkTree {
  const { height, firstTimestamp } = children[0] as ChunkNode;
  const { lastPosition, link } = children.at(-1) as ChunkNode;
  return { height: height + 1, firstTimestamp, lastPosition, link, children: Pageable.of(children) };
}

const raised = (node: ChunkNode, height: number): ChunkNode =>
  node.height < height ? raised(treeOf([node]), height) : node;

function appended(tree: ChunkTree, node: ChunkNode): ChunkTree {
  const children = tree.children.get();
  if (tree.height === node.height + 1) return treeOf([...children, node]);
  return treeOf([...children.slice(0, -1), appended(children.at(-1) as ChunkTree, node)]);
}

export function withChunk(tree: ChunkTree | null, chunk: FullChunk): ChunkTree {
  if (tree === null) return treeOf([chunk]);
  const newNodes = Math.floor(Math.clz32(chunk.link.a) / fanoutBits);
  return appended(raised(tree, newNodes + 1) as ChunkTree, raised(chunk, newNodes));
}

function clipped(node: ChunkNode, position: number): ChunkNode {
  if (isChunk(node)) return node;
  const kept = node.children.get().filter(({ lastPosition }) => lastPosition > position);
  kept[0] = clipped(kept[0] as ChunkNode, position);
  return treeOf(kept);
}

/** The tree without the chunks up to a position. */
export function treeAbove(tree: ChunkTree | null, position: number): ChunkTree | null {
  if (tree === null || tree.lastPosition <= position) return null;
  let root = clipped(tree, position) as ChunkTree;
  while (root.height > 1 && root.children.get().length === 1) root = root.children.get()[0] as ChunkTree;
  return root;
}

/** Yields the chunks that end above a position, oldest first. */
export function* chunksAbove(tree: ChunkTree | null, position: number): Generator<FullChunk, undefined> {
  if (tree === null || tree.lastPosition <= position) return undefined;
  for (const child of tree.children.get()) {
    if (child.lastPosition <= position) continue;
    if (isChunk(child)) yield child;
    else yield* chunksAbove(child, position);
  }
  return undefined;
}

/** Yields the chunks, newest first. */
export function* chunksBackIn(tree: ChunkTree | null): Generator<FullChunk, undefined> {
  for (const child of [...(tree?.children.get() ?? [])].reverse()) {
    if (isChunk(child)) yield child;
    else yield* chunksBackIn(child);
  }
  return undefined;
}
