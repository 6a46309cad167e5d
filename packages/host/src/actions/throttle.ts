// An action may call a service that accepts only so many requests, so its definition can limit its concurrency and its
// rate. Attempts begin at even intervals while fewer than `concurrency` are running, and the tenants with ready runs
// take turns.
//
// For example, with `perSecond: 10` an attempt begins every 100 ms. A minute without work does not allow a burst
// afterwards.

import type { ActionPort } from '../context/action-port.ts';
import type { Leases } from './leases.ts';

/**
 * How far an action may catch up after falling behind its rate. Without catching up, it could begin only one attempt in
 * each op.
 */
const catchUpUsMax = 100_000;

/** Holds one action to its `concurrency` and `perSecond`. It reads them each time, because a reload may change them. */
export class Throttle {
  readonly name: string;
  /** The tenants with ready runs, in the order of their turns. */
  private readonly tenants = new Set<number>();
  private readonly port: ActionPort;
  private readonly leases: Leases;
  /** When the latest attempt counts as having begun. The interval to the next one is measured from here. */
  private lastUs = Number.NEGATIVE_INFINITY;
  /** When `tenants` last became non-empty. No attempt is due before this time, so an idle period allows no burst. */
  private sinceUs = 0;

  constructor(name: string, port: ActionPort, leases: Leases) {
    this.name = name;
    this.port = port;
    this.leases = leases;
  }

  /** When the limits allow the next attempt. Infinite while `concurrency` attempts are running. */
  get allowedUs(): number {
    const { concurrency = Infinity, perSecond = Infinity } = this.port.limits?.(this.name) ?? {};
    return this.leases.countOf(this.name) >= concurrency ? Infinity : this.lastUs + Math.ceil(1_000_000 / perSecond);
  }

  /** When the next attempt may begin. Infinite if no tenant is waiting, or if `allowedUs` is infinite. */
  get dueUs(): number {
    return this.tenants.size === 0 ? Infinity : Math.max(this.sinceUs, this.allowedUs);
  }

  /** Adds a tenant to the end of this action's queue. A tenant that is already waiting keeps its place. */
  join(tenantId: number, nowUs: number): void {
    if (this.tenants.size === 0) this.sinceUs = nowUs;
    this.tenants.add(tenantId);
  }

  /**
   * If an attempt is due, calls `lease` for the first waiting tenant. If `lease` returns true, the tenant has begun an
   * attempt and goes to the end of the queue. Returns false if no attempt was due.
   */
  turn(nowUs: number, lease: (tenantId: number) => boolean): boolean {
    const { dueUs, tenants } = this;
    const [tenantId] = tenants;
    if (tenantId === undefined || dueUs > nowUs) return false;
    tenants.delete(tenantId);
    if (lease(tenantId)) {
      this.lastUs = Math.max(dueUs, nowUs - catchUpUsMax);
      tenants.add(tenantId);
    }
    return true;
  }
}
