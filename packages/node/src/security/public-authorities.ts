import { readFileSync } from 'node:fs';
import { rootCertificates } from 'node:tls';

function extraAuthorities(): string {
  try {
    return readFileSync(process.env['NODE_EXTRA_CA_CERTS'] ?? '', 'utf8');
  } catch {
    // The variable is unset, or its file is unreadable, which Node.js has already reported.
    return '';
  }
}

let latest: { readonly own: string; readonly all: string } | undefined;

/**
 * Adds the CAs that Node trusts by default to a PEM text. A connection that is given any CA otherwise trusts none of
 * them.
 */
export function andPublicAuthorities(own: string): string {
  if (latest?.own !== own) latest = { own, all: [own, ...rootCertificates, extraAuthorities()].join('\n') };
  return latest.all;
}
