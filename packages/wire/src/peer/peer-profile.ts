import { ok, replicasMax, type Result } from '@kimberlite/base';
import { z } from 'zod';
import { unpack } from '../encoding/msgpack.ts';
import { addressLengthMax, zoneLengthMax, zonesMax } from '../limits.ts';
import { type WireError, wireError } from '../wire-error.ts';
import { count } from './peer-hello.ts';

/** An operator's transfer, after which the primary role stays out of its preferred zone for a while. */
export interface PrimaryHold {
  /** The view that the operator ended. */
  readonly view: number;
  /** A duration, so that it does not depend on the nodes' clocks. */
  readonly remainingMs: number;
}

/** A replica to which the sender is connected, and its peer address. */
export interface PeerSighting {
  readonly replica: number;
  readonly incarnation: number;
  readonly address: string;
}

/** What decides where the primary role belongs. */
export interface ZoneProfile {
  readonly zone: string | null;
  /** The zones in which the sender prefers the primary to be, best first. Empty if it has no preference. */
  readonly primaryZones: readonly string[];
  /** Whether the sender could serve as the primary now. */
  readonly isFit: boolean;
  readonly hold: PrimaryHold | null;
}

/**
 * The facts about a node that can change during a connection. A node sends its profile after the handshake, and again
 * when it changes. It is not replicated, and safety never depends on it.
 */
export interface PeerProfile extends ZoneProfile {
  readonly sightings: readonly PeerSighting[];
}

const zone = z.string().min(1).max(zoneLengthMax);
const sighting = z.object({ replica: count, incarnation: count, address: z.string().max(addressLengthMax) });

/** As in a handshake message, fields that a later release adds are ignored. */
const peerProfileSchema: z.ZodType<PeerProfile> = z.object({
  zone: zone.nullable(),
  primaryZones: z.array(zone).max(zonesMax).readonly(),
  isFit: z.boolean(),
  hold: z.object({ view: count, remainingMs: count }).nullable(),
  sightings: z.array(sighting).max(replicasMax).readonly(),
});

export function decodePeerProfileBody(body: Uint8Array): Result<PeerProfile, WireError> {
  const value = unpack(body);
  if (!value.ok) return value;
  const parsed = peerProfileSchema.safeParse(value.value);
  return parsed.success ? ok(parsed.data) : wireError('shape', `peer profile: ${z.prettifyError(parsed.error)}`);
}
