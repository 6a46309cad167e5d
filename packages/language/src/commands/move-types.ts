// The commands and records of a tenant's move between clusters. docs/internals/archive.md explains why they are safe.

/** The other cluster of a move. */
export type MovePeer = {
  /** Its id: 32 hex digits. */
  readonly cluster: string;
  /** The addresses at which clients reach it. */
  readonly endpoints: readonly string[];
};

/** A copy of the tenant at the target, and a hash of its content. */
interface Copied {
  readonly copy: number;
  readonly digest: string;
}

export type MoveStep =
  | ({ readonly step: 'begin' } & MovePeer)
  | ({ readonly step: 'receive' } & MovePeer)
  | { readonly step: 'store'; readonly copy: number; readonly part: Uint8Array }
  | { readonly step: 'confirm'; readonly cursor: string }
  | { readonly step: 'fence'; readonly forMs: number }
  | ({ readonly step: 'release' } & Copied)
  | ({ readonly step: 'activate'; readonly position: number; readonly timestamp: number } & Copied)
  | { readonly step: 'finish' }
  | { readonly step: 'discard'; readonly copy?: number }
  | { readonly step: 'cancel'; readonly copy?: number }
  | { readonly step: 'redirect'; readonly endpoints: readonly string[]; readonly cluster?: string }
  | { readonly step: 'forget' };

/** One step of a move, as `kimberlite tenant move` sends it. Needs protocol version 4. */
export type MoveTenant = MoveStep & {
  readonly type: 'MoveTenant';
  readonly tenantId: number;
  /** The move's random id: 32 hex digits. */
  readonly move: string;
  /** A move takes no idempotency key, because every step is safe to repeat. */
  readonly idempotencyId?: never;
};

/** Stops or resumes a tenant's writes, timers, expiries and actions. Needs protocol version 4. */
export interface FreezeTenant {
  readonly type: 'FreezeTenant';
  readonly tenantId: number;
  readonly frozen: boolean;
  readonly idempotencyId?: string;
}

/** How far a move has got. The source cluster records the first three phases, and the target cluster the last three. */
export type MovePhase = 'leaving' | 'released' | 'moved' | 'arriving' | 'arrived' | 'discarded';

/** A row of `$moves`. Times are log time, in microseconds since 1970. */
export type MoveStatus = {
  readonly tenantId: number;
  readonly move: string;
  readonly phase: MovePhase;
  /**
   * The other cluster's id. If the target discarded a move before receiving it, this is carried over from the tenant's
   * previous record, or is null if there was none.
   */
  readonly cluster: string | null;
  readonly endpoints: readonly string[];
  /**
   * Identifies the tenant's copy at the target, by the position of the `receive` step that created it. The source
   * learns it in the `release` step.
   */
  readonly copy: number | null;
  /** Where an arriving copy continues. */
  readonly cursor: string | null;
  /**
   * A hash of the tenant's data. The source records it when it releases the tenant, and the target when a stored part
   * has brought its copy up to date.
   */
  readonly digest: string | null;
  /** The position and time of the source's `release`. */
  readonly position: number | null;
  readonly timestamp: number | null;
  readonly fencedUntil: number | null;
  /** What this cluster holds of the tenant. */
  readonly rows: number;
  readonly usedBytes: number;
};
