/** Whose share a run takes. The keys are compared by identity. */
export interface Account {
  readonly tenant: unknown;
  readonly caller: unknown;
}

/**
 * Divides a capacity so that a newcomer finds some left. The more an account holds, the more it must leave free: one caller
 * can take half, and all callers of a tenant two thirds.
 */
export class Shares {
  used = 0;
  private readonly capacity: number;
  private readonly tenants = new Map<unknown, { used: number; readonly callers: Map<unknown, number> }>();

  constructor(capacity: number) {
    this.capacity = capacity;
  }

  /** How much more the account may take. */
  available({ tenant, caller }: Account): number {
    const use = this.tenants.get(tenant);
    const held = (use?.used ?? 0) + (use?.callers.get(caller) ?? 0);
    return Math.max(0, Math.ceil((2 * (this.capacity - this.used) - held) / 4));
  }

  /** A negative amount gives capacity back. */
  add({ tenant, caller }: Account, amount: number): void {
    const use = this.tenants.get(tenant) ?? { used: 0, callers: new Map<unknown, number>() };
    const own = (use.callers.get(caller) ?? 0) + amount;
    this.used += amount;
    use.used += amount;
    if (own === 0) use.callers.delete(caller);
    else use.callers.set(caller, own);
    if (use.used === 0) this.tenants.delete(tenant);
    else this.tenants.set(tenant, use);
  }
}

const newcomer = Symbol('a caller that holds nothing');

/** Waiting items: round-robin between tenants and between a tenant's callers, and in order for each caller. */
export class FairQueue<T extends { readonly account: Account }> {
  size = 0;
  private readonly tenants = new Map<unknown, Map<unknown, Set<T>>>();

  add(item: T): void {
    const { tenant, caller } = item.account;
    const callers = this.tenants.get(tenant) ?? new Map<unknown, Set<T>>();
    this.tenants.set(tenant, callers.set(caller, (callers.get(caller) ?? new Set<T>()).add(item)));
    this.size += 1;
  }

  delete(item: T): void {
    const { tenant, caller } = item.account;
    const callers = this.tenants.get(tenant);
    const items = callers?.get(caller);
    if (callers === undefined || items?.delete(item) !== true) return;
    this.size -= 1;
    if (items.size === 0) callers.delete(caller);
    if (callers.size === 0) this.tenants.delete(tenant);
  }

  /** Removes the next item whose account has capacity. It passes over only accounts that hold some. */
  take(shares: Shares): T | undefined {
    if (shares.available({ tenant: newcomer, caller: newcomer }) === 0) return undefined;
    for (const [tenant, callers] of this.tenants) {
      if (shares.available({ tenant, caller: newcomer }) === 0) continue;
      for (const [caller, items] of callers) {
        const [item] = items;
        if (item === undefined || shares.available(item.account) === 0) continue;
        this.delete(item);
        if (callers.delete(caller)) callers.set(caller, items);
        if (this.tenants.delete(tenant)) this.tenants.set(tenant, callers);
        return item;
      }
    }
    return undefined;
  }
}
