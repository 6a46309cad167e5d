import {
  type Checksum,
  concatBytes,
  decodeLinks,
  encodeLinks,
  type Hasher,
  type SegmentLinks,
  type SegmentSource,
  type SegmentSteps,
} from '@kimberlite/base';
import { recordBytesMax } from '@kimberlite/language';

// Stores the catalog's bytes as a tree of segments. Each segment's payload starts with one of the types below. A
// directory lists its child segments, in order, in the `branches` of its links.

const types = {
  /** The last or only segment of a sequence of catalog entries. It links to the roots of those entries' maps. */
  entries: 0,
  /** Bytes of entries that continue in the next segment. */
  partial: 1,
  directory: 2,
  /** A directory that also holds the state's header. */
  root: 3,
} as const;

/** Bytes of entries in one segment. */
export const pieceBytes = 32_768;
/** The longest sequence: one piece, plus a last entry of up to two records (a table and its constraints). */
const sequenceBytesMax = pieceBytes + 2 * recordBytesMax;
/**
 * How many names a directory holds. On average one name in `odds` ends it, so the boundaries depend on the content and
 * a new segment changes few directories.
 */
const directoryNames = { min: 16, max: 256, odds: 32 } as const;
/** Levels of directories. They hold over four billion segments. */
const depthMax = 8;

/** Bytes of the catalog, with the segments that they refer to. */
export interface Linked extends SegmentLinks {
  readonly bytes: Uint8Array;
}

function* emit(hasher: Hasher, type: number, content: Linked): SegmentSteps<Checksum> {
  const bytes = concatBytes([encodeLinks(content), Uint8Array.of(type), content.bytes]);
  const name = hasher(bytes);
  yield { name, bytes };
  return name;
}

/** Stores a sequence of whole entries, and returns the names of its segments. */
export function* storeSequence(hasher: Hasher, { bytes, branches, leaves }: Linked): SegmentSteps<Checksum[]> {
  const names: Checksum[] = [];
  let rest = bytes;
  for (; rest.length > pieceBytes; rest = rest.subarray(pieceBytes)) {
    names.push(yield* emit(hasher, types.partial, { bytes: rest.subarray(0, pieceBytes), branches: [], leaves: [] }));
  }
  names.push(yield* emit(hasher, types.entries, { bytes: rest, branches, leaves }));
  return names;
}

function* storeDirectories(hasher: Hasher, names: readonly Checksum[]): SegmentSteps<Checksum[]> {
  const { min, max, odds } = directoryNames;
  const directories: Checksum[] = [];
  let branches: Checksum[] = [];
  for (const [i, name] of names.entries()) {
    const count = branches.push(name);
    const isCut = count >= min && Number.parseInt(name.slice(0, 2), 16) % odds === 0;
    if (!isCut && count < max && i < names.length - 1) continue;
    directories.push(yield* emit(hasher, types.directory, { bytes: new Uint8Array(0), branches, leaves: [] }));
    branches = [];
  }
  return directories;
}

/** Stores the tree above the segments of all sequences, and returns its root. */
export function* storeRoot(hasher: Hasher, names: readonly Checksum[], header: Uint8Array): SegmentSteps<Checksum> {
  let branches = names;
  while (branches.length > directoryNames.max) branches = yield* storeDirectories(hasher, branches);
  return yield* emit(hasher, types.root, { bytes: header, branches, leaves: [] });
}

/** Reads a segment of the catalog with its type, which is undefined if the segment is too short. */
function readTyped(source: SegmentSource, name: Checksum): readonly [type: number | undefined, content: Linked] {
  const bytes = source.read(name);
  const { branches = [], leaves = [], payloadAt = bytes.length } = decodeLinks(bytes) ?? {};
  return [bytes[payloadAt], { bytes: new Uint8Array(bytes.subarray(payloadAt + 1)), branches, leaves }];
}

/** The header and the top of the tree. Undefined if the segment is no root. */
export function readRoot(source: SegmentSource, name: Checksum): Linked | undefined {
  const [type, content] = readTyped(source, name);
  return type === types.root ? content : undefined;
}

/**
 * Yields the sequences below a root in order, and null for each other segment. Returns false if the tree is malformed.
 */
export function* readSequences(source: SegmentSource, root: SegmentLinks): Generator<Linked | null, boolean> {
  const begun: Uint8Array[] = [];
  function* descend({ branches }: SegmentLinks, depth: number): Generator<Linked | null, boolean> {
    for (const name of branches) source.readAhead?.(name);
    for (const name of branches) {
      const [type, content] = readTyped(source, name);
      if (type === types.directory) {
        if (depth === depthMax || content.branches.length === 0 || !(yield* descend(content, depth + 1))) return false;
        continue;
      }
      const { length } = content.bytes;
      if (length === 0 || length > pieceBytes || begun.push(content.bytes) * pieceBytes > sequenceBytesMax)
        return false;
      if (type === types.partial) yield null;
      else if (type === types.entries) yield { ...content, bytes: concatBytes(begun.splice(0)) };
      else return false;
    }
    return true;
  }
  return (yield* descend(root, 0)) && begun.length === 0;
}
