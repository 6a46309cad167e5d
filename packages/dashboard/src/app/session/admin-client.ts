import { withTls } from '@kimberlite/base';
import type {
  ClusterEndpoints,
  LogsBatch,
  NodeChannels,
  NodeOverview,
  NodeTenants,
  ReleaseList,
  StatusRow,
} from '@kimberlite/wire';
import { isScopeReported, noteScope, scopeOf, seesCluster } from './token.ts';

const timeoutMs = 2000;
/** How long a node without `/overview` is asked only for `/status`. It may be upgraded meanwhile. */
const statusOnlyMs = 15_000;

/**
 * A log stream that is silent for this long counts as dead. A working node sends a batch each second, even an empty
 * one.
 */
const logsSilenceMsMax = 10_000;
/** The timeout for listing releases. It is long because the node reads the manifest of each one. */
const releasesTimeoutMs = 15_000;

/**
 * The smallest difference between a node's clock and the browser's that the page corrects for. A smaller one may be
 * only the network's delay.
 */
const skewMsMin = timeoutMs;

/** What one node reported to the page. */
export interface Report {
  readonly endpoints: ClusterEndpoints;
  /** The node's status. Null if the token may not see the cluster's status. */
  readonly row: StatusRow | null;
  /**
   * The node's response to `/overview`. Null if the token may not see it, or the node's release is too old to serve it.
   */
  readonly overview: NodeOverview | null;
}

export type Answer<T> =
  | { readonly type: 'answered'; readonly body: T }
  | { readonly type: 'refused'; readonly reason: string }
  | { readonly type: 'not-found' | 'silent' };

export type NodeAnswer = Answer<Report>;

const mapAnswer = <T>(answer: Answer<T>, report: (body: T) => Report): NodeAnswer =>
  answer.type === 'answered' ? { type: 'answered', body: report(answer.body) } : answer;

function reportOf(row: StatusRow, overview: NodeOverview | null): Report {
  const { cluster, replica, epoch, members } = row;
  return { endpoints: { cluster, replica, epoch, members, hasTables: overview?.hasTables ?? true }, row, overview };
}

/**
 * Shifts an overview's times to the browser's clock, so that the nodes' timelines can be merged. Call this as soon as
 * the overview arrives.
 */
function onBrowserClock(overview: NodeOverview): NodeOverview {
  const skewMs = Date.now() - overview.nowMs;
  if (Math.abs(skewMs) < skewMsMin) return overview;
  const shift = <T extends { readonly timeMs: number }>(item: T): T => ({ ...item, timeMs: item.timeMs + skewMs });
  return { ...overview, events: overview.events.map(shift), samples: overview.samples.map(shift) };
}

/** Asks nodes' admin ports for as much as the token may see. */
export class AdminClient {
  /** The admin URL of the node that served the page. */
  readonly own: string;
  private readonly token: string | null;
  /** Both maps are keyed by the node's admin URL. */
  private readonly cursors = new Map<string, string>();
  private readonly statusOnlyUntilMs = new Map<string, number>();

  constructor(own: string, token: string | null) {
    this.own = own;
    this.token = token;
  }

  async ask(adminUrl: string): Promise<NodeAnswer> {
    const { token } = this;
    if (!isScopeReported(token) || !seesCluster(scopeOf(token))) {
      const answer = await this.get<ClusterEndpoints>(adminUrl, '/endpoints');
      if (answer.type === 'answered') noteScope(token, answer.body.scope);
      if (answer.type === 'refused' || !seesCluster(scopeOf(token))) {
        return mapAnswer(answer, (endpoints) => ({ endpoints, row: null, overview: null }));
      }
    }
    if (performance.now() >= (this.statusOnlyUntilMs.get(adminUrl) ?? 0)) {
      const query = new URLSearchParams({ after: this.cursors.get(adminUrl) ?? '' });
      const answer = await this.get<NodeOverview>(adminUrl, `/overview?${query}`);
      if (answer.type === 'answered') this.cursors.set(adminUrl, answer.body.cursor);
      if (answer.type !== 'not-found')
        return mapAnswer(answer, (overview) => reportOf(overview.status, onBrowserClock(overview)));
      this.statusOnlyUntilMs.set(adminUrl, performance.now() + statusOnlyMs);
    }
    return mapAnswer(await this.get<StatusRow>(adminUrl, '/status'), (row) => reportOf(row, null));
  }

  tenants(adminUrl: string, query: string): Promise<Answer<NodeTenants>> {
    return this.get(adminUrl, `/tenants?${query}`);
  }

  channels(adminUrl: string): Promise<Answer<NodeChannels>> {
    return this.get(adminUrl, '/channels');
  }

  releases(adminUrl: string): Promise<Answer<ReleaseList>> {
    return this.get(adminUrl, '/releases', releasesTimeoutMs);
  }

  /**
   * Streams a node's logs, and throws if the node refuses or falls silent. The stream ends once the page is hidden,
   * because a browser allows only a few connections to each node.
   */
  async *logs(adminUrl: string, query: string, signal: AbortSignal): AsyncGenerator<LogsBatch> {
    const own = new AbortController();
    const expire = (): void => own.abort(new Error('it does not answer'));
    let deadline = setTimeout(expire, logsSilenceMsMax);
    try {
      const response = await this.fetch(adminUrl, `/logs?${query}`, AbortSignal.any([signal, own.signal]));
      if (response.status === 404) throw new Error('it runs a release before 0.6.0');
      if (!response.ok || response.body === null) throw new Error((await response.json()).reason);
      const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
      let unread = '';
      for (let part = await reader.read(); !part.done && !document.hidden; part = await reader.read()) {
        clearTimeout(deadline);
        deadline = setTimeout(expire, logsSilenceMsMax);
        const lines = (unread + part.value).split('\n');
        unread = lines.pop() ?? '';
        for (const line of lines) yield JSON.parse(line);
      }
    } finally {
      clearTimeout(deadline);
      own.abort();
    }
  }

  private fetch(adminUrl: string, path: string, signal: AbortSignal): Promise<Response> {
    const { token } = this;
    // Use HTTPS whenever the page itself does. A node that is migrating to TLS still advertises http://, but its port
    // accepts https:// too.
    return fetch((this.own.startsWith('https:') ? withTls(adminUrl) : adminUrl) + path, {
      headers: token === null ? {} : { authorization: `Bearer ${token}` },
      redirect: token === null ? 'follow' : 'error',
      signal,
      cache: 'no-store',
    });
  }

  private async get<T>(adminUrl: string, path: string, waitMs = timeoutMs): Promise<Answer<T>> {
    try {
      const response = await this.fetch(adminUrl, path, AbortSignal.timeout(waitMs));
      if (response.status === 404) return { type: 'not-found' };
      const body = await response.json();
      if ([401, 403].includes(response.status)) return { type: 'refused', reason: String(body.reason) };
      // Check that the response looks like a node's, because another program may have taken over a stopped node's port.
      const isNode = Array.isArray(
        body.status?.members ?? body.members ?? body.tenants ?? body.channels ?? body.releases,
      );
      return response.ok && isNode ? { type: 'answered', body } : { type: 'silent' };
    } catch {
      return { type: 'silent' };
    }
  }
}
