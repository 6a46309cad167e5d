import {
  type Checksum,
  concatBytes,
  decodeLinks,
  encodeLinks,
  type Hasher,
  type SegmentLinks,
  type SegmentSteps,
  SegmentUnavailable,
} from '@kimberlite/base';
import { pack, type Plain, unpack } from '@kimberlite/language/packed';

// A packed value of any size with the segments that it refers to. Nearly all fit into one segment. The payload starts
// with a byte that is 1 if the value and its links continue in the segment's last branch.

/** The most links in one segment. Together they stay below `segmentBytesMax`. */
const linksMax = 8_192;
const payloadBytesMax = 262_144;

export interface LinkedValue extends SegmentLinks {
  readonly value: Plain;
}

/** Returns the first segment, which must be linked as a branch. */
export function* storeLinked({ value, branches, leaves }: LinkedValue, hasher: Hasher): SegmentSteps<Checksum> {
  const packed = pack(value);
  const count = Math.ceil(
    Math.max(packed.length / payloadBytesMax, branches.length / linksMax, leaves.length / linksMax),
  );
  const next: Checksum[] = [];
  for (let i = count - 1; i >= 0; i--) {
    const share = (names: readonly Checksum[]): Checksum[] => names.slice(i * linksMax, (i + 1) * linksMax);
    const bytes = concatBytes([
      encodeLinks({ branches: [...share(branches), ...next], leaves: share(leaves) }),
      Uint8Array.of(next.length),
      packed.subarray(i * payloadBytesMax, (i + 1) * payloadBytesMax),
    ]);
    next[0] = hasher(bytes);
    yield { name: next[0], bytes };
  }
  return next[0] as Checksum;
}

/** Reads a value that `storeLinked` wrote. A malformed segment throws `SegmentUnavailable`, as a missing one does. */
export function readLinked(first: Checksum, read: (name: Checksum) => Uint8Array): LinkedValue {
  let branches: Checksum[] = [];
  let leaves: Checksum[] = [];
  const pieces: Uint8Array[] = [];
  for (let name: Checksum | undefined = first; name !== undefined;) {
    const bytes = read(name);
    const links = decodeLinks(bytes);
    if (links === null) throw new SegmentUnavailable(name, 'lost');
    branches = branches.concat(links.branches);
    leaves = leaves.concat(links.leaves);
    pieces.push(new Uint8Array(bytes.subarray(links.payloadAt + 1)));
    name = bytes[links.payloadAt] === 1 ? branches.pop() : undefined;
  }
  const value = unpack(concatBytes(pieces));
  if (!value.ok) throw new SegmentUnavailable(first, 'lost');
  return { value: value.value, branches, leaves };
}
