import { withTls } from '@kimberlite/base';
import {
  type ChangeFilter,
  connect,
  type Database,
  KimberliteError,
  type QueryInput,
  type QueryResult,
  type Row,
  type Watch,
} from '@kimberlite/client';
import { type ChangeWithTypes, type InternalWatchOptions, withTypes } from '@kimberlite/client/internal';

export type HistoryWatch = Watch<Row, ChangeWithTypes>;

/** Time for one query. It outlasts an ordinary failover. */
const timeoutMs = 4000;
/** After the primary has failed to answer, how long queries go straight to any replica. */
const staleReadsMs = 10_000;

export const hasCode = (error: unknown, code: KimberliteError['code']): error is KimberliteError =>
  error instanceof KimberliteError && error.code === code;

/**
 * Gives the dashboard access to the data through the SDK. It only reads, except when the user retries failed timers or
 * actions.
 */
export class Reader {
  private readonly endpoints: () => readonly string[];
  private readonly token: string | null;
  private client: Promise<Database> | null = null;
  private retryClient: Promise<Database> | null = null;
  private staleUntilMs = 0;

  constructor(endpoints: () => readonly string[], token: string | null) {
    this.endpoints = endpoints;
    this.token = token;
  }

  /**
   * Runs a query. If no primary answers, it falls back to a stale read from any replica, and the result then has
   * `staleForUs`.
   */
  async query(query: QueryInput, signal: AbortSignal): Promise<QueryResult> {
    const client = await this.connected();
    if (performance.now() >= this.staleUntilMs) {
      try {
        return await client.query(query, { signal });
      } catch (error) {
        if (!hasCode(error, 'Timeout')) throw error;
        this.staleUntilMs = performance.now() + staleReadsMs;
      }
    }
    return client.query(query, { signal, consistency: 'local' });
  }

  async watch(filter: ChangeFilter, from: number, signal: AbortSignal): Promise<HistoryWatch> {
    const options: InternalWatchOptions = { from, signal, [withTypes]: true };
    return (await this.connected()).watch(filter, options) as HistoryWatch;
  }

  /**
   * A separate client for retrying failed work. It has the SDK's longer timeout, because its commands may wait for a
   * tenant's quota.
   */
  forRetries(): Promise<Database> {
    return (this.retryClient ??= this.connect({}, () => (this.retryClient = null)));
  }

  close(): void {
    for (const each of [this.client, this.retryClient]) each?.then((client) => client.close()).catch(() => {});
  }

  private connected(): Promise<Database> {
    return (this.client ??= this.connect({ timeoutMs }, () => (this.client = null)));
  }

  private connect(options: { readonly timeoutMs?: number }, onFailed: () => void): Promise<Database> {
    const advertised = this.endpoints();
    // Use TLS for all endpoints if the page or any endpoint uses it. A node that is migrating to TLS still advertises
    // ws://, but its port accepts wss:// too.
    const isTls = location.protocol === 'https:' || advertised.some((endpoint) => endpoint.startsWith('wss:'));
    const endpoints = isTls ? advertised.map(withTls) : advertised;
    return connect({ endpoints, token: this.token ?? undefined, ...options }).catch((error: unknown) => {
      onFailed();
      throw error;
    });
  }
}
