import { type InspectOptions, inspectSuperblock, type SuperblockInspection } from '@kimberlite/log';
import { completed } from './directory.ts';

const looksMax = 5;

/** The number of the last superblock write. A node lets go of nothing before one has said so. */
export async function superblockSequence(inspect: InspectOptions): Promise<number | null> {
  const { chosen } = await completed<SuperblockInspection>((done) => inspectSuperblock(inspect, done));
  return chosen.ok ? chosen.value.sequence : null;
}

/**
 * What `look` finds in a directory on which a node may run. Checkpoints and log that the node let go of in the middle of it look
 * like a loss; so damage, found or thrown, counts only where the superblock has stayed what it was.
 */
export async function steadyLook<T>(options: {
  readonly sequence: () => Promise<number | null>;
  readonly look: () => Promise<T>;
  readonly isWhole: (found: T) => boolean;
}): Promise<T> {
  const { sequence, look, isWhole } = options;
  for (let looks = 1; ; looks++) {
    const before = await sequence();
    const isLast = async (): Promise<boolean> => looks === looksMax || (await sequence()) === before;
    try {
      const found = await look();
      if (isWhole(found) || (await isLast())) return found;
    } catch (error) {
      if (await isLast()) throw error;
    }
  }
}
