// The JSON documents that a node's admin port serves to the dashboard. They hold no secrets and no row data.

export type NodeEventKind = 'process' | 'view' | 'status' | 'connection' | 'membership' | 'checkpoint' | 'warning';

/** A change that one node observed. */
export interface NodeEvent {
  /** Counts from 1 since the node started. */
  readonly sequence: number;
  /** By the node's wall clock, in milliseconds since 1970. */
  readonly timeMs: number;
  readonly kind: NodeEventKind;
  readonly level: 'info' | 'warn' | 'error';
  /** Nodes that observe the same change of the cluster use the same text. */
  readonly message: string;
}

/** The body of `GET /events`. */
export interface NodeEvents {
  readonly replica: number;
  /** Oldest first. */
  readonly events: readonly NodeEvent[];
}
