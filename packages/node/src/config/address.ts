import { err, ok, type Result } from '@kimberlite/base';

/** A host and TCP port. An IPv6 host has no brackets. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

export type PortKey = 'client' | 'peer' | 'admin';

const hostName = /^(?=.{1,253}$)[a-z0-9_]([a-z0-9_-]{0,62}[a-z0-9_])?(\.[a-z0-9_]([a-z0-9_-]{0,62}[a-z0-9_])?)*\.?$/i;
const ipv6 = /^[0-9a-f:.]+$/i;

/** Connections are dialled by URL, so the host must be valid in one. 10.0.0.256 is not. */
const isHost = (host: string, bracketed: boolean): boolean =>
  bracketed ? ipv6.test(host) && URL.canParse(`ws://[${host}]`) : hostName.test(host) && URL.canParse(`ws://${host}`);

/** Parses `host:port` or `[ipv6]:port`. The error text completes the sentence "The address is …". */
export function parseAddress(text: string): Result<Address, string> {
  if (/^[a-z]+:\/\//i.test(text)) return err('a URL instead of "host:port"');
  const match = /^(?:\[([^\]]*)\]|([^:]*)):(\d{1,5})$/.exec(text);
  if (match === null) {
    if (/^\d+$/.test(text)) return err('a port without a host');
    if (!text.includes(':')) return err('missing a port');
    return err('not of the form "host:port" (an IPv6 address goes in brackets)');
  }
  const host = match[1] ?? match[2] ?? '';
  const port = Number(match[3]);
  if (port > 65_535) return err(`out of range: port ${port} exceeds 65535`);
  if (!isHost(host, match[1] !== undefined))
    return err(host === '' ? 'missing a host' : `invalid: "${host}" is not a host name or IP address`);
  return ok({ host: host.toLowerCase(), port });
}

/** Formats an address as `host:port` or `[ipv6]:port`. */
export const formatAddress = ({ host, port }: Address): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;

/** Whether the host means "all interfaces". Such an address cannot be advertised. */
export const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '::';

/** Names and addresses that never leave this machine. */
export const isLoopback = (host: string): boolean =>
  host === 'localhost' ||
  host.endsWith('.localhost') ||
  host === '::1' ||
  /^127(\.\d{1,3}){3}$/.test(host) ||
  /^::ffff:127(\.\d{1,3}){3}$/.test(host);

/** The address at which to dial a bound port: a wildcard becomes the loopback address. */
export const reachable = (bound: Address): Address =>
  isWildcard(bound.host) ? { host: bound.host === '::' ? '::1' : '127.0.0.1', port: bound.port } : bound;
