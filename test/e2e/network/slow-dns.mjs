// Preloaded with --import: every name under .test resolves to loopback after five seconds.
import dns from 'node:dns';

const { lookup } = dns;
dns.lookup = (host, ...rest) =>
  host.endsWith('.test') ? setTimeout(lookup, 5000, '127.0.0.1', ...rest) : lookup(host, ...rest);
