import { setImmediate as nextIteration } from 'node:timers/promises';
import { type Checksum, decodeLinks } from '@kimberlite/base';
import { backupProtocol, nodeHasher } from '@kimberlite/node';
import type { ArchivePacks } from '../archive/archive-packs.ts';
import type { Pack } from '../archive/catalog.ts';
import type { Fetching } from './fetch-log.ts';
import { requestFrames, SourceError, type SourceNode } from './node-requests.ts';
import { Trimmed } from './sources.ts';

const { paths, segmentNamesMax } = backupProtocol;

/** Stores one request's worth of segments, each from any node that has it. Returns the number that none has. */
async function fetchBatch(
  { writer, sources, signal, packs, root }: Fetching & { readonly packs: ArchivePacks; readonly root: Checksum },
  holds: Pack['holds'],
  batch: readonly Checksum[],
): Promise<number> {
  const lacking = new Set(batch.filter((name) => !packs.has(name)));
  const fetchStream = async (node: SourceNode): Promise<void> => {
    if (lacking.size === 0) return;
    const names = [...lacking];
    let next = 0;
    for await (const frames of requestFrames(node, paths.segments, { root }, signal, names.join(''))) {
      for (const bytes of frames) {
        if (!(bytes instanceof Uint8Array)) continue;
        const name = names[next++];
        if (name === undefined || (bytes.length > 0 && nodeHasher(bytes) !== name))
          throw new SourceError('Unavailable', 'a segment arrived damaged');
        if (bytes.length === 0) continue;
        packs.add(writer.local, holds, { name, bytes });
        lacking.delete(name);
      }
    }
    if (next < names.length) throw new SourceError('Unavailable', 'its stream ended early');
    if (lacking.size > 0) throw new SourceError('Trimmed', 'it no longer has some segments');
  };
  try {
    if (lacking.size > 0) await sources.use(signal, fetchStream, () => lacking.size);
  } catch (error) {
    if (!(error instanceof Trimmed)) throw error;
  }
  return lacking.size;
}

/**
 * Stores the segments under a root that `packs` lacks, and returns how many the nodes have dropped. A dropped segment
 * does not end the download, because the next checkpoint shares most of the remaining segments.
 */
export async function fetchSegments(fetching: Fetching, packs: ArchivePacks, root: Checksum): Promise<number> {
  const download = { packs, root, ...fetching };
  const branches = [root];
  const leaves: Checksum[] = [];
  let dropped = 0;
  while (branches.length > 0) {
    const batch = branches.splice(-segmentNamesMax);
    dropped += await fetchBatch(download, 'branches', batch);
    for (const name of batch) {
      const bytes = packs.segments.find(name);
      // Skip a branch that is missing or cannot be read. If it was stored, the verification of the base will report it.
      const links = bytes && decodeLinks(bytes);
      for (const branch of links?.branches ?? []) branches.push(branch);
      for (const leaf of links?.leaves ?? []) if (!packs.has(leaf)) leaves.push(leaf);
      while (leaves.length >= segmentNamesMax)
        dropped += await fetchBatch(download, 'leaves', leaves.splice(0, segmentNamesMax));
      await nextIteration(undefined, { signal: fetching.signal });
    }
  }
  return dropped + (await fetchBatch(download, 'leaves', leaves));
}
