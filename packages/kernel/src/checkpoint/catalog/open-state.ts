import { type Checksum, err, ok, type Result } from '@kimberlite/base';
import { isSameHash } from '@kimberlite/language/packed';
import { part } from '../../rows/entry-hash.ts';
import type { KernelState } from '../../state/state.ts';
import type { PageCache } from '../../storage/segments/page-cache.ts';
import { linkTables } from '../flat/decode-constraints.ts';
import { readEntity } from '../flat/decode.ts';
import { builtState, newPartialState, type PartialState } from '../flat/partial-state.ts';
import { entryKinds, ownerOf } from './catalog-entries.ts';
import { readRoot, readSequences } from './catalog-tree.ts';
import { EntryReader, entryReaders } from './entry-reader.ts';

/** Bytes of entries that take about a millisecond to read. */
const sliceBytes = 8_192;

/** Returns the problem, if any. */
function readEntries(into: PartialState, reader: EntryReader): string | undefined {
  while (!reader.done) {
    const code = reader.u8();
    const [kind, key] = [entryKinds[code], reader.byteString()];
    if (kind === undefined) return `an entry has the unknown kind ${code}`;
    const order = ownerOf(kind, key) + String.fromCharCode(code) + key;
    if (order <= (into.lastKey ?? '')) return `an entry of kind "${kind}" is out of order`;
    into.lastKey = order;
    if (!entryReaders[kind](into, key, reader) || reader.failed) return `an entry of kind "${kind}" is malformed`;
  }
  return reader.hasUnusedLinks ? 'a segment has a link that no entry uses' : undefined;
}

function hasTotals(into: PartialState, header: EntryReader): boolean {
  const isEqual =
    isSameHash(into.digest, header.digest()) &&
    [into.usedBytes, into.spareOutcomeBytes, into.changeBytes].every((bytes) => bytes === header.natural());
  return isEqual && header.done && !header.failed;
}

function* readCatalog(into: PartialState, name: Checksum, cache: PageCache): Generator<undefined, string | undefined> {
  const root = readRoot(cache.source, name);
  if (root === undefined) return 'its first segment is no root';
  const header = new EntryReader(root, cache);
  if (!readEntity(into, part.header, '', header.plain())) return 'its header is missing or malformed';
  into.lastPart = part.header;
  const sequences = readSequences(cache.source, root);
  let step = sequences.next();
  for (let bytes = 0; step.done !== true; step = sequences.next()) {
    const problem = step.value && readEntries(into, new EntryReader(step.value, cache));
    if (typeof problem === 'string') return problem;
    bytes += step.value?.bytes.length ?? sliceBytes;
    if (bytes < sliceBytes) continue;
    bytes = 0;
    yield;
  }
  if (!step.value) return 'its tree is malformed';
  return hasTotals(into, header) ? linkTables(into) : "its entries do not add up to the state's hash and size";
}

/** Builds a state from its catalog, without reading any data. It throws only `SegmentUnavailable`. */
export function* openState(
  root: Checksum,
  cache: PageCache,
): Generator<undefined, Result<KernelState, string>, undefined> {
  const into = newPartialState();
  const problem = yield* readCatalog(into, root, cache);
  return problem === undefined ? ok(builtState(into)) : err(`catalog ${root} is invalid: ${problem}`);
}
