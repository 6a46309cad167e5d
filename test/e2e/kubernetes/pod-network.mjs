// Preloaded into the processes of a test's pods. It gives each pod a loopback address in place of 0.0.0.0, and resolves
// the pods' names without the system's resolver.
import dns from 'node:dns';
import { isIP } from 'node:net';

const { TEST_POD_ADDRESS: own = '127.0.0.1', TEST_POD_NETWORKS: networks = '{}' } = process.env;
/** The first three bytes of the addresses of each release. */
const prefixes = new Map(Object.entries(JSON.parse(networks)));

/** @param {string} host */
function addressOf(host) {
  if (host === '0.0.0.0') return own;
  if (isIP(host) === 4 && host.startsWith('127.')) return host;
  const [, release, index] = /^([a-z-]+)-(\d)\.\1(\.|$)/.exec(host) ?? [];
  return prefixes.has(release) ? `${prefixes.get(release)}.${Number(index) + 1}` : null;
}

dns.lookup = (host, options, done = options) => {
  const address = addressOf(host);
  if (address === null) process.nextTick(done, Object.assign(new Error(`${host} is unknown`), { code: 'ENOTFOUND' }));
  else if (options.all) process.nextTick(done, null, [{ address, family: 4 }]);
  else process.nextTick(done, null, address, 4);
};
