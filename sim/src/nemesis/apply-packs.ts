import { simSectorBytes } from '../environment/disk-file.ts';
import { noFaults, type SimDisk } from '../environment/disk.ts';
import type { SegmentCopy } from '../environment/stored-packs.ts';
import type { ActionOf } from './action.ts';
import { outagesMax } from './apply-disk.ts';
import { type ActionEffect, type FaultWorld, takeDown } from './world.ts';

/** How long to wait before trying again to damage a pack, if none can be damaged safely yet. */
const retryUs = 200_000;
/** An upper bound on the frame that precedes a segment in a pack. */
const frameBytesMax = 16;
/** At least this much of a pack's end is index and trailer. */
const tailBytes = 40;

type PackDamage = ActionOf<'rot-segment' | 'lose-pack'>;

/** Planned damage to a pack: `strike` inflicts it, and `hits` lists the segment copies that it may destroy. */
interface Blow {
  readonly hits: readonly SegmentCopy[];
  readonly strike: () => void;
}

export function slowReads(
  { cluster, later }: FaultWorld,
  { replica, readUs, forUs }: ActionOf<'slow-reads'>,
): ActionEffect {
  const faults = cluster.machines[replica]?.storage.faults;
  if (faults === undefined) return 'nothing';
  faults.blockingReadUs = readUs;
  later(forUs, () => {
    faults.blockingReadUs = noFaults.blockingReadUs;
  });
  return 'struck';
}

/**
 * Crashes the replica after it next writes or removes a pack. If set before an upgrade, this interrupts the conversion
 * to segments, which writes the first pack.
 */
export function crashInPacks(
  world: FaultWorld,
  { kind, replica, call, keeps, afterUs, forUs }: ActionOf<'crash-in-packs'>,
): ActionEffect {
  const traps = world.traps(replica);
  if (traps === null || traps.outagesAhead >= outagesMax) return 'nothing';
  const crash = (): void => {
    if (takeDown(world, replica, forUs, keeps)) world.struck(kind);
  };
  traps.set({ on: 'pack', call, trigger: () => world.later(afterUs, crash) });
  return 'waiting';
}

export function damagePack(world: FaultWorld, action: PackDamage): ActionEffect {
  const storage = world.cluster.machines[action.replica]?.storage;
  if (storage === undefined) return 'nothing';
  const attempt = (): void =>
    tryDamage(world, storage, action) ? world.struck(action.kind) : world.later(retryUs, attempt);
  attempt();
  return 'waiting';
}

function tryDamage({ cluster, budget }: FaultWorld, storage: SimDisk, action: PackDamage): boolean {
  const { replica, pick } = action;
  const packs = cluster.packsOf(replica);
  const files = packs.files.filter((file) => storage.isSynced(file, 0, storage.sizeOf(file)));
  const copies = files.flatMap((file) => packs.copiesIn(file));
  const copy = copies[pick % copies.length];
  if (copy === undefined) return false;
  const { hits, strike } = blowAt(storage, copy, packs.copiesIn(copy.file), action);
  const isDispensable = budget.dispensableIn(replica, copy.file);
  if (!hits.every(({ name }) => isDispensable(name))) return false;
  for (const hit of hits) packs.noteDamage(hit);
  cluster.note('fault', `replica ${replica}: ${action.how} of ${copy.file} at segment ${copy.name}`);
  strike();
  return true;
}

function blowAt(storage: SimDisk, copy: SegmentCopy, pack: readonly SegmentCopy[], { how, pick }: PackDamage): Blow {
  const { file, offset, lengthBytes } = copy;
  const at = offset + (pick % lengthBytes);
  const clear = (): void => storage.replaceBytes(file, offset, new Uint8Array(lengthBytes));
  switch (how) {
    case 'bit':
      return { hits: [copy], strike: () => storage.flipBit(file, at, pick % 8) };
    case 'sector':
      return { hits: inSector(pack, at), strike: () => storage.breakSector(file, at) };
    case 'lost':
      return { hits: [copy], strike: clear };
    case 'misdirected': {
      const other = pack[(pick >> 8) % pack.length] ?? copy;
      const bytes = storage.bytesAt(file, offset, Math.min(lengthBytes, other.lengthBytes)) ?? new Uint8Array();
      const strike = (): void => {
        storage.replaceBytes(file, other.offset, bytes);
        clear();
      };
      return { hits: [copy, other], strike };
    }
    case 'index':
      return {
        hits: pack,
        strike: () => storage.flipBit(file, storage.sizeOf(file) - 1 - (pick % tailBytes), pick % 8),
      };
    case 'file':
      return { hits: pack, strike: () => storage.loseFile(file) };
  }
}

/**
 * Returns the segments that are affected if the sector at offset `at` fails. Segments are not aligned, so a sector may
 * hold several. A sector that overlaps the pack's index affects all of them.
 */
function inSector(pack: readonly SegmentCopy[], at: number): readonly SegmentCopy[] {
  const from = at - (at % simSectorBytes);
  const to = from + simSectorBytes;
  if (pack.every(({ offset, lengthBytes }) => offset + lengthBytes < to)) return pack;
  return pack.filter(({ offset, lengthBytes }) => offset - frameBytesMax < to && offset + lengthBytes > from);
}
