import type { Metrics } from '@kimberlite/host';
import type { StatusRow } from '@kimberlite/wire';
import { Counter, Gauge, Registry } from 'prom-client';
import { collectProcessMetrics } from './process-metrics.ts';

/** What a scrape shows of the replica itself. */
export interface ReplicaFigures {
  readonly role: string | null;
  readonly status: string;
  readonly view: number;
  readonly op: number;
  readonly commit: number;
  readonly applied: number;
  readonly checkpoint: number;
  readonly hasUnfinishedWork: boolean;
  readonly clockOffsetUs: number | null;
  readonly diskUsedBytes: number;
  readonly divergence: { readonly op: number; readonly untilOp: number } | null;
  readonly diskRoom: 'enough' | 'little' | 'none';
}

const statuses = ['normal', 'view-change', 'recovering', 'recovering-head', 'quarantined'] as const;

/** A count, and how it is told apart from others of its name. */
interface Tally {
  readonly labels: Readonly<Record<string, string>>;
  value: number;
}

/**
 * Prometheus metrics of one node, all named `kimberlite_…` beside prom-client's `process_` and `nodejs_` ones.
 * Counting is an addition: prom-client, which hashes labels at each step, sees the sums at a scrape.
 */
export class NodeMetrics implements Metrics {
  readonly registry = new Registry();
  /** By name, then by label value ('' where there is no label). */
  private readonly tallies = new Map<string, Map<string, Tally>>();
  private readonly gauges = new Map<string, Gauge>();

  constructor(options: { readonly defaults: boolean } = { defaults: true }) {
    if (options.defaults) collectProcessMetrics(this.registry);
    for (const name of fromZero) this.count(name, 0);
  }

  readonly count = (name: string, by: number): void => {
    this.tally(name, '', null).value += by;
  };

  readonly gauge = (name: string, value: number): void => {
    let gauge = this.gauges.get(name);
    if (gauge === undefined) {
      gauge = new Gauge({ name: `kimberlite_${name}`, help: explain(name), registers: [this.registry] });
      this.gauges.set(name, gauge);
    }
    gauge.set(value);
  };

  countPeer(name: string, peer: string, by: number): void {
    this.tally(name, peer, 'peer').value += by;
  }

  /** Rare events told apart by a reason from a fixed list. */
  countReason(name: string, reason: string): void {
    this.tally(name, reason, 'reason').value += 1;
  }

  countResponse(status: number): void {
    this.tally('http_responses_total', String(status), 'status').value += 1;
  }

  /** Reads who belongs to the cluster now: one that was removed is not one without a connection. */
  watchPeers(connected: () => ReadonlyMap<number, boolean>): void {
    new Gauge({
      name: 'kimberlite_peer_connected',
      help: '1 while the connection to that replica is up and both sides have accepted it',
      labelNames: ['peer'],
      registers: [this.registry],
      collect() {
        this.reset();
        for (const [peer, isConnected] of connected()) this.labels(String(peer)).set(isConnected ? 1 : 0);
      },
    });
  }

  /** Reads the replica at each scrape, so that nothing is paid between scrapes. */
  watchReplica(read: () => ReplicaFigures | undefined): void {
    const { gauge, gauges } = this;
    // Registered before the others, whose values it sets: a scrape reads them in that order.
    new Gauge({
      name: 'kimberlite_replica_status',
      help: '1 for the current status of the replica',
      labelNames: ['status'],
      registers: [this.registry],
      collect() {
        const figures = read();
        gauge('replica_up', figures === undefined ? 0 : 1);
        if (figures === undefined) return;
        for (const name of statuses) this.labels(name).set(name === figures.status ? 1 : 0);
        gauge('replica_is_primary', figures.role === 'primary' ? 1 : 0);
        gauge('replica_view', figures.view);
        gauge('replica_op', figures.op);
        gauge('replica_commit_op', figures.commit);
        gauge('replica_applied_op', figures.applied);
        gauge('replica_checkpoint_op', figures.checkpoint);
        gauge('unfinished_work', figures.hasUnfinishedWork ? 1 : 0);
        gauge('disk_used_bytes', figures.diskUsedBytes);
        const { divergence } = figures;
        gauge('replica_diverged_op', divergence?.op ?? 0);
        gauge('replica_heal_ops', divergence === null ? 0 : Math.max(0, divergence.untilOp - figures.applied));
        gauge('disk_low', figures.diskRoom === 'enough' ? 0 : 1);
        gauge('disk_full', figures.diskRoom === 'none' ? 1 : 0);
        // No value rather than an old one: a clock that is far off has none.
        if (figures.clockOffsetUs === null) gauges.get('clock_offset_seconds')?.remove();
        else gauge('clock_offset_seconds', figures.clockOffsetUs / 1_000_000);
      },
    });
    // So that the first scrape already has them all.
    for (const name of Object.keys(replicaHelp)) gauge(name, 0);
  }

