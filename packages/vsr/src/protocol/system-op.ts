import {
  type ClientId,
  concatBytes,
  FixedReader,
  FixedWriter,
  type Hasher,
  type Prepare,
  prepareBody,
  replicasMax,
  requestNumber,
  sessionNumber,
} from '@kimberlite/base';
import { decodeBatch } from './batch.ts';
import type { ClientRequest } from './client-messages.ts';
import { encodeGroup, type Group, readGroup } from './group.ts';

/** An op that the primary proposes without a client request. */
export type SystemOp =
  | ProtocolOp
  /** A command scheduled by the state machine; see requests/due-commands.ts. */
  | { readonly type: 'command'; readonly body: Uint8Array; readonly needsExpansion?: true };

/** A system op that the protocol itself executes. */
export type ProtocolOp =
  /** Excludes all lower incarnations of the replica. */
  | { readonly type: 'fence'; readonly replica: number; readonly incarnation: number }
  /**
   * An empty op. It serves to advance the log: as with any op, preparing op n proves that op n - `pipelineMax` is
   * committed.
   */
  | { readonly type: 'nothing' }
  /** Every replica takes a checkpoint here. */
  | { readonly type: 'checkpoint' }
  /** Ends the epoch and names the next group. */
  | { readonly type: 'reconfigure'; readonly group: Group }
  /** Puts this protocol version in force on all replicas. */
  | { readonly type: 'upgrade'; readonly version: number }
  /** From protocol version 5: gives the later requests of its op `AppliedRequest.rowsMax`. */
  | { readonly type: 'limit'; readonly rowsMax: number };

/** The client id of system ops. Clients may not use it. */
export const systemClient: ClientId = '0'.repeat(32) as ClientId;

const kinds = { fence: 1, nothing: 2, checkpoint: 3, reconfigure: 4, upgrade: 5, command: 6, limit: 7 } as const;
const systemBytes = 1 + 1 + 4;

function encodeSystemOp(op: SystemOp): Uint8Array {
  const writer = new FixedWriter(systemBytes).u8(kinds[op.type]);
  if (op.type === 'fence') writer.u8(op.replica).u32(op.incarnation);
  if (op.type === 'upgrade') writer.u8(0).u32(op.version);
  if (op.type === 'limit') writer.u8(0).u32(op.rowsMax);
  if (op.type === 'command') return concatBytes([writer.bytes, op.body]);
  return op.type === 'reconfigure' ? concatBytes([writer.bytes, encodeGroup(op.group)]) : writer.bytes;
}

/** Decodes a system request's body. Returns null if it is invalid or of an unknown kind. */
export function decodeSystemOp(body: Uint8Array): SystemOp | null {
  const reader = new FixedReader(body);
  // An upgrade and a limit store their number in the third field.
  const [kind, replica, incarnation] = [reader.u8(), reader.u8(), reader.u32()];
  if (kind === kinds.reconfigure) {
    const group = readGroup(reader);
    return group.ok && reader.remaining === 0 ? { type: 'reconfigure', group: group.value } : null;
  }
  if (kind === kinds.command) return { type: 'command', body: body.subarray(systemBytes) };
  if (reader.failed || reader.remaining > 0) return null;
  if (kind === kinds.fence) return replica < replicasMax ? { type: 'fence', replica, incarnation } : null;
  if (kind === kinds.upgrade) return replica === 0 ? { type: 'upgrade', version: incarnation } : null;
  if (kind === kinds.limit) return replica === 0 && incarnation > 0 ? { type: 'limit', rowsMax: incarnation } : null;
  if (kind === kinds.nothing) return { type: 'nothing' };
  return kind === kinds.checkpoint ? { type: 'checkpoint' } : null;
}

export function systemRequest(hasher: Hasher, op: SystemOp): ClientRequest {
  const body = encodeSystemOp(op);
  const numbers = { session: sessionNumber(0), number: requestNumber(0), floor: requestNumber(0) };
  return { client: systemClient, ...numbers, checksum: hasher(body), body };
}

/** The offset of the first request's client id in a batch. */
const countBytes = 4;

/** The prepare's system op, or null. For a client batch it reads only the first few bytes. */
export function systemOpIn(prepare: Prepare): SystemOp | null {
  const body = prepareBody(prepare);
  if (body.length < countBytes + 16 || body[0] !== 1) return null;
  for (let i = 1; i < countBytes + 16; i++) if (body[i] !== 0) return null;
  const batch = decodeBatch(body);
  const [request] = batch.ok ? batch.value : [];
  return request === undefined ? null : decodeSystemOp(request.body);
}

/** The request in the form that the state machine gets. Null if it does not go to the state machine. */
export function commandOf(hasher: Hasher, request: ClientRequest): ClientRequest | null {
  if (request.client !== systemClient) return request.number === 0 ? null : request;
  const system = decodeSystemOp(request.body);
  return system?.type === 'command' ? { ...request, checksum: hasher(system.body), body: system.body } : null;
}
