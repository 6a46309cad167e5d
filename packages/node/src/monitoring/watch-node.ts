import { membersOf, type ReplicaStatus } from '@kimberlite/vsr';
import type { DiskStatus } from '@kimberlite/host';
import type { StatusRow } from '@kimberlite/wire';
import type { NodeParts } from './node-parts.ts';
import { stateSize } from './state-size.ts';
import { countFailedTimers, countRetryingTimers } from './timer-warning.ts';

/** Gauges by name, each computed from the same source. */
type Gauges<Source> = Readonly<Record<string, (source: Source) => number | boolean>>;

const statuses = ['normal', 'view-change', 'recovering', 'recovering-head', 'quarantined'] as const;

const replicaGauges: Gauges<ReplicaStatus & DiskStatus> = {
  replica_up: () => true,
  replica_is_primary: ({ role }) => role === 'primary',
  replica_view: ({ view }) => view,
  replica_op: ({ op }) => op,
  replica_commit_op: ({ commit }) => commit,
  replica_applied_op: ({ applied }) => applied,
  replica_checkpoint_op: ({ checkpoint }) => checkpoint,
  replica_diverged_op: ({ divergence }) => divergence?.op ?? 0,
  replica_heal_ops: ({ divergence, applied }) => Math.max(0, (divergence?.untilOp ?? 0) - applied),
  pipeline_ops: ({ op, commit }) => Math.max(0, op - commit),
  unfinished_work: ({ hasUnfinishedWork }) => hasUnfinishedWork,
  disk_used_bytes: ({ diskUsedBytes }) => diskUsedBytes,
  disk_low: ({ diskRoom }) => diskRoom !== 'enough',
  disk_full: ({ diskRoom }) => diskRoom === 'none',
};

const healthGauges: Gauges<NonNullable<StatusRow['health']>> = {
  replica_has_quorum: ({ hasQuorum }) => hasQuorum,
  replica_caught_up: ({ isCaughtUp }) => isCaughtUp,
  replica_lag_ops: ({ lag }) => lag,
  cluster_can_commit: ({ writes }) => writes?.problem === null,
  cluster_can_lose: ({ writes }) => writes?.canLose ?? 0,
};

/** Registers the metrics that are read from the node at each scrape, and so cost nothing between scrapes. */
export function watchNode(parts: NodeParts): void {
  watchReplica(parts);
  watchCapacity(parts);
  watchQueues(parts);
}

function watchReplica({ host, metrics, peers }: NodeParts): void {
  // Registers gauges that share one source. Each reads 0 until the replica has booted.
  const watch = <Source>(gauges: Gauges<Source>, read: () => Source | undefined): void => {
    for (const [name, valueOf] of Object.entries(gauges)) {
      metrics.watchGauge(name, () => {
        const source = read();
        return source === undefined ? 0 : Number(valueOf(source));
      });
    }
  };
  metrics.watchLabelled('replica_status', 'status', () => {
    const current = host.status()?.status;
    return current === undefined ? [] : statuses.map((status) => [status, Number(status === current)]);
  });
  watch(replicaGauges, () => host.status());
  watch(healthGauges, () => host.health());
  metrics.watchGauge('cluster_voters', () => host.group().voters.length);
  metrics.watchGauge('clock_offset_seconds', () => {
    const offsetUs = host.status()?.clockOffsetUs ?? null;
    return offsetUs === null ? null : offsetUs / 1_000_000;
  });
  metrics.watchLabelled('warning', 'code', () => (host.statusRow().warnings ?? []).map(({ code }) => [code, 1]));
  metrics.watchLabelled('peer_connected', 'peer', () =>
    [...peers.connections(membersOf(host.group()))].map(([peer, isConnected]) => [peer, Number(isConnected)]),
  );
}

function watchCapacity(parts: NodeParts): void {
  const { heap, host, metrics } = parts;
  metrics.watchGauge('state_bytes', () => stateSize(parts)?.usedBytes ?? null);
  metrics.watchGauge('state_reclaimable_bytes', () => stateSize(parts)?.reclaimableBytes ?? null);
  metrics.watchGauge('state_budget_bytes', () => stateSize(parts)?.budgetBytes ?? null);
  metrics.watchGauge('timers_retrying', () => countRetryingTimers(parts));
  metrics.watchGauge('timers_failed', () => countFailedTimers(parts));
  metrics.watchGauge('disk_free_bytes', () => host.spareSpace.freeBytes ?? null);
  metrics.watchGauge('disk_spare_bytes', () => host.spareSpace.bytes ?? null);
  metrics.watchGauge('heap_limit_bytes', () => heap.limitBytes);
  metrics.watchGauge('heap_live_bytes', () => heap.liveBytes);
  metrics.watchGauge('memory_limit_bytes', () => heap.memoryLimitBytes);
}

function watchQueues({ directory: { meter }, host, metrics }: NodeParts): void {
  metrics.watchLabelled('requests_waiting', 'kind', () => {
    const replica = host.inspect();
    if (replica === undefined) return [];
    const { queries, positionQueries, answering } = replica.reading;
    return [
      ['write', replica.intake.queuedCount],
      ['read', queries.size + positionQueries.size + answering.count + answering.running.size],
    ];
  });
  if (meter === undefined) return;
  metrics.watchGauge('disk_writes_pending', () => meter.pendingWrites);
  metrics.watchCounter('disk_writes_total', () => meter.completedWrites);
  metrics.watchDurations('disk_sync_duration_seconds', () => [{ labels: {}, durations: meter.syncs }]);
}
