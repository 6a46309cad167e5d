import { isIP, isIPv6 } from 'node:net';
import { domainToASCII } from 'node:url';
import { parseAddress } from '@kimberlite/node';

/**
 * Normalizes a host name or IP address to the form that a TLS client compares with a certificate. Returns null if a
 * client could not connect to it.
 */
export function canonicalHost(text: string): string | null {
  const bare = text.replace(/^\[(.*)\]$/, '$1');
  if (isIPv6(bare)) {
    const host = domainToASCII(`[${bare}]`).slice(1, -1);
    return host === '' || host === '::' ? null : host;
  }
  if (/[/\\?#%\s]/.test(text)) return null;
  const host = domainToASCII(text).replace(/\.$/, '');
  // Refuse an IPv4 address that URL parsing has rewritten, such as "3" or "010.0.0.1", and the wildcard address.
  if (isIP(host) !== 0 && (host !== text || host === '0.0.0.0')) return null;
  return parseAddress(`${host}:1`).ok ? host : null;
}
