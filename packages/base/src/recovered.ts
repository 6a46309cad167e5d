import type { Checksum, Op } from './ids.ts';
import type { PrepareHeader } from './prepare.ts';

/** The result of log-slot recovery for one op. */
export interface RecoveredSlot {
  readonly op: Op;
  /**
   * The id that this op's prepare should have, or null if unknown. It comes from the ids saved at the last view change,
   * from a record written in the log view, or from the next op's parent link.
   */
  readonly id: Checksum | null;
  /** The header with that id, where an intact one was found. */
  readonly header: PrepareHeader | null;
  /**
   * - `durable`: the prepare with this id is intact.
   * - `faulty`: it is damaged and may have been acknowledged. It is repaired from peers and never nacked.
   * - `missing`: this replica never acknowledged it.
   */
  readonly state: 'durable' | 'faulty' | 'missing';
  /** If `id` is null, the header of the intact prepare in this slot. Later ops' parent links must confirm it. */
  readonly found?: PrepareHeader;
}

/** The log as a restart finds it. */
export interface RecoveredLog {
  /**
   * The ops after the checkpoint up to `head`, ascending. Missing ops with unknown ids are omitted, because a lagging
   * replica can have millions.
   */
  readonly slots: readonly RecoveredSlot[];
  /** Highest op of the log; 0 for an empty one. */
  readonly head: Op;
  /**
   * False if a slot after `head` is damaged so that recovery cannot tell whether it held an acknowledged op. The
   * replica then enters `recovering-head`.
   */
  readonly headCertain: boolean;
  /**
   * The ops, ascending, for which recovery cannot tell whether this replica acknowledged a prepare.
   *
   * @default []
   */
  readonly undecided?: readonly Op[];
  /** Whether the log was never trimmed and has a record for every op from 1. @default false */
  readonly isWhole?: boolean;
  /** The highest op up to the checkpoint that has no record, if any. The log starts after it. */
  readonly missingTo?: Op;
}
