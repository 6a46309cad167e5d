import {
  type Checksum,
  type ClientId,
  err,
  FixedReader,
  FixedWriter,
  ok,
  prepareBodyBytesMax,
  requestBodyBytesMax,
  type RequestNumber,
  requestsPerPrepareMax,
  type Result,
  type SessionNumber,
} from '@kimberlite/base';
import type { ClientRequest } from './client-messages.ts';

// The body of a prepare: the requests of one op in the order in which they are applied.
// Little-endian: count u32, then per request client 16 · session u64 · number u64 · floor u64 · checksum 16 ·
//   length u32 · body.
// From protocol version 4, the top bit of the length means that length u32 · sender follow the body.

const countBytes = 4;
const requestHeadBytes = 16 + 8 + 8 + 8 + 16 + 4;
const senderFlag = 2 ** 31;
const senderHeadBytes = 4;

/**
 * The most bytes of a request's `sender`: the space left in a prepare that holds the largest request. That is several
 * times the length of a token.
 */
export const senderBytesMax =
  prepareBodyBytesMax - requestBodyBytesMax - countBytes - requestHeadBytes - senderHeadBytes;

/** Bytes that a request takes in a batch. */
export const requestBytes = ({ body, sender }: Pick<ClientRequest, 'body' | 'sender'>): number =>
  requestHeadBytes + body.length + (sender === undefined ? 0 : senderHeadBytes + sender.length);

export const emptyBatchBytes = countBytes;

export function encodeBatch(requests: readonly ClientRequest[]): Uint8Array {
  let size = countBytes;
  for (const request of requests) size += requestBytes(request);
  const writer = new FixedWriter(size);
  writer.u32(requests.length);
  for (const { client, session, number, floor, checksum, body, sender } of requests) {
    writer.hex128(client).u64(session).u64(number).u64(floor).hex128(checksum);
    if (sender === undefined) writer.u32(body.length).raw(body);
    else
      writer
        .u32(senderFlag + body.length)
        .raw(body)
        .u32(sender.length)
        .raw(sender);
  }
  return writer.bytes;
}

/** Decodes a prepare body. Invalid bytes return an error and never throw. Request bodies are views of the input. */
export function decodeBatch(bytes: Uint8Array): Result<readonly ClientRequest[], string> {
  const reader = new FixedReader(bytes);
  const count = reader.u32();
  if (count > requestsPerPrepareMax) return err('too many requests');
  const requests: ClientRequest[] = [];
  for (let i = 0; i < count && !reader.failed; i++) {
    const client = reader.hex128() as ClientId;
    const session = reader.u64() as SessionNumber;
    const number = reader.u64() as RequestNumber;
    const floor = reader.u64() as RequestNumber;
    const checksum = reader.hex128() as Checksum;
    const flagged = reader.u32();
    const length = flagged < senderFlag ? flagged : flagged - senderFlag;
    if (length > requestBodyBytesMax) return err('request body too long');
    const body = reader.raw(length);
    if (flagged < senderFlag) requests.push({ client, session, number, floor, checksum, body });
    else requests.push({ client, session, number, floor, checksum, body, sender: reader.raw(reader.u32()) });
  }
  if (reader.failed) return err('batch ends too early');
  if (reader.remaining !== 0) return err('trailing bytes after the last request');
  return ok(requests);
}
