import type { ReplicaId } from '@kimberlite/base';
import type { PresentEntry } from '@kimberlite/wire';

/** One node's claim that a subscriber is present. A subscriber that has moved to another node has two for a while. */
export interface Claim extends PresentEntry {
  readonly room: string;
  readonly owner: ReplicaId;
  /** Counts the subscriber's connections. The claim with the highest one is shown. */
  attempt: number;
  value: string;
  /** When the claim is dropped unless it is renewed, on the monotonic clock. */
  untilMs: number;
}

/** The claims of all nodes, by room and entry. */
export class Rooms {
  /** An entry's claims are ordered by their attempts, highest first. */
  private readonly byKey = new Map<string, Map<string, Claim[]>>();
  readonly claims = new Set<Claim>();
  private readonly changed: (room: string, id: string) => void;

  /** `changed` is called when an entry appears, leaves or shows another value. */
  constructor(changed: (room: string, id: string) => void) {
    this.changed = changed;
  }

  sizeOf(room: string): number {
    return this.byKey.get(room)?.size ?? 0;
  }

  claimsOf(room: string, id: string): readonly Claim[] {
    return this.byKey.get(room)?.get(id) ?? [];
  }

  /** The shown claims, in the order in which their entries appeared. */
  entries(room: string): Claim[] {
    return Array.from(this.byKey.get(room)?.values() ?? [], ([shown]) => shown as Claim);
  }

  /** Adds a claim or updates its owner's earlier one, and returns the one that is stored. */
  set(claim: Claim): Claim {
    const { room, id, owner, attempt, value, untilMs } = claim;
    const entries = this.byKey.get(room) ?? new Map<string, Claim[]>();
    const claims = entries.get(id) ?? [];
    const before = claims[0]?.value;
    let stored = claims.find((each) => each.owner === owner);
    if (stored === undefined) {
      claims.push((stored = claim));
      this.claims.add(claim);
      this.byKey.set(room, entries.set(id, claims));
    } else Object.assign(stored, { attempt, value, untilMs });
    if (claims.length > 1) claims.sort((a, b) => b.attempt - a.attempt);
    if (claims[0]?.value !== before) this.changed(room, id);
    return stored;
  }

  /** Removes an entry's claims up to an attempt, so that an outdated one cannot reappear. Returns the removed ones. */
  remove(room: string, id: string, attempt: number): readonly Claim[] {
    const entries = this.byKey.get(room);
    const claims = entries?.get(id) ?? [];
    const first = claims.findIndex((claim) => claim.attempt <= attempt);
    if (entries === undefined || first < 0) return [];
    const removed = claims.splice(first);
    for (const claim of removed) this.claims.delete(claim);
    if (claims.length > 0) return removed;
    entries.delete(id);
    if (entries.size === 0) this.byKey.delete(room);
    this.changed(room, id);
    return removed;
  }
}
