import { type Checksum, decodeLinks, type Segment, type SegmentSource, SegmentUnavailable } from '@kimberlite/base';

/** Work that yields after about a millisecond, so that its caller can serve other tasks. */
export type Steps<T> = Generator<undefined, T, undefined>;

export function runSteps<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** The segments of the checkpoint that a replay starts from, and those that it stores itself. */
export interface ReplaySegments extends SegmentSource {
  /** The bytes are valid only during the call. */
  add(segment: Segment): void;
  /** May free the added segments that are not under this root. */
  keepOnly(root: Checksum): Steps<void>;
}

export interface LinkedSegment {
  readonly name: Checksum;
  readonly isBranch: boolean;
}

/**
 * The segments under a root, each after those that it refers to. It reads only branches, and repeats a shared segment
 * unless `skips` excludes it. Throws `SegmentUnavailable`.
 */
export function* walkSegments(
  source: SegmentSource,
  root: Checksum,
  skips: (name: Checksum) => boolean = () => false,
): Generator<LinkedSegment, void, undefined> {
  const stack = [{ name: root, isExpanded: false }];
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    const { name, isExpanded } = next;
    if (isExpanded) yield { name, isBranch: true };
    if (isExpanded || skips(name)) continue;
    const links = decodeLinks(source.read(name));
    if (links === null) throw new SegmentUnavailable(name, 'lost');
    for (const leaf of links.leaves) if (!skips(leaf)) yield { name: leaf, isBranch: false };
    stack.push({ name, isExpanded: true });
    for (const branch of links.branches.toReversed()) stack.push({ name: branch, isExpanded: false });
  }
}

/** Keeps a replay's own segments in memory. `find` supplies the others, or null. */
export function segmentsInMemory(find: (name: Checksum) => Uint8Array | null = () => null): ReplaySegments {
  const added = new Map<Checksum, Uint8Array>();
  const read = (name: Checksum): Uint8Array => {
    const bytes = added.get(name) ?? find(name);
    if (bytes === null) throw new SegmentUnavailable(name, 'lost');
    return bytes;
  };
  return {
    read,
    add: ({ name, bytes }) => void added.set(name, new Uint8Array(bytes)),
    *keepOnly(root) {
      const used = new Set<Checksum>();
      for (const { name, isBranch } of walkSegments({ read }, root, (each) => used.has(each) || !added.has(each))) {
        used.add(name);
        if (isBranch) yield;
      }
      for (const name of added.keys()) if (!used.has(name)) added.delete(name);
    },
  };
}
