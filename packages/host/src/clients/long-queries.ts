import type { ClientId } from '@kimberlite/base';
import { clientsWithRunningQueries, type Event, type Replica } from '@kimberlite/vsr';

/** The interval between keep-alives, well below the client's timeout for a silent node (`silenceMs`). */
const intervalUs = 100_000;

export interface LongQueriesOptions {
  /** Returns false if the client has no connection. */
  readonly keepAlive: (client: ClientId) => boolean;
  readonly post: (event: Event) => void;
}

/**
 * Tracks the clients of long-running queries. A connected client gets keep-alives, so that it does not presume the node
 * dead and repeat the query elsewhere. A disconnected client's queries are cancelled.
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
  check<State>(replica: Replica<State>): void {
    if (replica.now < this.dueUs) return;
    this.dueUs = replica.now + intervalUs;
    for (const client of [...clientsWithRunningQueries(replica)]) {
      if (!this.options.keepAlive(client)) this.options.post({ type: 'queries-cancelled', client });
    }
  }
}
