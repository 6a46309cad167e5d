import { type ClusterId, ok, type ReplicaId, type Result, replicasMax } from '@kimberlite/base';
import { z } from 'zod';
import { addressLengthMax } from '../limits.ts';
import { unpack } from '../encoding/msgpack.ts';
import { type WireError, wireError } from '../wire-error.ts';

/**
 * The handshake message between replicas. It includes every setting that must match across the cluster, so a mismatch
 * causes an error instead of divergence.
 */
export interface PeerHello {
  readonly cluster: ClusterId;
  /** The sender. */
  readonly replica: ReplicaId;
  /** The sender's incarnation and durable view. Neither ever decreases. */
  readonly incarnation: number;
  readonly view: number;
  /** The sender's epoch and its voters. */
  readonly epoch: number;
  readonly voters: readonly number[];
  /** The newest and oldest versions that the sender supports. */
  readonly protocolVersion: number;
  readonly protocolVersionOldest: number;
  /** The version in force according to the sender's log, or 0 before the log is read. */
  readonly versionInForce: number;
  readonly pipelineMax: number;
  readonly slots: number;
  readonly checkpointInterval: number;
  /** The origin of the sender's cluster: "nothing", or a backup. Absent if unknown, and in older releases. */
  readonly began?: string | undefined;
  /** The id of the cluster's first committed op, which is unique to it. Absent if unknown or not yet committed. */
  readonly firstOp?: string | undefined;
  /** The sender's custom state machine, and the newest version in its module. Absent for the table kernel. */
  readonly machine?: { readonly name: string; readonly version: number } | undefined;
  /** The sender's client endpoint, `ws://host:port`, or null if it advertises none. */
  readonly endpoint: string | null;
  readonly adminUrl: string | null;
  /** The sender's own entry in `replicas`. Absent in older releases, which also accept no profile. */
  readonly peerAddress?: string | undefined;
}

export const count = z.number().int().min(0).max(Number.MAX_SAFE_INTEGER);
const replicaNumber = z
  .number()
  .int()
  .min(0)
  .max(replicasMax - 1);
const beganLengthMax = 64;
const address = z.string().max(addressLengthMax).nullable();

/** A handshake message, so fields that a later release adds are ignored. */
export const peerHelloSchema: z.ZodType<PeerHello> = z.object({
  cluster: z.string().regex(/^[0-9a-f]{32}$/) as unknown as z.ZodType<ClusterId>,
  replica: replicaNumber as unknown as z.ZodType<ReplicaId>,
  incarnation: count,
  view: count,
  epoch: count,
  voters: z.array(replicaNumber).min(1).max(replicasMax).readonly(),
  protocolVersion: count,
  protocolVersionOldest: count,
  versionInForce: count,
  pipelineMax: count,
  slots: count,
  checkpointInterval: count,
  began: z.string().max(beganLengthMax).optional(),
  firstOp: z.string().max(beganLengthMax).optional(),
  machine: z.object({ name: z.string().regex(/^[\w-]{1,32}$/), version: count }).optional(),
  endpoint: address,
  adminUrl: address,
  peerAddress: z.string().max(addressLengthMax).optional(),
});

export function decodePeerHelloBody(body: Uint8Array): Result<PeerHello, WireError> {
  const value = unpack(body);
  if (!value.ok) return value;
  const parsed = peerHelloSchema.safeParse(value.value);
  return parsed.success ? ok(parsed.data) : wireError('shape', `peer hello: ${z.prettifyError(parsed.error)}`);
}
