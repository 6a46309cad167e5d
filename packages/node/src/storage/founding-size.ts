import { WipedPeerCheck } from '../peers/wiped-peer-check.ts';

/** The number of voters that a data directory's cluster was created with. Null if its peer history does not say. */
export const foundingSizeOf = (directory: string): number | null =>
  new WipedPeerCheck(directory, { write: () => {} }, 0).founded || null;
