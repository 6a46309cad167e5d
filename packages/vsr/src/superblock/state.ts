import type { DurableState } from '../protocol/durable-state.ts';

export interface SuperblockState {
  flushing: { readonly sequence: number; readonly state: DurableState } | null;
  flushSequence: number;
  /** The superblock must be written again when the write in flight is done. */
  flushWanted: boolean;
}

export const createSuperblockState = (): SuperblockState => ({ flushing: null, flushSequence: 0, flushWanted: false });

export const cloneSuperblockState = (superblock: SuperblockState): SuperblockState => ({ ...superblock });
