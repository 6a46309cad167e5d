import { createHash } from 'node:crypto';
import type { KubernetesApi } from './api.ts';

/** How a cluster began. */
export interface Origin {
  /** The replicas below this number may each initialize one volume. */
  readonly founders: number;
  /**
   * Identifies the data with which the cluster started: none, or a restored backup. Nodes that start from equal data
   * have equal values.
   */
  readonly state: string;
}

export interface Recorded {
  /** Null before the first pod of the cluster has prepared its volume. */
  readonly origin: Origin | null;
  /** Whether this replica has ever had a volume with data. */
  readonly hadVolume: boolean;
  /** The replicas that found their volume empty while the record had no origin. */
  readonly empty: readonly number[];
}

export interface RecordOwner {
  readonly namespace: string;
  /** The name of the ConfigMap. */
  readonly name: string;
  readonly clusterId: string;
  readonly replica: number;
}

/**
 * What one replica knows of its cluster's volumes. An empty volume looks the same whether it is new or lost, so the
 * record lives in a ConfigMap. The pods create it, so that no rollback, uninstall or apply of the chart resets it.
 */
export class VolumeRecord {
  readonly name: string;
  private readonly api: KubernetesApi;
  private readonly path: string;
  private readonly keys: {
    readonly founders: string;
    readonly state: string;
    readonly node: string;
    readonly emptyPrefix: string;
  };
  private readonly replica: number;

  constructor(api: KubernetesApi, { namespace, name, clusterId, replica }: RecordOwner) {
    this.api = api;
    this.name = name;
    this.replica = replica;
    this.path = `/api/v1/namespaces/${namespace}/configmaps/${name}`;
    this.keys = {
      founders: `${clusterId}.founders`,
      state: `${clusterId}.state`,
      node: `${clusterId}.node-${replica}`,
      emptyPrefix: `${clusterId}.empty-`,
    };
  }

  async read(): Promise<Recorded> {
    const data = (await this.api.get(this.path))?.data ?? {};
    const state = data[this.keys.state];
    const origin = state === undefined ? null : { founders: Number(data[this.keys.founders]), state };
    const { emptyPrefix } = this.keys;
    const empty = Object.keys(data).flatMap((key) =>
      key.startsWith(emptyPrefix) ? Number(key.slice(emptyPrefix.length)) : [],
    );
    return { origin, hadVolume: this.keys.node in data, empty };
  }

  /** Records the cluster's origin unless one is already recorded, and returns the recorded origin. */
  async proposeOrigin({ founders, state }: Origin): Promise<Origin | null> {
    await this.setOnce({ [this.keys.founders]: String(founders), [this.keys.state]: state });
    return (await this.read()).origin;
  }

  noteEmpty(): Promise<void> {
    return this.setOnce({ [`${this.keys.emptyPrefix}${this.replica}`]: 'reported' });
  }

  noteVolume(): Promise<void> {
    return this.setOnce({ [this.keys.node]: 'prepared' });
  }

  /**
   * Records values that must never change. Each set of values has its own field manager, so the API server refuses to
   * change or drop an earlier one.
   */
  private setOnce(data: Readonly<Record<string, string>>): Promise<void> {
    const manager = `kimberlite-${createHash('sha256').update(JSON.stringify(data)).digest('hex').slice(0, 16)}`;
    return this.api.apply(this.path, manager, {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: this.name },
      data,
    });
  }
}
