import dns from 'node:dns';
import { isIP } from 'node:net';
import { NameResolver, ok, err, type Result, slowLookupMs, type SocketLookup, socketLookup } from '@kimberlite/base';
import type { Logger } from '@kimberlite/host';
import { LogThrottle } from '../logging/log-throttle.ts';

/** Resolves peer addresses ahead of a dial, so that the lookup does not count against the handshake timeout. */
export class PeerNames {
  private readonly resolver: NameResolver;

  constructor(logger: Logger) {
    const logged = new LogThrottle();
    const message = `slow DNS: a lookup is taking more than ${slowLookupMs} ms; check the resolver, or use IP addresses in \`replicas\``;
    this.resolver = new NameResolver({
      lookup: (host, done) => dns.lookup(host, { all: true }, done),
      after: (delayMs, fire) => {
        const timer = setTimeout(fire, delayMs).unref();
        return () => clearTimeout(timer);
      },
      slow: (host) => {
        if (logged.shouldLog(host)) logger.write('warn', message, { host });
      },
    });
  }

  isStalled(host: string): boolean {
    return this.resolver.isStalled(host);
  }

  /** Yields socket options that connect to `host` without another lookup, or the reason why there are none. */
  resolve(host: string, done: (options: Result<{ readonly lookup?: SocketLookup }, string>) => void): void {
    if (isIP(host) !== 0) return done(ok({}));
    this.resolver.resolve(host, (error, addresses) => {
      if (error !== null) return done(err(`DNS lookup of ${host} failed: ${error.code ?? error.message}`));
      done(ok({ lookup: socketLookup((_host, answer) => process.nextTick(answer, null, addresses)) }));
    });
  }
}