  /** Adds a gauge that is read at each scrape. */
  watchGauge(name: string, read: () => number): void {
    new Gauge({
      name: `kimberlite_${name}`,
      help: explain(name),
      registers: [this.registry],
      collect() {
        this.set(read());
      },
    });
  }

  /** Reads quorum contact, lag, warnings and the heap at each scrape. */
  watchHealth(
    read: () => StatusRow,
    heap: { readonly limitBytes: number; readonly liveBytes: number; readonly memoryLimitBytes: number },
  ): void {
    const { gauge } = this;
    // Registered before the gauges that it sets, as in `watchReplica`.
    new Gauge({
      name: 'kimberlite_warning',
      help: '1 for each warning that `kimberlite status` shows for this replica',
      labelNames: ['code'],
      registers: [this.registry],
      collect() {
        const { health, warnings = [], voters } = read();
        this.reset();
        for (const { code } of warnings) this.labels(code).set(1);
        gauge('replica_has_quorum', health?.hasQuorum ? 1 : 0);
        gauge('replica_caught_up', health?.isCaughtUp ? 1 : 0);
        gauge('replica_lag_ops', health?.lag ?? 0);
        gauge('cluster_voters', voters.length);
        gauge('cluster_can_commit', health?.writes?.problem === null ? 1 : 0);
        gauge('cluster_can_lose', health?.writes?.canLose ?? 0);
        gauge('heap_limit_bytes', heap.limitBytes);
        gauge('heap_live_bytes', heap.liveBytes);
        gauge('memory_limit_bytes', heap.memoryLimitBytes);
      },
    });
    for (const name of Object.keys(healthHelp)) gauge(name, 0);
    this.count('heap_refusals_total', 0);
  }

  private tally(name: string, value: string, label: 'peer' | 'reason' | 'status' | null): Tally {
    const known = this.tallies.get(name)?.get(value);
    if (known !== undefined) return known;
    const made: Tally = { labels: label === null ? {} : { [label]: value }, value: 0 };
    const siblings = this.tallies.get(name) ?? this.register(name, label);
    siblings.set(value, made);
    return made;
  }

  private register(name: string, label: 'peer' | 'reason' | 'status' | null): Map<string, Tally> {
    const tallies = new Map<string, Tally>();
    this.tallies.set(name, tallies);
    new Counter({
      name: `kimberlite_${name}`,
      help: explain(name),
      labelNames: label === null ? [] : [label],
      registers: [this.registry],
      collect() {
        this.reset();
        for (const { labels, value } of tallies.values()) this.inc(labels, value);
      },
    });
    return tallies;
  }
}

/** There before anything is counted: without the second, a difference to it is nothing, and an alert on that never fires. */
const fromZero = [
  'damage_found_total',
  'damage_repaired_total',
  'divergences_total',
  'access_denied_total',
  'authentication_failures_total',
  'anonymous_logins_total',
] as const;

const replicaHelp: Readonly<Record<string, string>> = {
  replica_up: '1 once the log is open and the replica runs',
  replica_is_primary: '1 while this replica is the primary of its view',
  replica_view: 'current view of this replica',
  replica_op: 'highest op in the log',
  replica_commit_op: 'highest op known to be committed',
  replica_applied_op: 'highest op the state machine has executed',
  replica_checkpoint_op: 'op of the newest durable checkpoint',
  unfinished_work: '1 while an index or a projection is being built (see $indexes and $projections)',
  replica_diverged_op: 'op at which divergence was detected, while this replica is quarantined; otherwise 0',
  replica_heal_ops: 'ops a quarantined replica has yet to replay; otherwise 0',
  disk_used_bytes: 'bytes the log takes up in the data directory',
  disk_low: '1 while there is not enough disk space for the next log file',
  disk_full: '1 while writes wait for disk space; a primary also refuses new writes',
};

