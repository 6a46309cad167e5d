import { setTimeout as sleep } from 'node:timers/promises';
import type { StatusRow } from '@kimberlite/wire';
import type { Stage } from '../faults.ts';
import type { Probe } from '../probe.ts';

/** A node's state as seen from the drill. `no-quorum` is a node in normal status that is cut off from a quorum. */
export type NodeState =
  | 'primary'
  | 'backup'
  | 'standby'
  | 'no-quorum'
  | 'view-change'
  | 'recovering'
  | 'quarantined'
  | 'unreachable'
  | 'removed';

/** Times are on the clock of `performance.now()`. */
export interface NodeChange {
  readonly at: number;
  readonly replica: number;
  readonly state: NodeState;
  /** Whether the node's process id differs from the one that it last reported. */
  readonly isRestart: boolean;
}

/** The first sighting of a node in normal status in a higher view. */
export interface ViewChange {
  readonly at: number;
  readonly view: number;
  readonly primary: number;
}

export const isHealthy = (state: NodeState): boolean => ['primary', 'backup', 'standby', 'removed'].includes(state);

export function stateOf({ status, role, health }: Pick<StatusRow, 'status' | 'role' | 'health'>): NodeState {
  if (status !== 'normal') return status === 'recovering-head' ? 'recovering' : status;
  return health?.hasQuorum === false ? 'no-quorum' : (role ?? 'backup');
}

const askEveryMs = 50;
const answerMsMax = 1_000;
/**
 * If no probe has had an answer from a node for this long, its status is requested through `cluster.statuses()`, which
 * opens new connections.
 */
const silenceMs = 300;

interface Sighting {
  readonly at: number;
  readonly pid: number;
  /** When the first unanswered status request since the node's last answer was sent. */
  silentSince?: number;
}

/**
 * Records the nodes' states and the view changes. It asks over the probes' open connections, and surveys the cluster
 * only for nodes that those do not reach: nodes that are down, new, or behind a balancer.
 */
export class NodeWatch {
  /** The nodes' state changes, in time order for each replica. */
  readonly changes: NodeChange[] = [];
  /** The new views that were seen, without the view in which the watch began. */
  readonly views: ViewChange[] = [];
  private readonly stage: Pick<Stage, 'cluster' | 'probes'>;
  private readonly sightings = new Map<number, Sighting>();
  private readonly states = new Map<number, NodeState>();
  private view: number | null = null;
  private isStopped = false;

  constructor(stage: Pick<Stage, 'cluster' | 'probes'>) {
    this.stage = stage;
    for (const probe of stage.probes) void this.follow(probe);
    void this.surveySilentNodes();
  }

  /** Requests in flight end by their own timeout, and their answers are ignored. */
  stop(): void {
    this.isStopped = true;
  }

  private async follow(probe: Probe): Promise<void> {
    let sighting: Sighting | undefined;
    while (!this.isStopped) {
      const askedAt = performance.now();
      const row = probe.connected ? await probe.status(answerMsMax).catch(() => undefined) : undefined;
      if (row !== undefined) sighting = this.saw(row);
      else if (sighting !== undefined) sighting.silentSince ??= askedAt;
      await sleep(askEveryMs);
    }
  }

  private async surveySilentNodes(): Promise<void> {
    const { cluster } = this.stage;
    const isSilent = (replica: number, since: number): boolean => (this.sightings.get(replica)?.at ?? -1) < since;
    while (!this.isStopped) {
      const askedAt = performance.now();
      const silent = cluster.members.map(({ replica }) => replica).filter((id) => isSilent(id, askedAt - silenceMs));
      const rows = silent.length === 0 ? [] : await cluster.statuses({ isQuick: true }).catch(() => []);
      for (const replica of silent.filter((id) => isSilent(id, askedAt))) {
        const row = rows.find((each) => each?.replica === replica);
        if (row !== undefined) this.saw(row);
        else this.enter(replica, 'unreachable', this.sightings.get(replica)?.silentSince ?? askedAt, false);
      }
      for (const replica of this.states.keys()) {
        if (!cluster.members.some((member) => member.replica === replica))
          this.enter(replica, 'removed', askedAt, false);
      }
      await sleep(askEveryMs);
      if (silent.length > 0) await sleep(silenceMs);
    }
  }

  private saw(row: StatusRow): Sighting {
    const { replica, pid, view, primary } = row;
    const sighting = { at: performance.now(), pid };
    const isRestart = (this.sightings.get(replica)?.pid ?? pid) !== pid;
    this.sightings.set(replica, sighting);
    this.enter(replica, stateOf(row), sighting.at, isRestart);
    if (row.status === 'normal' && view > (this.view ?? -1) && !this.isStopped) {
      if (this.view !== null) this.views.push({ at: sighting.at, view, primary });
      this.view = view;
    }
    return sighting;
  }

  private enter(replica: number, state: NodeState, at: number, isRestart: boolean): void {
    if (this.isStopped || (this.states.get(replica) === state && !isRestart)) return;
    this.states.set(replica, state);
    this.changes.push({ at, replica, state, isRestart });
  }
}

export interface StateSpan extends NodeChange {
  readonly to: number;
}

/** Gives each change its end: the replica's next change, or `end`. */
export function stateSpans(changes: readonly NodeChange[], end: number): StateSpan[] {
  const next = new Map<number, number>();
  const spans = [...changes].reverse().map((change) => {
    const to = next.get(change.replica) ?? end;
    next.set(change.replica, change.at);
    return { to, ...change };
  });
  return spans.reverse();
}
