import { awaitsDnsText, type ChangingAuthorities, lookupWaitMaxMs, type Platform } from './socket.ts';

// A browser keeps certificates and DNS to itself, so its bundles get `browser-ca-and-dns.ts` (`browser` in
// package.json).

/** Returns a dial that trusts `tls.ca`, and its source if that is a function. */
export function trusting(
  { dial, followAuthorities, parseAuthorities }: Platform,
  tls: { readonly ca?: unknown } = {},
  invalid: (problem: string) => TypeError,
): [Platform['dial'], (ChangingAuthorities | undefined)?] {
  if (typeof tls !== 'object' || tls === null || Object.keys(tls).some((name) => name !== 'ca')) {
    throw invalid("tls must be an object whose only option is ca, such as { ca: readFileSync('ca.pem') }");
  }
  const { ca } = tls;
  if (typeof ca === 'function') {
    const authorities = followAuthorities?.(ca as () => unknown);
    return [authorities?.dialling(dial) ?? dial, authorities];
  }
  const parsed = ca === undefined ? undefined : parseAuthorities?.(ca);
  if (parsed?.ok === false) throw invalid(`tls.ca is ${parsed.error}`);
  return [(endpoint, listener) => dial(endpoint, listener, parsed?.value)];
}

/**
 * Returns a function that says how much of a wait does not count towards the connect timeout, because a DNS lookup is
 * still running. It allows up to `lookupWaitMaxMs` in all.
 */
export function dnsAllowance(
  { awaitsDns }: Platform,
  endpoints: readonly string[],
): ((waitMs: number) => number) | null {
  let leftMs = lookupWaitMaxMs;
  return (waitMs) => {
    if (leftMs <= 0 || !endpoints.some(awaitsDns)) return 0;
    leftMs -= waitMs;
    return waitMs;
  };
}

/**
 * Adds what a session cannot see, a failing `tls.ca` function or an unfinished DNS lookup, to its reasons why no
 * endpoint has answered.
 */
export function withLocalTroubles(
  troubles: readonly string[],
  { platform, authorities }: { readonly platform: Platform; readonly authorities?: ChangingAuthorities | undefined },
  endpoints: readonly string[],
): readonly string[] {
  if (authorities?.isEmpty && authorities.problem !== null) return [authorities.problem];
  return [...endpoints.filter(platform.awaitsDns).map((endpoint) => `${endpoint}: ${awaitsDnsText}`), ...troubles];
}
