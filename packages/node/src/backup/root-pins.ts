import type { Checksum } from '@kimberlite/base';

/**
 * How long a checkpoint stays pinned. That is longer than a stream lasts, so the next request renews the pin in time.
 */
const pinMs = 60_000;
/**
 * The most roots that can be pinned, since each can keep a whole state on disk. Two allow a single backup beside an
 * archiver.
 */
const pinsMax = 2;

/**
 * Returns a function that protects the segments of a checkpoint, given by its root hash, from deletion for `pinMs`.
 * Newer checkpoints could otherwise replace it before its download ends.
 */
export function rootPins(onChange: (roots: readonly Checksum[]) => void): (root: Checksum) => void {
  const timers = new Map<Checksum, NodeJS.Timeout>();
  const drop = (root: Checksum): void => {
    clearTimeout(timers.get(root));
    timers.delete(root);
  };
  return (root) => {
    const expire = (): void => {
      drop(root);
      onChange([...timers.keys()]);
    };
    drop(root);
    timers.set(root, setTimeout(expire, pinMs).unref());
    for (const older of [...timers.keys()].slice(0, -pinsMax)) drop(older);
    onChange([...timers.keys()]);
  };
}
