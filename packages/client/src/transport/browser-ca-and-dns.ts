import type * as onNode from './ca-and-dns.ts';

/** It never calls a `tls.ca` function, so one that reads a file does not keep a page from connecting. */
export const trusting: typeof onNode.trusting = ({ dial }) => [dial];
export const dnsAllowance: typeof onNode.dnsAllowance = () => null;
export const withLocalTroubles: typeof onNode.withLocalTroubles = (troubles) => troubles;
