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

/** The first three are the source's, and the others the target's. */
export type MovePhase = 'leaving' | 'released' | 'moved' | 'arriving' | 'arrived' | 'discarded';

/** A row of `$moves`. Times are log time, in microseconds since 1970. */
export type MoveStatus = {
  readonly tenantId: number;
  readonly move: string;
  readonly phase: MovePhase;
  /**
   * The other cluster. A move that was discarded before it was received keeps that of the record before it, or null.
   */
  readonly cluster: string | null;
  readonly endpoints: readonly string[];
  /** The position of the target's `receive`. The source learns it at `release`. */
  readonly copy: number | null;
  /** Where an arriving copy continues. */
  readonly cursor: string | null;
  /** The hash of the tenant when it was released, or of an arriving copy whose latest part made it current. */
  readonly digest: string | null;
  /** The position and time of the source's `release`. */
  readonly position: number | null;
  readonly timestamp: number | null;
  readonly fencedUntil: number | null;
  /** What this cluster holds of the tenant. */
  readonly rows: number;
  readonly usedBytes: number;
};
