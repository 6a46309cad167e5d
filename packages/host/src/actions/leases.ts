// A started action holds a slot on the primary until it ends, so one that hangs on a slow service could take them all.
// A tenant, and each of its actions, therefore gets another slot only while a proportion of them stays free.
//
// For example, of 300 slots one action alone takes about 200, and all actions of one tenant about 240.

import type { ActionEnd, ActionStep, StartedAction } from '@kimberlite/adapter';
import { fitsShare, Share } from '@kimberlite/base/internal';

/**
 * The most steps in one op, and the most characters of action input in their rows. A step takes or extends a lease, or
 * records an attempt's end. Each rewrites its row, so these limits bound how long the op blocks the event loop.
 */
const stepsPerOpMax = 128;
const inputPerOpMax = 1_048_576;
/** Characters of input in one tenant's running actions, which are rewritten with each extension of their leases. */
const inputPerTenantMax = 16_777_216;
/**
 * A tenant, or one of its actions, may hold at most this many slots for each slot that is free. A lone tenant thus
 * takes four fifths of the slots and a lone action two thirds, so attempts that hang cannot take them all.
 */
const slotsPerFree = { tenant: 4, action: 2 } as const;

/** An attempt, from the proposal of its lease until its end is committed. */
export interface Lease {
  readonly tenantId: number;
  readonly runId: string;
  readonly name: string;
  readonly inputLength: number;
  readonly holder: string;
  /** The version of the row for which its latest step was proposed. */
  version: number;
  /** When the lease ends, in log time. */
  expiresAt: number;
  /** Aborts the running attempt. Null until the attempt has begun. */
  abort: (() => void) | null;
  end: ActionEnd | null;
}

/** The leases of one primary, and what each tenant uses. */
export class Leases {
  readonly all = new Set<Lease>();
  private readonly runKeys = new Set<string>();
  /** The slots in use. For fair sharing, each action is treated as one caller of its tenant. */
  private readonly slots = new Share();
  private readonly inputLengths = new Share();
  private readonly byName = new Map<string, number>();

  /** The leases of one action, in all tenants. */
  countOf(name: string): number {
    return this.byName.get(name) ?? 0;
  }

  has(tenantId: number, runId: string): boolean {
    return this.runKeys.has(`${tenantId}/${runId}`);
  }

  /** Whether the action may take one of `free` slots. */
  admits(tenant: number, name: string, free: number): boolean {
    const own = this.slots.ofCaller({ tenant, caller: name });
    return (
      fitsShare(this.slots.ofTenant(tenant) + 1, free, slotsPerFree.tenant) &&
      fitsShare(own + 1, free, slotsPerFree.action) &&
      (this.inputLengths.ofTenant(tenant) < inputPerTenantMax || own === 0)
    );
  }

  add({ tenantId, version, row: { runId, action: name, input } }: StartedAction, holder: string): Lease {
    const inputLength = input.length;
    const lease: Lease = { tenantId, runId, name, inputLength, holder, version, expiresAt: 0, abort: null, end: null };
    this.runKeys.add(`${tenantId}/${runId}`);
    this.count(lease, 1);
    this.all.add(lease);
    return lease;
  }

  /** Aborts the attempt if it still runs. */
  drop(lease: Lease): void {
    if (!this.all.delete(lease)) return;
    this.runKeys.delete(`${lease.tenantId}/${lease.runId}`);
    this.count(lease, -1);
    if (lease.end === null) lease.abort?.();
  }

  private count({ tenantId: tenant, name: caller, inputLength }: Lease, by: 1 | -1): void {
    this.byName.set(caller, this.countOf(caller) + by);
    this.slots.add({ tenant, caller }, by);
    this.inputLengths.add({ tenant, caller }, by * inputLength);
  }
}

/** Collects the steps for one op. A step takes or extends a lease, or records the end of an attempt. */
export class Proposal {
  readonly leases: Lease[] = [];
  readonly steps = new Map<number, ActionStep[]>();
  private inputLength = 0;

  /** How many more steps fit. */
  get space(): number {
    return this.inputLength < inputPerOpMax ? stepsPerOpMax - this.leases.length : 0;
  }

  /** Records the end of the attempt, or else takes or extends its lease. */
  add(lease: Lease): void {
    const { tenantId, runId, version, holder, end } = lease;
    const steps = this.steps.get(tenantId) ?? [];
    steps.push({ runId, version, event: end ?? { type: 'lease', holder } });
    this.steps.set(tenantId, steps);
    this.leases.push(lease);
    this.inputLength += lease.inputLength;
  }
}
