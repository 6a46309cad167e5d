import { type CheckpointRef, type Checksum, type PrepareHeader, replicasMax } from '@kimberlite/base';
import type { ReplicaSet } from '../protocol/replica-set.ts';
import type { Replica } from '../replica.ts';
import type { TimesUs } from '../retransmission/state.ts';

/** A prepare below the memory of the log: its id is what the log on the disk had there. */
interface PrepareRepair {
  readonly id: Checksum;
  readonly sentUs: number;
  readonly attempts: number;
  readonly asked: TimesUs;
}

export interface CheckpointRepair {
  readonly ref: CheckpointRef;
  /** manifest: awaited from a peer. opening: the disk says which parts are damaged. fetching: one part after another. */
  readonly phase: 'manifest' | 'opening' | 'fetching' | 'storing';
  readonly missing: readonly number[];
  /** Which peer is asked. */
  readonly turn: number;
  readonly failures: number;
  readonly sentUs: number;
  /** For what is awaited now. */
  readonly asked: TimesUs;
}

export interface ScrubRepair {
  /** Changed in place: a lost file of the log has very many. */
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

/** A read of the own log that is under way, and for whom. */
export interface LogRead {
  readonly op: number;
  readonly id: Checksum;
  /** This replica wants it for itself: to apply, or to send again. */
  readonly own: boolean;
  readonly peers: ReplicaSet;
}

/** An answer to request-headers that is put together from log reads. */
export interface HeaderScan {
  readonly low: number;
  readonly op: number;
  readonly id: Checksum;
  readonly headers: readonly PrepareHeader[];
}

export interface RepairState {
  /** Applied ops, from `logLow` on, whose slots were found damaged. */
  damaged: Set<number>;
  fetches: Map<number, Fetch>;
  headerFetch: (Asking & { readonly high: number }) | null;
  /** Requests in a row that each peer left unanswered, by id. */
  misses: number[];
  reads: Map<string, LogRead>;
  headerScans: Map<number, HeaderScan>;
  /** What a scrub found, and peers are asked for. */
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
