import { clusterStatus, connect, type Database, KimberliteError } from '@kimberlite/client';
import { fail } from '../failure.ts';
import { type StatusDocument, statusDocument } from './status-document.ts';

/** Where a cluster is, and how to log in to it. */
export interface Endpoints {
  /** `ws://host:port` or `wss://host:port` each. */
  readonly urls: readonly string[];
  /** Returns the current token. */
  readonly token: (() => string) | undefined;
  /** If set, no connection may use plain text, whatever a node advertises. `ca` returns the current authorities. */
  readonly tls: { readonly ca?: () => string } | undefined;
}

/** How long the CLI waits for the first answer of a cluster. */
export const connectTimeoutMs = 10_000;

/** How long the CLI waits for a node's status, including the time to connect. */
export const statusTimeoutMs = 2000;

/** The advice for endpoints that do not answer. The CLI replaces it where it knows better. */
export const connectFix =
  'Start a local cluster with `kimberlite dev` (`npm start` in a checkout), or select another with --endpoints or KIMBERLITE_ENDPOINTS.';

/** Rejects if no node gives its status. */
export async function statusOf({ urls, token, tls }: Endpoints): Promise<StatusDocument> {
  const status = await clusterStatus(urls, { token, tls, timeoutMs: statusTimeoutMs });
  const document = statusDocument(status);
  if (document !== null) return document;
  const refusal = status.unanswered.find(({ code }) => code === 'Unauthenticated');
  if (refusal !== undefined) throw fail('Unauthenticated', `${refusal.trouble}.`);
  const tried = status.unanswered.map(({ endpoint, trouble }) => `  ${endpoint}: ${trouble}`);
  throw fail('ConnectFailed', `No node answered.\n${tried.join('\n')}`, connectFix);
}

export async function connectTo({ urls, token, tls }: Endpoints): Promise<Database> {
  try {
    return await connect({ endpoints: urls, token, tls, connectTimeoutMs });
  } catch (error) {
    if (error instanceof KimberliteError && error.code === 'ConnectFailed') {
      throw fail('ConnectFailed', error.message, connectFix);
    }
    throw error;
  }
}

/** Runs `work` with a connection that is closed whatever happens. */
export async function withClient<T>(endpoints: Endpoints, work: (client: Database) => Promise<T>): Promise<T> {
  const client = await connectTo(endpoints);
  try {
    return await work(client);
  } finally {
    await client.close();
  }
}
