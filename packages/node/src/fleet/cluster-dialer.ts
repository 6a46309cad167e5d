import http, { type ClientRequest, type OutgoingHttpHeaders } from 'node:http';
import https from 'node:https';
import { createSecureContext, type SecureContext } from 'node:tls';
import type { Fleet } from './fleet.ts';

export interface ClusterRequest {
  readonly method: string | undefined;
  readonly path: string;
  readonly headers: OutgoingHttpHeaders;
  /** Whether the original caller used TLS. If so, the request is sent only over TLS. */
  readonly isEncrypted: boolean;
  readonly signal?: AbortSignal;
}

/**
 * Idle connections are closed early, so that the other node or a proxy never closes one just as a request reuses it.
 */
const agentOptions = { keepAlive: true, timeout: 4_000 } as const;

/** Opens HTTP requests to the client ports of other clusters. */
export class ClusterDialer {
  private readonly fleet: Pick<Fleet, 'access'>;
  private readonly agents = { plain: new http.Agent(agentOptions), secure: new https.Agent(agentOptions) };
  private trusted: { readonly ca: string; readonly context: SecureContext } | undefined;

  constructor(fleet: Pick<Fleet, 'access'>) {
    this.fleet = fleet;
  }

  /** Throws if the request needs TLS and the endpoint has none. */
  request(endpoint: string, { path, isEncrypted, ...options }: ClusterRequest): ClientRequest {
    const { ca, requiresTls } = this.fleet.access(isEncrypted);
    const base = new URL(endpoint.replace(/^ws/, 'http'));
    const isSecure = base.protocol === 'https:';
    if (requiresTls && !isSecure) throw new Error(`${endpoint} does not use TLS`);
    const trusted = ca();
    return (isSecure ? https : http).request(base, {
      path: base.pathname.replace(/\/$/, '') + path,
      agent: this.agents[isSecure ? 'secure' : 'plain'],
      ca: trusted,
      rejectUnauthorized: true,
      ...(trusted !== undefined && { secureContext: this.contextOf(trusted) }),
      ...options,
    });
  }

  close(): void {
    for (const agent of Object.values(this.agents)) agent.destroy();
  }

  /** Caches the TLS context, because parsing the public CAs for each connection would stall the node. */
  private contextOf(ca: string): SecureContext {
    if (this.trusted?.ca !== ca) this.trusted = { ca, context: createSecureContext({ ca }) };
    return this.trusted.context;
  }
}
