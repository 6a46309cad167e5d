/**
 * Turns `ws:` into `wss:` and `http:` into `https:`. A node that is migrating to TLS advertises plain-text URLs for
 * ports that accept both.
 */
export const withTls = (url: string): string =>
  url.replace(/^(ws|http)s?:/i, (_, scheme: string) => `${scheme.toLowerCase()}s:`);
