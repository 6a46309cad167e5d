import { prepareBodyBytesMax, requestsPerPrepareMax } from '@kimberlite/base';
import { emptyBatchBytes, requestBytes } from '../protocol/batch.ts';
import type { ClientRequest } from '../protocol/client-messages.ts';

// When the queue exceeds one prepare, clients are served round-robin, so a flooding client delays only itself. Each
// client's requests stay in order.

export interface FairBatch {
  readonly batch: readonly ClientRequest[];
  readonly rest: ClientRequest[];
}

/**
 * Takes the requests for one prepare, at least one. Clients are served in the order of their first request in `queue`.
 */
export function takeFairBatch(queue: ClientRequest[]): FairBatch {
  const bytes = queue.reduce((sum, request) => sum + requestBytes(request), emptyBatchBytes);
  if (bytes <= prepareBodyBytesMax && queue.length <= requestsPerPrepareMax) return { batch: queue, rest: [] };
  const byClient = new Map<string, ClientRequest[]>();
  for (const request of queue) {
    const own = byClient.get(request.client);
    if (own === undefined) byClient.set(request.client, [request]);
    else own.push(request);
  }
  const clients = [...byClient.values()];
  const taken = takeRounds(clients);
  const batch = taken.flatMap((count, i) => clients[i]?.slice(0, count) ?? []);
  // Clients that got nothing in this batch come first in the next.
  const waits = (had: boolean): ClientRequest[] =>
    clients.flatMap((own, i) => ((taken[i] ?? 0) > 0 === had ? own.slice(taken[i]) : []));
  return { batch, rest: [...waits(false), ...waits(true)] };
}

/** Counts the requests to take from each client: one per round, until a request does not fit. */
function takeRounds(clients: readonly (readonly ClientRequest[])[]): readonly number[] {
  const taken = clients.map(() => 0);
  let bytes = emptyBatchBytes;
  let count = 0;
  for (let round = 0; count < requestsPerPrepareMax; round++) {
    const before = count;
    for (const [i, own] of clients.entries()) {
      const request = own[round];
      if (request === undefined) continue;
      bytes += requestBytes(request);
      if (count > 0 && (bytes > prepareBodyBytesMax || count >= requestsPerPrepareMax)) return taken;
      taken[i] = round + 1;
      count++;
    }
    if (count === before) break;
  }
  return taken;
}
