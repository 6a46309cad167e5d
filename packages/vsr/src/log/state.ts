import type { Checksum, Prepare, PrepareHeader } from '@kimberlite/base';

/** One op of the log as this replica believes it: what belongs at that op, wherever the body may be. */
export interface LogEntry {
  readonly id: Checksum;
  /** Null while only the id is known, from the parent link of the op above. */
  readonly header: PrepareHeader | null;
}

/** One op's place on disk: what is really there, whatever the log now wants there. */
export interface Slot {
  /** The prepare that is intact and synced here. */
  readonly durable: Checksum | null;
  /** The one write in flight (pitfall 46). Its start made `durable` null. */
  readonly writing: Checksum | null;
  /**
   * Held something that may have been acknowledged and is damaged, or that cannot be named. Cleared by rewriting
   * (pitfall 48), or when what is there turns out to be what is wanted.
   */
  readonly faulty: boolean;
  /** Nothing made in this view or later was ever here: of such a prepare the damage says nothing. Left out: not known. */
  readonly olderThan?: number;
  /** Intact and synced here since before the boot, under a break in the chain: durable once links lead to it. */
  readonly found?: PrepareHeader;
}

export interface LogState {
  /** Entries of `logLow..head`, without those not known yet. None above `head`; 0 is the root. */
  entries: Map<number, LogEntry>;
  /**
   * Everything below was applied and is durable, and no longer in memory; of a replica that goes back to an earlier
   * state, what it has read again, and the slots that turned out damaged.
   */
  low: number;
  /** Hash links lead from the head down to here without a gap; entries below and above `applied` are not trusted. */
  linkedLow: number;
  slots: Map<number, Slot>;
  /** Whole prepares in memory. The id is that of the log's entry. */
  bodies: Map<number, Prepare>;
  /** Ops whose body waits for its write: the log view is not durable yet, or an older write is in flight. */
  unwritten: Set<number>;
  /** Writes to the log wait for room on the disk. */
  diskFull: boolean;
}

export const emptySlot: Slot = { durable: null, writing: null, faulty: false };

export const createLogState = (base: PrepareHeader): LogState => ({
  entries: new Map([[base.op as number, { id: base.id, header: base }]]),
  low: base.op,
  linkedLow: base.op,
  slots: new Map([[base.op as number, { durable: base.id, writing: null, faulty: false }]]),
  bodies: new Map(),
  unwritten: new Set(),
  diskFull: false,
});

export const cloneLogState = (wal: LogState): LogState => ({
  ...wal,
  entries: new Map(wal.entries),
  slots: new Map(wal.slots),
  bodies: new Map(wal.bodies),
  unwritten: new Set(wal.unwritten),
});
