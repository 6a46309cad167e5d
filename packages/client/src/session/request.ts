import { assert, type Hasher, type RequestNumber } from '@kimberlite/base';
import type { Call, Request } from './call-records.ts';

/** Makes a request's body and its checksum. */
export interface Sealer {
  readonly chain: (packed: Uint8Array) => Uint8Array;
  readonly join: (packed: readonly Uint8Array[]) => Uint8Array;
  readonly hasher: Hasher;
}

const bodyOf = (calls: readonly Call[], { chain, join }: Sealer): Uint8Array =>
  join(calls.map(({ packed, isMutation }) => (isMutation ? chain(packed) : packed)));

export function makeRequest(number: RequestNumber, calls: readonly Call[], sealer: Sealer): Request {
  const body = bodyOf(calls, sealer);
  return {
    number,
    calls,
    replyShare: calls.reduce((sum, call) => sum + call.replyShare, 0),
    body,
    checksum: sealer.hasher(body),
    onWire: 0,
    lost: 0,
    attempts: 0,
    sentMs: 0,
    arrivedMs: 0,
    connection: 0,
    lostElsewhere: 0,
    fillsGap: false,
    seenOp: 0,
  };
}

/** True when no transmission of this number can have been admitted: none was made, or each was refused. */
export const certainlyNotAdmitted = (request: Request): boolean => request.onWire === 0 && request.lost === 0;

/**
 * Drops settled calls from a request that certainly was not admitted. Its number must still be used up, so a
 * request without calls left goes on as an empty batch.
 */
export function rebuild(request: Request, sealer: Sealer): void {
  assert(certainlyNotAdmitted(request), 'the request was not admitted');
  const calls = request.calls.filter((call) => !call.settled);
  if (calls.length === request.calls.length) return;
  setCalls(request, calls, sealer);
}

/**
 * Drops denied calls, even if an earlier transmission may have been admitted. The cluster runs at most one body per
 * number, and the number of outcomes shows which one.
 */
export function dropDenied(request: Request, denied: ReadonlySet<Call>, sealer: Sealer): void {
  if (!certainlyNotAdmitted(request)) request.earlierBodies = [...(request.earlierBodies ?? []), request.calls];
  request.fillsGap = denied.size > 0;
  setCalls(
    request,
    request.calls.filter((call) => !denied.has(call)),
    sealer,
  );
}

/** The calls that a reply with this many outcomes belongs to. */
export const answeredCalls = (request: Request, outcomes: number): readonly Call[] =>
  request.earlierBodies?.find(({ length }) => length === outcomes) ?? request.calls;

function setCalls(request: Request, calls: readonly Call[], sealer: Sealer): void {
  request.calls = calls;
  request.body = bodyOf(calls, sealer);
  request.checksum = sealer.hasher(request.body);
}

/** Stops awaiting the request's transmissions. Any of them may still have been admitted. */
export function loseTransmissions(request: Request): void {
  request.lost += request.onWire;
  request.onWire = 0;
}
