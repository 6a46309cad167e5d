import { type InspectOptions, inspectSuperblock, type SuperblockInspection } from '@kimberlite/log';
import { completed } from './directory.ts';

const attemptsMax = 5;

/** The number of the last superblock write. A node writes the superblock before it trims any file. */
export async function superblockSequence(inspect: InspectOptions): Promise<number | null> {
  const { chosen } = await completed<SuperblockInspection>((done) => inspectSuperblock(inspect, done));
  return chosen.ok ? chosen.value.sequence : null;
}

/**
 * Runs `read` on a directory that a node may be using. Files that the node trims during the read look like data loss,
 * so a damaged result or an error is retried if the superblock has changed.
 */
export async function stableRead<T>(options: {
  readonly sequence: () => Promise<number | string | null>;
  readonly read: () => Promise<T>;
  readonly isIntact: (found: T) => boolean;
}): Promise<T> {
  const { sequence, read, isIntact } = options;
  for (let attempt = 1; ; attempt++) {
    const before = await sequence();
    const isLast = async (): Promise<boolean> => attempt === attemptsMax || (await sequence()) === before;
    try {
      const found = await read();
      if (isIntact(found) || (await isLast())) return found;
    } catch (error) {
      if (await isLast()) throw error;
    }
  }
}
