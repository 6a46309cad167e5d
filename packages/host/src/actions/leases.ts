import type { ActionEnd, ActionStep, StartedAction } from '@kimberlite/wire';

/** Steps, and characters of input, in one op. Each step rewrites its row, so they bound how long the op blocks the event loop. */
const stepsPerOpMax = 128;
const inputPerOpMax = 1_048_576;
/** Characters of input in one tenant's running actions, which are rewritten with each extension of their leases. */
const inputPerTenantMax = 16_777_216;
/**
 * A tenant, or one of its actions, gets a slot only while it has fewer than this many for each free one. Alone, it thus takes four
 * fifths or two thirds of the slots, and attempts that hang leave some for others.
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
  /** In log time. */
  expiresAt: number;
  /** Null until the attempt has begun. */
  abort: (() => void) | null;
  end: ActionEnd | null;
}

interface Use {
  readonly runIds: Set<string>;
  readonly byName: Map<string, number>;
  inputLength: number;
}

/** The leases of one primary, and what each tenant uses. */
export class Leases {
  readonly all = new Set<Lease>();
  private readonly uses = new Map<number, Use>();

  has(tenantId: number, runId: string): boolean {
    return this.uses.get(tenantId)?.runIds.has(runId) === true;
  }

  /** Whether the action may take one of `free` slots. */
  admits(tenantId: number, name: string, free: number): boolean {
    const use = this.uses.get(tenantId);
    if (use === undefined) return free > 0;
    return (
      use.runIds.size < slotsPerFree.tenant * free &&
      (use.byName.get(name) ?? 0) < slotsPerFree.action * free &&
      (use.inputLength < inputPerTenantMax || !use.byName.get(name))
    );
  }

  add({ tenantId, version, row: { runId, action: name, input } }: StartedAction, holder: string): Lease {
    const inputLength = input.length;
    const lease: Lease = { tenantId, runId, name, inputLength, holder, version, expiresAt: 0, abort: null, end: null };
    const use = this.uses.get(tenantId) ?? { runIds: new Set(), byName: new Map(), inputLength: 0 };
    this.uses.set(tenantId, use);
    use.runIds.add(runId);
    use.byName.set(name, (use.byName.get(name) ?? 0) + 1);
    use.inputLength += inputLength;
    this.all.add(lease);
    return lease;
  }

  /** Aborts the attempt if it still runs. */
  drop(lease: Lease): void {
    const use = this.uses.get(lease.tenantId);
    if (!this.all.delete(lease) || use === undefined) return;
    use.runIds.delete(lease.runId);
    use.byName.set(lease.name, (use.byName.get(lease.name) ?? 0) - 1);
    use.inputLength -= lease.inputLength;
    if (use.runIds.size === 0) this.uses.delete(lease.tenantId);
    if (lease.end === null) lease.abort?.();
  }
}

/** The steps of one op. */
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
