import { packBytesMax, recordHeadBytes } from '../segments/pack-file.ts';
import { runInSlices } from '../segments/run-in-slices.ts';
import { SegmentIndex } from '../segments/segment-index.ts';
import { Workspace } from '../segments/workspace.ts';
import { readPack } from './archive-files.ts';
import { ArchivePacks, newPack } from './archive-packs.ts';
import type { ArchiveWriter } from './archive-writer.ts';
import { type Base, type BaseSegments, basesOf, type Pack, packFileName } from './catalog.ts';

/** Smaller packs are merged, or each base would add files that stay as long as any of their data. */
const packBytesMin = packBytesMax / 32;

/** How to remove from a base's packs what only earlier states use. */
export interface Compaction {
  readonly base: BaseSegments;
  /** The segments of that base and of all later ones. */
  readonly used: SegmentIndex;
  /** Each group becomes one pack. */
  readonly groups: readonly (readonly Pack[])[];
}

function markUsed(writer: ArchiveWriter, bases: readonly Base[], signal: AbortSignal): Promise<SegmentIndex> {
  const all = new Map(bases.flatMap(({ segments }) => segments?.packs ?? []).map((pack) => [pack.id, pack]));
  const branches = [...all.values()].filter(({ holds }) => holds === 'branches');
  return new Workspace(writer.path).use(async (workspace) => {
    const packs = await new ArchivePacks(workspace).open(writer.files(signal), branches);
    const used = new SegmentIndex();
    for (const { op, segments } of bases)
      if (segments !== undefined) await runInSlices(packs.mark(op, segments.root, used));
    return used;
  });
}

/**
 * Reads every pack of the oldest base to keep. Null if it has none. Throws `ArchiveDamage`. The signal ends only requests to a store,
 * because an archiver that starts on a full disk must finish this before it can delete anything.
 */
export async function planCompaction(
  writer: ArchiveWriter,
  oldest: Base,
  signal: AbortSignal,
): Promise<Compaction | null> {
  const { segments: base } = oldest;
  if (base === undefined) return null;
  const used = await markUsed(
    writer,
    basesOf(writer.catalog).filter(({ op }) => op >= oldest.op),
    signal,
  );
  const groups: { readonly packs: Pack[]; usedBytes: number }[] = [];
  for (const pack of base.packs) {
    let usedBytes = 0;
    for await (const { name, bytes } of readPack(writer.files(signal), pack)) {
      if (used.has(name)) usedBytes += recordHeadBytes + bytes.length;
    }
    if (usedBytes === pack.bytes && usedBytes >= packBytesMin) continue;
    const group = groups.findLast(({ packs }) => packs[0]?.holds === pack.holds);
    if (group === undefined || group.usedBytes + usedBytes > packBytesMax) groups.push({ packs: [pack], usedBytes });
    else {
      group.packs.push(pack);
      group.usedBytes += usedBytes;
    }
  }
  const changed = groups.filter(({ packs, usedBytes }) => packs.length > 1 || usedBytes !== packs[0]?.bytes);
  return { base, used, groups: changed.map(({ packs }) => packs) };
}

async function merge(
  writer: ArchiveWriter,
  group: readonly Pack[],
  used: SegmentIndex,
  signal: AbortSignal,
): Promise<Pack> {
  const merged = newPack((group[0] as Pack).holds);
  const file = writer.local.createPack(packFileName(merged));
  try {
    for (const pack of group) {
      for await (const segment of readPack(writer.files(signal), pack)) {
        signal.throwIfAborted();
        if (used.has(segment.name)) file.append(segment);
      }
    }
    await file.sync();
  } finally {
    file.close();
  }
  await writer.spool?.storeAhead([packFileName(merged)], signal);
  return { ...merged, bytes: file.appendedBytes() };
}

/** Replaces one group at a time, so it needs space for one pack. The earlier bases must have been dropped. */
export async function compact(
  writer: ArchiveWriter,
  { base, used, groups }: Compaction,
  signal: AbortSignal,
): Promise<void> {
  for (const group of groups) {
    const merged = await merge(writer, group, used, signal);
    const replaced = new Set(group.map(({ id }) => id));
    for (const { segments } of basesOf(writer.catalog)) {
      if (segments?.packs.some(({ id }) => replaced.has(id)) !== true) continue;
      segments.packs = [merged, ...segments.packs.filter(({ id }) => !replaced.has(id))];
      // A later base may not use all of the merged pack.
      segments.isCompact = false;
    }
    writer.save();
    writer.removeUnlisted();
  }
  base.isCompact = true;
  writer.save();
}