const healthHelp: Readonly<Record<string, string>> = {
  replica_has_quorum: '1 while this replica exchanges messages with a replication quorum that includes the primary',
  replica_caught_up: '1 while this replica has applied what the primary had committed a moment ago',
  replica_lag_ops: 'ops that this replica knows to be committed and has not applied',
  cluster_voters: 'voting replicas in the group',
  cluster_can_commit: '1 on the primary while writes can commit; 0 on other replicas',
  cluster_can_lose: 'on the primary, how many more voters may fail while writes go on; 0 on other replicas',
  heap_limit_bytes: 'heap that long-lived data can use before the process aborts',
  heap_live_bytes: 'heap in use after the last major garbage collection',
  memory_limit_bytes: 'memory of the container or machine',
};

const otherHelp: Readonly<Record<string, string>> = {
  ...healthHelp,
  access_denied_total: 'operations refused because the token does not allow them or is revoked',
  authentication_failures_total: 'connections and admin requests with a missing, invalid or expired token',
  anonymous_logins_total: 'connections and admin requests accepted without a token',
  tls_certificate_expiry_timestamp_seconds:
    'when the first certificate in use expires, including its CA; absent without TLS',
  heap_refusals_total: 'requests refused because a replica would run out of heap or memory',
  clock_jump_seconds: 'how far an ignored jump has put the wall clock ahead of log time; otherwise 0',
  log_time_ahead_seconds: 'how far log time is ahead of the wall clock, if by more than a minute; otherwise 0',
  clock_offset_seconds:
    "offset of this machine's clock from the time that a majority agrees on; absent without such agreement",
  peer_frames_sent_total: 'frames handed to the connection to that replica',
  peer_bytes_sent_total: 'bytes handed to the connection to that replica',
  peer_frames_received_total: 'frames received from that replica',
  peer_frames_dropped_total: 'frames not sent because the connection was down or its queue full',
  peer_dials_total: 'attempts to connect to that replica',
  peer_refusals_total: 'connections between replicas that one side refused, by reason',
  client_connections: 'client connections now open',
  client_connections_forwarded: 'client connections that this node now forwards to another replica',
  http_responses_total: 'responses of the HTTP API on the client port, by status',
  client_frames_received_total: 'frames received from clients',
  client_frames_sent_total: 'frames sent to clients',
  client_bytes_sent_total: 'bytes sent to clients',
  client_refusals_total: 'client connections refused or closed by this node, by reason',
  peer_frames_bad_total: 'frames from replicas that were corrupt or invalid',
  client_frames_bad_total: 'frames from clients that were corrupt or invalid',
  damage_found_total: 'damaged items found in the data directory',
  damage_repaired_total: 'damaged items repaired in the data directory',
  scrub_passes_total: 'completed scrubs of the data directory',
  scrub_read_bytes_total: 'bytes read by the scrubber',
  prepares_dropped_total: 'incoming prepares dropped because the disk could not keep up',
  ops_applied_total: 'ops the state machine has executed since the start, replayed ones included',
  divergences_total: 'times this replica was found to have diverged since the start',
  alerts_total: 'alerts raised by committed commands',
  rows_expired_total: 'rows that expired while this replica was the primary',
  rows_expired_late_seconds_total: 'total delay between the expiry time of rows and their deletion',
};

/** Every name a scrape may show, without the prefix; what is written about metrics elsewhere is held to it. */
export const metricNames: readonly string[] = [
  ...Object.keys(replicaHelp),
  ...Object.keys(otherHelp),
  'replica_status',
  'peer_connected',
  'warning',
];

const explain = (name: string): string => replicaHelp[name] ?? otherHelp[name] ?? name.replaceAll('_', ' ');
