import { Gauge, type Registry } from 'prom-client';
import { explain } from '../metrics/metric-help.ts';

/** Measurements of the connection to one replica. */
export interface PeerFigures {
  /** The latest round trip of a ping, including its wait behind queued frames. Null while the connection is down. */
  readonly roundTripMs: number | null;
  /** Bytes that wait in this process to be sent. */
  readonly queuedBytes: number;
}

/** Registers gauges that read the figures at each scrape. */
export function watchPeerFigures(registry: Registry, read: () => ReadonlyMap<number, PeerFigures>): void {
  const watch = (name: string, pick: (figures: PeerFigures) => number | null): Gauge =>
    new Gauge({
      name: `kimberlite_${name}`,
      help: explain(name),
      labelNames: ['peer'],
      registers: [registry],
      collect() {
        this.reset();
        for (const [peer, figures] of read()) {
          const value = pick(figures);
          if (value !== null) this.labels(String(peer)).set(value);
        }
      },
    });
  watch('peer_round_trip_seconds', ({ roundTripMs }) => (roundTripMs === null ? null : roundTripMs / 1000));
  watch('peer_queue_bytes', ({ queuedBytes }) => queuedBytes);
}
