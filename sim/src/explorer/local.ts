import type { Checksum, Prepare } from '@kimberlite/base';
import type { DurableState, Message, TimerName } from '@kimberlite/vsr';
import type { CanonicalText } from './canonical-text.ts';
import type { DurableImage } from './durable-image.ts';
import { replicaText, type Subject } from './replica-fields.ts';

/** A log read in progress. Its result was fixed when it started. */
export interface PendingRead {
  readonly op: number;
  readonly id: Checksum;
  readonly prepare: Prepare | null;
}

/** The local state of one replica: memory, disk, pending I/O and timers. Immutable. */
export interface Local {
  readonly replica: Subject;
  readonly image: DurableImage;
  /** Pending log writes, in append order. */
  readonly writes: readonly Prepare[];
  readonly superblockWrite: DurableState | null;
  readonly reads: readonly PendingRead[];
  /** Armed timers, as a bit set over `timerNames`. */
  readonly timers: number;
  readonly boots: number;
}

/** What a crash does to pending writes and to the disk. */
export interface CrashOutcome {
  readonly superblockKept: boolean;
  /** One letter per pending write, in order: `kept` or `lost`. */
  readonly writes: string;
  /** Op whose header record was torn; 0: none. */
  readonly torn: number;
  /** Op whose intact prepare was corrupted while the replica was down; 0: none. */
  readonly rotted: number;
}

export const kept = 'k';
export const lost = 'l';

/** What can happen at one replica. */
export type LocalEvent =
  | { readonly type: 'deliver'; readonly message: Message }
  | { readonly type: 'timer'; readonly timer: TimerName }
  | { readonly type: 'request'; readonly request: number }
  | { readonly type: 'log-written'; readonly op: number; readonly id: Checksum }
  | { readonly type: 'superblock-written' }
  | { readonly type: 'read-done'; readonly op: number; readonly id: Checksum }
  | { readonly type: 'crash'; readonly outcome: CrashOutcome }
  /** Before an exploration begins: all clients register. */
  | { readonly type: 'register' };

/** Timers that worlds explore. */
export const timerNames: readonly TimerName[] = [
  'heartbeat',
  'heartbeat-timeout',
  'view-change',
  'do-view-change',
  'prepare',
  'request-start-view',
  'repair',
];

/** The timer's bit in `Local.timers`, or 0 if the explorer never fires that timer. */
export const timerBit = (timer: TimerName): number => {
  const at = timerNames.indexOf(timer);
  return at < 0 ? 0 : 1 << at;
};

/** The canonical text of a local state. States with equal text behave identically. */
export function localText(local: Local, write: CanonicalText): string {
  const { replica, image, writes, superblockWrite, reads, timers, boots } = local;
  const disk = `${write.of(image.superblock)}${write.of(image.slots)}${write.of(writes)}${write.of(superblockWrite)}`;
  return `${replicaText(replica, write)}|${disk}|${write.of(reads)}|${timers}|${boots}`;
}
