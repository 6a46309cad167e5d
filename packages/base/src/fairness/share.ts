// Fixed quotas waste a capacity while few callers use it, but without any the first caller can take it all. So the
// limit depends on what is still free: the more the others hold, the less an account may take, and a newcomer finds
// some left.
//
// For example, `available` lets a lone caller take 50 of 100 slots. A caller of another tenant can then take 25.

import { YoungMap } from '../young-map.ts';
import type { Account } from './account.ts';

/**
 * Whether one user of a shared capacity may hold `amount` in total. The limit is a multiple of what is still free, so
 * that a later user finds some left.
 */
export const fitsShare = (amount: number, free: number, multiple = 1): boolean => amount <= multiple * free;

/**
 * While unfinished queries together hold more than `sharedBytes`, only the largest and those below `smallBytes`
 * advance.
 */
export const queryMemory = { sharedBytes: 134_217_728, smallBytes: 1_048_576 } as const;

/** What each tenant and caller holds of a capacity. An account that holds nothing takes no memory. */
export class Share {
  used = 0;
  readonly capacity: number;
  private readonly tenants = new YoungMap<unknown, { used: number; readonly callers: Map<unknown, number> }>();

  constructor(capacity = Number.POSITIVE_INFINITY) {
    this.capacity = capacity;
  }

  get free(): number {
    return this.capacity - this.used;
  }

  ofTenant(tenant: unknown): number {
    return this.tenants.get(tenant)?.used ?? 0;
  }

  ofCaller({ tenant, caller }: Account): number {
    return this.tenants.get(tenant)?.callers.get(caller) ?? 0;
  }

  /**
   * How much more the account may take. Afterwards, what its tenant holds plus what the caller itself holds may be at
   * most twice what is free. Each unit taken adds two to that sum and lowers its limit by two, hence the division by
   * four.
   */
  available(account: Account): number {
    return Math.max(0, Math.ceil((2 * this.free - this.ofTenant(account.tenant) - this.ofCaller(account)) / 4));
  }

  /** A negative amount gives capacity back. */
  add({ tenant, caller }: Account, amount: number): void {
    const use = this.tenants.get(tenant) ?? { used: 0, callers: new Map<unknown, number>() };
    const own = (use.callers.get(caller) ?? 0) + amount;
    this.used += amount;
    use.used += amount;
    if (own > 0) use.callers.set(caller, own);
    else use.callers.delete(caller);
    if (use.used > 0) this.tenants.set(tenant, use);
    else this.tenants.delete(tenant);
  }
}
