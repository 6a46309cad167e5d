import type { IncomingHttpHeaders } from 'node:http';
import { isLoopback } from '../config/address.ts';

// A browser lets any web page connect to any address, including loopback. Two headers that a page cannot forge identify
// untrusted pages. `Origin` names the page. `Host` names the target, which exposes a page whose own name was made to
// resolve to this host (DNS rebinding).

export interface OriginCheckOptions {
  /** Names and addresses under which this node is reached, besides loopback. */
  readonly hosts: readonly string[];
  /** Origins of pages that may connect. Read for each request, because members' URLs become known as they connect. */
  readonly origins: () => readonly string[];
  /**
   * Returns the origins of the members' client ports if the application serves pages there, from routes or a static
   * site. Otherwise null.
   */
  readonly routeOrigins?: () => readonly string[] | null;
  /**
   * Returns the allowed origins if only this machine can reach the node, as under `kimberlite dev`. A development
   * server at such an origin, such as Vite, may proxy requests to the node.
   */
  readonly localOrigins?: () => readonly string[];
}

export interface OriginProblem {
  readonly header: 'host' | 'origin';
  readonly message: string;
}

/** The name in a Host header, without port and brackets; undefined when there is none or it is malformed. */
function hostOf(header: string | undefined): string | undefined {
  if (header === undefined || header === '' || /[/@\\\s]/.test(header)) return undefined;
  const url = `http://${header}`;
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, '').replace(/\.$/, '') : undefined;
}

/**
 * Normalizes a configured host name so that it compares equal to the result of `hostOf`. An IPv6 address has many
 * spellings, and a DNS name may end in a dot.
 */
const canonicalHost = (name: string): string =>
  hostOf(name.includes(':') && !name.startsWith('[') ? `[${name}]` : name) ?? name.toLowerCase();

/** The same page is reached under several loopback names; they count as one. */
function canonicalOrigin(origin: string): string {
  if (!URL.canParse(origin)) return origin;
  const url = new URL(origin);
  const host = url.hostname.replace(/^\[|\]$/g, '');
  return isLoopback(host) ? `${url.protocol}//localhost:${url.port}` : url.origin;
}

/** The scheme that the caller has used, also if a proxy ends its TLS. */
export const schemeOf = (headers: IncomingHttpHeaders, isEncrypted: boolean): 'http' | 'https' =>
  isEncrypted || headers['x-forwarded-proto'] === 'https' ? 'https' : 'http';

export class OriginCheck {
  private hosts: ReadonlySet<string> = new Set();
  /** Caches the last parsed Host header. Nearly all requests have the same one, and parsing it is slow. */
  private lastHost: { readonly header?: string | undefined; readonly host?: string | undefined } = {};
  private lastOwnOrigin: string | undefined;
  private readonly origins: () => readonly string[];
  private readonly routeOrigins: OriginCheckOptions['routeOrigins'];
  private readonly localOrigins: OriginCheckOptions['localOrigins'];

  constructor(options: OriginCheckOptions) {
    this.setHosts(options.hosts);
    this.origins = options.origins;
    this.routeOrigins = options.routeOrigins;
    this.localOrigins = options.localOrigins;
  }

  setHosts(hosts: readonly string[]): void {
    this.hosts = new Set(hosts.map(canonicalHost));
    this.lastOwnOrigin = undefined;
  }

  /** Why the client port refuses a request with these headers, or null. */
  problem(headers: IncomingHttpHeaders, localAddress: string | undefined, isEncrypted = false): OriginProblem | null {
    const { host, origin } = headers;
    if (!this.hostAllowed(host, localAddress)) {
      return {
        header: 'host',
        message: `host "${host ?? ''}" is not allowed; add it to allowedHosts if it names this node`,
      };
    }
    if (this.originAllowed(origin) || this.isFromRoute(String(origin), host, schemeOf(headers, isEncrypted)))
      return null;
    // Accept `Origin: null` if the browser marks the request as same-origin. The site's own pages send that origin
    // under `Referrer-Policy: no-referrer`, and no page can forge `Sec-Fetch-Site`.
    if (origin === 'null' && headers['sec-fetch-site'] === 'same-origin' && this.routeOrigins?.() != null) return null;
    return { header: 'origin', message: `origin ${origin} is not allowed; add it to allowedOrigins if you trust it` };
  }

  /** Whether a route or the site has served the page, under this request's host name or on any member. */
  private isFromRoute(origin: string, host: string | undefined, scheme: string): boolean {
    // Refuse an http:// origin on an HTTPS request. A network attacker can forge an unencrypted page, which must not
    // use the encrypted site's cookies.
    if (scheme === 'https' && !origin.startsWith('https:')) return false;
    const members = this.routeOrigins?.() ?? null;
    if (members === null) return false;
    return [`http://${host}`, `https://${host}`, ...members].map(canonicalOrigin).includes(canonicalOrigin(origin));
  }

  /**
   * The origin of a request's URL, if handlers may safely build links from it. `hostAllowed` is not enough for that,
   * because it lets a caller choose any port, and loopback.
   */
  ownOrigin({ origin, host, port }: URL, localPort: number | undefined): string | undefined {
    if (origin === this.lastOwnOrigin) return origin;
    const name = hostOf(host) ?? '';
    const isNamed = this.hosts.has(name) && !isLoopback(name) && (port === '' || Number(port) === localPort);
    const isOwn = isNamed || this.routeOrigins?.()?.map(canonicalOrigin).includes(canonicalOrigin(origin));
    if (isOwn) return (this.lastOwnOrigin = origin);
    // Try both schemes, because the local server that serves the page may use another scheme than the node.
    const local = this.localOrigins?.().map(canonicalOrigin) ?? [];
    return [origin, `http://${host}`, `https://${host}`].find((each) => local.includes(canonicalOrigin(each)));
  }

  /**
   * Whether a Host header names this node. `localAddress`, the IP address at which the connection arrived, counts as
   * one of its names.
   */
  hostAllowed(header: string | undefined, localAddress: string | undefined): boolean {
    if (header !== this.lastHost.header) this.lastHost = { header, host: hostOf(header) };
    const { host } = this.lastHost;
    if (host === undefined) return false;
    return this.hosts.has(host) || isLoopback(host) || host === localAddress?.replace(/^::ffff:/, '');
  }

  /** A request without an origin is allowed: it does not come from a web page. */
  originAllowed(origin: string | undefined): boolean {
    if (origin === undefined) return true;
    const canonical = canonicalOrigin(origin);
    return this.origins().some((allowed) => canonicalOrigin(allowed) === canonical);
  }
}
