import { prepareBodyBytesMax, requestsPerPrepareMax } from '@kimberlite/base';
import { FairQueue, type Lane } from '@kimberlite/base/internal';
import { emptyBatchBytes, requestBytes } from '../protocol/batch.ts';
import { OpLoad } from './op-load.ts';
import type { WeighedRequest } from './state.ts';

// When the queue exceeds one prepare in size or work, tenants and their clients are served round-robin, so a flooding
// client or tenant delays only itself. Each client's requests stay in order.
//
// For example, if client A has queued ten requests before client B's one, and three fit, the prepare takes two of A's
// and B's.

export interface FairBatch {
  readonly batch: readonly WeighedRequest[];
  readonly rest: WeighedRequest[];
}

/** One client's queued requests, and how many of them the batch has. */
interface Client {
  readonly requests: WeighedRequest[];
  taken: number;
}

/**
 * Takes the requests for one prepare, and adds them to `load`. Clients are served in the order of their first request
 * in `queue`.
 */
export function takeFairBatch(queue: WeighedRequest[], load = new OpLoad()): FairBatch {
  const bytes = queue.reduce((sum, request) => sum + requestBytes(request), emptyBatchBytes);
  if (bytes <= prepareBodyBytesMax && queue.length <= requestsPerPrepareMax && load.admitsAll(queue)) {
    for (const request of queue) load.add(request.load);
    return { batch: queue, rest: [] };
  }
  // A client's requests can be of several tenants, so all clients share one rotation, and `load` limits each tenant.
  const turns = new FairQueue<Client>(() => ({ requests: [], taken: 0 }));
  let lane: Lane<Client> | undefined;
  for (const request of queue) {
    if (lane?.account.caller !== request.client) lane = turns.open({ tenant: 0, caller: request.client });
    lane.work.requests.push(request);
  }
  const clients = turns.ready().map(({ work }) => work);
  takeRounds(turns, load);
  const served = clients.filter(({ taken }) => taken > 0);
  if (served.length === 0) return { batch: [], rest: queue };
  // Tenants that got nothing in this batch come first in the next, then clients that got nothing.
  const waited = (hasTenantHad: boolean): Client[] =>
    clients.filter(({ requests, taken }) => taken === 0 && load.hasLike(requests[0]?.load) === hasTenantHad);
  const rest = [...waited(false), ...waited(true), ...served].flatMap(({ requests, taken }) => requests.slice(taken));
  return { batch: lightestFirst(served, load).flatMap(({ requests, taken }) => requests.slice(0, taken)), rest };
}

/**
 * Takes one request from each client per round, until a request does not fit. A client that must wait is passed over.
 */
function takeRounds(turns: FairQueue<Client>, load: OpLoad): void {
  let bytes = emptyBatchBytes;
  let count = 0;
  for (let lane = turns.next(); lane !== undefined; lane = turns.next()) {
    const request = lane.work.requests[lane.work.taken];
    if (request === undefined || !load.admits(request.load)) {
      turns.pause(lane);
      continue;
    }
    bytes += requestBytes(request);
    if (count > 0 && (bytes > prepareBodyBytesMax || count >= requestsPerPrepareMax)) return;
    load.add(request.load);
    lane.work.taken++;
    count++;
    turns.endTurn(lane);
  }
}

/**
 * Keeps each tenant together, and puts heavy ones last: they may use up limits that the state machine sets for an op.
 */
const lightestFirst = (clients: readonly Client[], load: OpLoad): Client[] =>
  clients.toSorted(({ requests: [a] }, { requests: [b] }) => {
    return load.workOfTenant(a?.load) - load.workOfTenant(b?.load) || (a?.load?.group ?? 0) - (b?.load?.group ?? 0);
  });
