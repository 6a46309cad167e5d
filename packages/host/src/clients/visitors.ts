import { queryQueueBytesMax, queryQueueMax, requestQueueBytesMax, requestQueueMax } from '@kimberlite/base';
import type { Replica } from '@kimberlite/vsr';

// Anyone can be a visitor, from any number of addresses, so limits per address cannot protect signed-in users. Visitors
// are therefore admitted only while a queue is less than a quarter full.
//
// For example, when a flood of visitors has filled a quarter of the request queue, further ones are refused, and the
// rest of the queue remains for callers with a token.

export const notPublicMessage =
  "this call needs a token; without one, only public functions can be called, in the tenants of the nodes' publicTenants";

export const crowdedMessage = 'this node is too busy for calls without a token; try again shortly';

const queueShare = 1 / 4;
/**
 * Limits the size of a visitor's query: one that would be the nth in the queue may have 1/n of these bytes. All
 * visitors' queries together then take at most about half of the queue's byte limit.
 */
const queryBytesMax = queryQueueBytesMax / 16;

/** For the rate limit, a visitor's message counts as one extra call for every this many bytes of its body. */
export const visitorCallBytes = 4_096;

/**
 * Whether the queue has space for a visitor's request. `arriving` counts the requests that are admitted but have not
 * reached the replica yet.
 */
export const admitsVisitorRequest = <State>({ intake }: Replica<State>, arriving: number): boolean =>
  intake.queuedCount + arriving < queueShare * requestQueueMax &&
  intake.queuedBytes < queueShare * requestQueueBytesMax;

export function admitsVisitorQuery<State>({ reading }: Replica<State>, arriving: number, bytes: number): boolean {
  const { queries, positionQueries, answering } = reading;
  const waiting = arriving + queries.size + positionQueries.size + answering.count + answering.running.size;
  return waiting < queueShare * queryQueueMax && waiting * bytes <= queryBytesMax;
}
