import { encodeUtf8 } from '@kimberlite/base';
import { heldTables } from '@kimberlite/kernel';

const names = heldTables.map((name) => encodeUtf8(name));
/** The byte of `$`, with which each name in `heldTables` (`$timers` and `$actions`) begins. */
const dollar = 0x24;

/**
 * Whether a query may read `$timers` or `$actions`, of which a node keeps earlier versions for exports (see
 * `HeldTimers`). Every encoding of a query contains its table's name, so this searches the bytes without decoding them.
 */
export function mayReadHeldTable(body: Uint8Array): boolean {
  for (let at = body.indexOf(dollar); at >= 0; at = body.indexOf(dollar, at + 1))
    if (names.some((name) => name.every((byte, i) => body[at + i] === byte))) return true;
  return false;
}
