import { isNatural, ok, presenceBytesMax, type Result } from '@kimberlite/base';
import { unpack } from '../encoding/msgpack.ts';
import { type WireError, wireError } from '../wire-error.ts';

/**
 * The sender's claim that one of its subscribers is present with a value. A null `value` withdraws the claim, and those
 * of the subscriber's earlier attempts. Since protocol version 7.
 */
export type RelayedClaim = readonly [room: string, id: string, attempt: number, user: string, value: string | null];

/** The most claims in one frame. A frame is handled in one piece, and this many take about a millisecond. */
export const claimsPerFrameMax = 256;

function isClaim(item: unknown): item is RelayedClaim {
  if (!Array.isArray(item) || item.length !== 5) return false;
  const [room, id, attempt, user, value]: readonly unknown[] = item;
  const isValue = value === null || (typeof value === 'string' && value.length <= presenceBytesMax);
  return (
    typeof room === 'string' && typeof id === 'string' && isNatural(attempt) && typeof user === 'string' && isValue
  );
}

export function decodePeerPresenceBody(body: Uint8Array): Result<readonly RelayedClaim[], WireError> {
  const unpacked = unpack(body, 1 + 6 * claimsPerFrameMax);
  if (!unpacked.ok) return unpacked;
  const claims = unpacked.value;
  return Array.isArray(claims) && claims.every(isClaim) ? ok(claims) : wireError('shape', 'malformed presence claims');
}
