import { prepareBodyBytesMax, requestsPerPrepareMax } from '@kimberlite/base';
import { emptyBatchBytes, requestBytes } from '../protocol/batch.ts';
import type { ClientRequest } from '../protocol/client-messages.ts';

// Who has a turn when more waits than one prepare can take. Clients take turns, however much each has waiting: one that
// floods the primary waits for itself. Requests of one client stay in order.

export interface FairBatch {
  readonly batch: readonly ClientRequest[];
  readonly rest: ClientRequest[];
}

/** What fits into one prepare, at least one request; `queue` is in the order in which clients are to have their turns. */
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
  // Whoever had nothing this time is first the next time.
  const waits = (had: boolean): ClientRequest[] =>
    clients.flatMap((own, i) => ((taken[i] ?? 0) > 0 === had ? own.slice(taken[i]) : []));
  return { batch, rest: [...waits(false), ...waits(true)] };
}

/** How many requests each client gets in: one a round, until the first that does not fit. */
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
