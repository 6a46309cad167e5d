import type { ClientId } from '@kimberlite/base';
import { clientsWithRunningQueries, type Event, type Replica } from '@kimberlite/vsr';

/** Well below the time after which a client doubts a silent node (`silenceMs`). */
const intervalUs = 100_000;

export interface LongQueriesOptions {
  /** Sends the client a sign of life. Returns false if it has no connection. */
  readonly reassure: (client: ClientId) => boolean;
  readonly post: (event: Event) => void;
}

/**
 * Looks after the clients of queries that run for long. A connected client must not take the node for dead and repeat the
 * query elsewhere, and the queries of a disconnected one are cancelled.
 */
export class LongQueries {
  private readonly options: LongQueriesOptions;
  private dueUs = 0;
  private readonly cancelled = new Map<ClientId, number[]>();

  constructor(options: LongQueriesOptions) {
    this.options = options;
  }

  noteCancelled(client: ClientId, query: number): void {
    if (!this.cancelled.get(client)?.push(query)) this.cancelled.set(client, [query]);
  }

  /** Posts one event per client. Call it after posting the queries that arrived in the same iteration. */
  postCancelled(): void {
    if (this.cancelled.size === 0) return;
    const cancelled = [...this.cancelled];
    this.cancelled.clear();
    for (const [client, queries] of cancelled) this.options.post({ type: 'queries-cancelled', client, queries });
  }

  /** Call it before the replica continues its queries. */
  look<State>(replica: Replica<State>): void {
    if (replica.now < this.dueUs) return;
    this.dueUs = replica.now + intervalUs;
    for (const client of [...clientsWithRunningQueries(replica)]) {
      if (!this.options.reassure(client)) this.options.post({ type: 'queries-cancelled', client });
    }
  }
}
