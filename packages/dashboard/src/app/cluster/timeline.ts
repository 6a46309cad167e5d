import type { LoadSample, NodeEvent, NodeOverview } from '@kimberlite/wire';
import type { Survey } from '../session/cluster-survey.ts';

/** The time that the charts span. */
export const windowMs = 300_000;
/** Events kept by a page that stays open, of each kind. */
const eventsPerKindMax = 1000;
/** Equal events of different nodes within this time are one event. */
const sameEventMs = 5000;

export interface MergedEvent extends Omit<NodeEvent, 'sequence'> {
  readonly id: string;
  /** The replicas that observed it. */
  readonly replicas: readonly number[];
}

export interface NodeSample extends LoadSample {
  readonly replica: number;
}

/**
 * The recent events and load samples of all nodes. They stay on the page even if the node that reported them goes down.
 */
export class Timeline {
  private cluster: string | null = null;
  /** Events and samples are keyed by id, because behind a load balancer a node may send the same item twice. */
  private eventsById = new Map<string, MergedEvent>();
  private readonly samplesById = new Map<string, NodeSample>();

  add({ cluster, nodes, timeMs }: Pick<Survey, 'cluster' | 'nodes' | 'timeMs'>): void {
    if (cluster !== this.cluster) {
      this.eventsById.clear();
      this.samplesById.clear();
    }
    this.cluster = cluster;
    for (const { replica, overview } of nodes) if (overview !== null) this.addNode(replica, overview);
    for (const [id, sample] of this.samplesById) if (sample.timeMs < timeMs - windowMs) this.samplesById.delete(id);
    const counts = new Map<string, number>();
    const kept = [...this.eventsById].reverse().filter(([, { kind }]) => {
      counts.set(kind, (counts.get(kind) ?? 0) + 1);
      return (counts.get(kind) ?? 0) <= eventsPerKindMax;
    });
    this.eventsById = new Map(kept.reverse());
  }

  samples(): readonly NodeSample[] {
    return [...this.samplesById.values()];
  }

  /** Newest first. */
  events(): readonly MergedEvent[] {
    const merged: (MergedEvent & { readonly replicas: number[] })[] = [];
    const latestByMessage = new Map<string, (typeof merged)[number]>();
    for (const event of [...this.eventsById.values()].sort((a, b) => a.timeMs - b.timeMs)) {
      const same = latestByMessage.get(event.message);
      const isRepeat = event.replicas.some((replica) => same?.replicas.includes(replica));
      if (same !== undefined && !isRepeat && event.timeMs - same.timeMs <= sameEventMs) {
        same.replicas.push(...event.replicas);
        same.replicas.sort((a, b) => a - b);
      } else {
        const first = { ...event, replicas: [...event.replicas] };
        merged.push(first);
        latestByMessage.set(event.message, first);
      }
    }
    return merged.reverse();
  }

  private addNode(replica: number, { run, events, samples }: NodeOverview): void {
    for (const { sequence, ...event } of events) {
      const id = `${run}/${sequence}`;
      this.eventsById.set(id, { ...event, id, replicas: [replica] });
    }
    for (const sample of samples) this.samplesById.set(`${run}/${sample.sequence}`, { ...sample, replica });
  }
}
