import { type CheckpointRef, type Checksum, type PrepareHeader, replicasMax } from '@kimberlite/base';
import type { ReplicaSet } from '../protocol/replica-set.ts';
import type { Replica } from '../replica.ts';
import type { TimesUs } from '../retransmission/state.ts';

/** A damaged prepare whose entry was evicted from memory. Its id comes from the on-disk log. */
interface PrepareRepair {
  readonly id: Checksum;
  readonly sentUs: number;
  readonly attempts: number;
  readonly asked: TimesUs;
}

export interface CheckpointRepair {
  readonly ref: CheckpointRef;
  /**
   * `manifest`: waiting for a peer. `opening`: the disk is listing damaged parts. `fetching`, `storing`: replacing one
   * part.
   */
  readonly phase: 'manifest' | 'opening' | 'fetching' | 'storing';
  readonly missing: readonly number[];
  /** The round-robin index of the peer to ask. */
  readonly turn: number;
  readonly failures: number;
  readonly sentUs: number;
  /** When each peer was asked for the current item. */
  readonly asked: TimesUs;
}

export interface ScrubRepair {
  /**
   * The damaged prepares to fetch, by op. The map is mutated in place, because a lost log file adds thousands of
   * entries.
   */
  readonly prepares: Map<number, PrepareRepair>;
  readonly checkpoint: CheckpointRepair | null;
}

/** A request that waits for an answer. */
export interface Asking {
  readonly peer: number;
  readonly sentUs: number;
  readonly attempts: number;
  readonly asked: TimesUs;
}

export interface Fetch extends Asking {
  readonly id: Checksum;
}

/** A local log read in flight, and the replicas waiting for it. */
export interface LogRead {
  readonly op: number;
  readonly id: Checksum;
  /** This replica needs the prepare, to apply or resend it. */
  readonly own: boolean;
  readonly peers: ReplicaSet;
}

/** An answer to request-headers that is being read from disk. */
export interface HeaderScan {
  readonly low: number;
  readonly op: number;
  readonly id: Checksum;
  readonly headers: readonly PrepareHeader[];
}

export interface RepairState {
  /** Applied ops, from `wal.low` up, whose slots are damaged. */
  damaged: Set<number>;
  fetches: Map<number, Fetch>;
  headerFetch: (Asking & { readonly high: number }) | null;
  /** Requests in a row that each peer left unanswered, by id. */
  misses: number[];
  reads: Map<string, LogRead>;
  headerScans: Map<number, HeaderScan>;
  /** Repairs of damage that the scrubber found. */
  scrub: ScrubRepair;
}

export const createScrubRepair = (): ScrubRepair => ({ prepares: new Map(), checkpoint: null });

export const createRepairState = (): RepairState => ({
  damaged: new Set(),
  fetches: new Map(),
  headerFetch: null,
  misses: Array.from({ length: replicasMax }, () => 0),
  reads: new Map(),
  headerScans: new Map(),
  scrub: createScrubRepair(),
});

export const cloneRepairState = (repair: RepairState): RepairState => ({
  ...repair,
  damaged: new Set(repair.damaged),
  fetches: new Map(repair.fetches),
  misses: [...repair.misses],
  reads: new Map(repair.reads),
  headerScans: new Map(repair.headerScans),
  scrub: { ...repair.scrub, prepares: new Map(repair.scrub.prepares) },
});

export function abandonCheckpointRepair<S>(r: Replica<S>): void {
  r.repair.scrub = { ...r.repair.scrub, checkpoint: null };
}
