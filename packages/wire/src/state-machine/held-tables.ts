import { encodeUtf8 } from '@kimberlite/base';
import { heldTables } from '@kimberlite/kernel';

const names = heldTables.map((name) => encodeUtf8(name));
/** The byte of `$`, with which the name of each held table begins. */
const dollar = 0x24;

/**
 * Whether a query may start or use a hold of `HeldTimers`. Every form of a query has its table's name, so this decodes
 * nothing.
 */
export function mayReadHeldTable(body: Uint8Array): boolean {
  for (let at = body.indexOf(dollar); at >= 0; at = body.indexOf(dollar, at + 1))
    if (names.some((name) => name.every((byte, i) => body[at + i] === byte))) return true;
  return false;
}
