import { withTls } from '@kimberlite/base';
import type { ClusterEndpoints, NodeOverview, NodeTenants, StatusRow } from '@kimberlite/wire';
import { isScopeReported, noteScope, scopeOf, seesCluster } from './token.ts';

const timeoutMs = 2000;
/** How long a node without `/overview` is asked only for `/status`. It may be upgraded meanwhile. */
const statusOnlyMs = 15_000;

/** A smaller difference between a node's clock and the browser's may be only the network's delay. */
const skewMsMin = timeoutMs;

/** What one node reported to the page. */
export interface Report {
  readonly endpoints: ClusterEndpoints;
  /** Null for a token that may not see the cluster. */
  readonly row: StatusRow | null;
  /** Also null for a node of an older release. */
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

/** Call it on arrival. The page can merge nodes' timelines only if they share a clock. */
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
  /** Both by admin URL. */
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

  private async get<T>(adminUrl: string, path: string): Promise<Answer<T>> {
    const { token } = this;
    // A node that is migrating to TLS advertises http:// for a port that accepts both.
    const url = (this.own.startsWith('https:') ? withTls(adminUrl) : adminUrl) + path;
    try {
      const response = await fetch(url, {
        headers: token === null ? {} : { authorization: `Bearer ${token}` },
        redirect: token === null ? 'follow' : 'error',
        signal: AbortSignal.timeout(timeoutMs),
        cache: 'no-store',
      });
      if (response.status === 404) return { type: 'not-found' };
      const body = await response.json();
      if ([401, 403].includes(response.status)) return { type: 'refused', reason: String(body.reason) };
      // Another program may have taken over a stopped node's port.
      const isNode = Array.isArray(body.status?.members ?? body.members ?? body.tenants);
      return response.ok && isNode ? { type: 'answered', body } : { type: 'silent' };
    } catch {
      return { type: 'silent' };
    }
  }
}
