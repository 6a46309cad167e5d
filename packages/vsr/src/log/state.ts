import type { Checksum, Prepare, PrepareHeader } from '@kimberlite/base';

/** Identifies the prepare that belongs at an op, whether or not this replica has its body. */
export interface LogEntry {
  readonly id: Checksum;
  /** The prepare's header. Null while only the id is known, from the parent link of the next op. */
  readonly header: PrepareHeader | null;
}

/** What the disk holds for an op. It can differ from the log entry. */
export interface Slot {
  /** The prepare that is intact and synced here. */
  readonly durable: Checksum | null;
  /** The slot's only write in flight. Starting it sets `durable` to null. */
  readonly writing: Checksum | null;
  /**
   * The slot may have been acknowledged, and its content is damaged or unidentified. Only rewriting or identifying the
   * content clears this; a view change does not.
   */
  readonly faulty: boolean;
  /**
   * The slot never held a prepare from this view or later, so those may be nacked despite the damage. Absent if
   * unknown.
   */
  readonly olderThan?: number;
  /**
   * An intact prepare found at boot below a break in the hash chain. It becomes durable when a parent link names it.
   */
  readonly found?: PrepareHeader;
}

/** The in-memory view of the write-ahead log. */
export interface LogState {
  /** The known entries from `low` to the head. Op 0 is the root. */
  entries: Map<number, LogEntry>;
  /**
   * Ops below this were applied, made durable and evicted from memory. A replica that rebuilds its state also holds the
   * ops it has read back and the slots it found damaged.
   */
  low: number;
  /** Parent links lead from the head down to this op without a gap. Unapplied entries below it are not trusted. */
  linkedLow: number;
  slots: Map<number, Slot>;
  /** Complete prepares in memory. Each has the id of its log entry. */
  bodies: Map<number, Prepare>;
  /** Ops whose body waits for its write: the log view is not durable yet, or an older write is in flight. */
  unwritten: Set<number>;
  /** Log writes are waiting for disk space. */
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
