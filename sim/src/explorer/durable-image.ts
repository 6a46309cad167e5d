import type { Checksum, Prepare, PrepareHeader, RecoveredLog } from '@kimberlite/base';
import { type HeaderRecord, recoverLog } from '@kimberlite/log';
import type { DurableState } from '@kimberlite/vsr';

/**
 * The state of one op's header record and prepare, as recovery would find them when it opens the log. Segments are
 * append-only, so a lost write leaves the previous contents.
 */
export type DurableSlot =
  /** The prepare is intact. So is its header record, because opening the log rewrites a missing one. */
  | { readonly kind: 'intact'; readonly prepare: Prepare }
  /** The header record is intact but the prepare is corrupt. */
  | { readonly kind: 'damaged'; readonly header: PrepareHeader }
  /** The header record is torn, so the body may be this prepare or a newer one. */
  | { readonly kind: 'torn' };

/** What a replica finds on disk when it boots. Immutable. */
export interface DurableImage {
  readonly superblock: DurableState;
  readonly slots: ReadonlyMap<number, DurableSlot>;
}

export const emptyImage = (superblock: DurableState): DurableImage => ({ superblock, slots: new Map() });

export const withSuperblock = (image: DurableImage, superblock: DurableState): DurableImage => ({
  ...image,
  superblock,
});

export function withSlot(image: DurableImage, op: number, slot: DurableSlot): DurableImage {
  return { ...image, slots: new Map(image.slots).set(op, slot) };
}

export const withPrepare = (image: DurableImage, prepare: Prepare): DurableImage =>
  withSlot(image, prepare.header.op, { kind: 'intact', prepare });

/** The prepare with this id, or null if a read started now would not return it. */
export function readImage(image: DurableImage, op: number, id: Checksum): Prepare | null {
  const slot = image.slots.get(op);
  return slot?.kind === 'intact' && slot.prepare.header.id === id ? slot.prepare : null;
}

const nowhere = { segment: 1, offset: 0, lengthBytes: 0 };

function headerRecord(slot: DurableSlot | undefined): HeaderRecord {
  if (slot === undefined) return { state: 'none' };
  if (slot.kind === 'torn') return { state: 'bad' };
  const header = slot.kind === 'intact' ? slot.prepare.header : slot.header;
  return { state: 'header', header, place: nowhere };
}

/** Recovers the log from a disk image, by the same rules for each slot as opening a real log. */
export function recoverImage({ superblock, slots }: DurableImage): RecoveredLog {
  const source = {
    highest: Math.max(0, ...slots.keys()),
    header: (op: number) => headerRecord(slots.get(op)),
    body: (op: number) => {
      const kind = slots.get(op)?.kind;
      return kind === undefined ? 'none' : kind === 'intact' ? 'intact' : 'bad';
    },
  } as const;
  return recoverLog(source, superblock);
}
