import { connect } from 'node:net';
import type { Address } from '../config/address.ts';
import { handshakeTimeoutMs } from '../network/socket-limits.ts';
import type { PeerNames } from './peer-names.ts';

/** Time for a connection that was merely reset to come back: about three redials. */
export const probeDelayMs = 60;
/** A connection that is back within this time was interrupted, because a process takes longer to restart. */
export const interruptionMaxMs = 300;
/**
 * After a connection to a peer was briefly interrupted, the peer is not probed for this long. Only the heartbeat
 * timeout can then declare it dead.
 */
export const distrustMs = 30_000;

export interface ExitProbeOptions {
  readonly names: Pick<PeerNames, 'resolve'>;
  /** Every address where the peer's port may be. */
  readonly addresses: () => readonly Address[];
  readonly exited: () => void;
}

/**
 * Distinguishes a peer whose process has ended from a broken connection. If the process has ended, its machine refuses
 * new connections. A lost machine, a partition and a proxy that accepts connections do not, and are left to the
 * heartbeat timeout. A firewall can refuse too, so refusals do not count on a link that was recently interrupted.
 */
export class ExitProbe {
  private readonly options: ExitProbeOptions;
  private outage: { readonly sinceMs: number; readonly over: AbortController } | null = null;
  private distrustedUntilMs = 0;

  constructor(options: ExitProbeOptions) {
    this.options = options;
  }

  /** An accepted connection has ended. Calls `exited` at most once for it. */
  disconnected(): void {
    this.cancel();
    this.outage = { sinceMs: performance.now(), over: new AbortController() };
    if (this.outage.sinceMs < this.distrustedUntilMs) return;
    const { signal } = this.outage.over;
    const timer = setTimeout(() => void this.probe(signal), probeDelayMs);
    signal.addEventListener('abort', () => clearTimeout(timer));
  }

  connected(): void {
    const nowMs = performance.now();
    if (this.outage !== null && nowMs - this.outage.sinceMs < interruptionMaxMs)
      this.distrustedUntilMs = nowMs + distrustMs;
    this.cancel();
  }

  cancel(): void {
    this.outage?.over.abort();
    this.outage = null;
  }

  private async probe(signal: AbortSignal): Promise<void> {
    const refusals = await Promise.all(this.options.addresses().map((address) => this.refuses(address, signal)));
    if (refusals.length > 0 && refusals.every(Boolean) && !signal.aborted) this.options.exited();
  }

  private refuses({ host, port }: Address, signal: AbortSignal): Promise<boolean> {
    return new Promise((resolve) =>
      this.options.names.resolve(host, (resolved) => {
        if (!resolved.ok || signal.aborted) return resolve(false);
        const socket = connect({ host, port, signal, timeout: handshakeTimeoutMs, ...resolved.value });
        socket.on('connect', () => socket.destroy());
        socket.on('timeout', () => socket.destroy());
        socket.on('error', (error) => resolve(isRefusal(error)));
        socket.on('close', () => resolve(false));
      }),
    );
  }
}

/** Errors for an address family that this machine lacks, such as `localhost` over IPv6 in a container. */
const unusableCodes: readonly unknown[] = ['EADDRNOTAVAIL', 'EAFNOSUPPORT', 'ENETUNREACH'];

/**
 * Whether the connection was refused at every usable address. A name with several addresses fails with an error for
 * each.
 */
function isRefusal(error: Error): boolean {
  const errors: readonly NodeJS.ErrnoException[] = error instanceof AggregateError ? error.errors : [error];
  const tried = errors.filter(({ code }) => !unusableCodes.includes(code));
  return tried.length > 0 && tried.every(({ code }) => code === 'ECONNREFUSED');
}
