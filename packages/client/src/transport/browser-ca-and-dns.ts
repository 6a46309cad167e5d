import type * as onNode from './ca-and-dns.ts';

/**
 * The browser's version ignores `tls.ca`. It never calls a function given there, which might try to read a file and
 * keep the page from connecting.
 */
export const trusting: typeof onNode.trusting = ({ dial }) => [dial];
export const dnsAllowance: typeof onNode.dnsAllowance = () => null;
export const withLocalTroubles: typeof onNode.withLocalTroubles = (troubles) => troubles;
