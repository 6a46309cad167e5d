import { assert, prepareBodyBytesMax, requestBodyBytesMax, requestsPerPrepareMax } from '@kimberlite/base';
import { emptyBatchBytes, requestBytes } from '../protocol/batch.ts';
import type { ClientRequest } from '../protocol/client-messages.ts';
import type { ProposedRequest } from '../protocol/state-machine.ts';
import { systemClient, systemRequest } from '../protocol/system-op.ts';
import { isInForce } from '../protocol/version.ts';
import type { Replica } from '../replica.ts';
import type { WeighedRequest } from './state.ts';

// The state machine may replace the bodies of an op's requests before the primary prepares it, such as a call by the writes that
// it made. A request keeps the client's checksum, so the session table recognises a retry whatever another expansion would give.

export const canExpand = <S>(r: Replica<S>): boolean =>
  r.machine.expand !== undefined && isInForce('expanded-requests', r.versions.inForce);

/**
 * The requests to log: the scheduled `command` if there is one, and then as many of the batch as were expanded and fit. There is
 * at least one.
 */
export function expandBatch<S>(
  r: Replica<S>,
  timestamp: number,
  command: Uint8Array | null,
  batch: readonly WeighedRequest[],
): ClientRequest[] {
  const requests: readonly ProposedRequest[] =
    command === null ? batch : [{ client: systemClient, checksum: r.hasher(command), body: command }, ...batch];
  const bodies =
    r.machine.expand?.(r.state, { op: r.head + 1, timestamp, version: r.versions.inForce, requests }) ?? [];
  const logged: ClientRequest[] = [];
  let bytes = emptyBatchBytes;
  for (const body of bodies.slice(0, requestsPerPrepareMax)) {
    const given = batch[logged.length - (command === null ? 0 : 1)];
    const request = given === undefined ? systemRequest(r.hasher, { type: 'command', body }) : withBody(given, body);
    assert(request.body.length <= requestBodyBytesMax, 'an expanded body is within the limit of a request');
    bytes += requestBytes(request);
    if (bytes > prepareBodyBytesMax) break;
    logged.push(request);
  }
  assert(logged.length > 0 && logged.length <= requests.length, 'an expansion gives bodies for the first requests');
  return logged;
}

const withBody = ({ client, session, number, floor, checksum }: ClientRequest, body: Uint8Array): ClientRequest => ({
  client,
  session,
  number,
  floor,
  checksum,
  body,
});
