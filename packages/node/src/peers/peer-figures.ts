import { Gauge, type Registry } from 'prom-client';

/** Measurements of the connection to one replica. */
export interface PeerFigures {
  /** The latest round trip of a ping, including its wait behind queued frames. Null while the connection is down. */
  readonly roundTripMs: number | null;
  /** Bytes that wait in this process to be sent. */
  readonly queuedBytes: number;
}

/** Registers gauges that read the figures at each scrape. */
export function watchPeerFigures(registry: Registry, read: () => ReadonlyMap<number, PeerFigures>): void {
  const watch = (name: string, help: string, pick: (figures: PeerFigures) => number | null): Gauge =>
    new Gauge({
      name,
      help,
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
  watch(
    'kimberlite_peer_round_trip_seconds',
    'latest round trip to that replica; absent while the connection is down',
    ({ roundTripMs }) => (roundTripMs === null ? null : roundTripMs / 1000),
  );
  watch('kimberlite_peer_queue_bytes', 'bytes waiting to be sent to that replica', ({ queuedBytes }) => queuedBytes);
}
