import { UsageMeter, Work } from '@kimberlite/adapter';
import type { Host, Logger } from '@kimberlite/host';
import { findTenant, type KernelState } from '@kimberlite/kernel';
import type { NodeConfig } from '../config/config.ts';
import { SlowCalls, slowLog } from './slow-calls.ts';
import { periodMs, UsageLedger } from './usage-ledger.ts';

/**
 * Records each tenant's resource usage on this node, and logs slow calls. A custom state machine has no tenants, and
 * does not use it.
 */
export class NodeUsage {
  readonly meter: UsageMeter;
  readonly ledger: UsageLedger;
  slowCount = 0;
  private readonly host: () => Host<unknown>;
  private readonly slowCalls: SlowCalls;
  /** The tenant ids that got a usage account since the last flush, which will check that these tenants exist. */
  private readonly unverified: number[] = [];

  constructor(host: () => Host<unknown>, logger: Logger, closed: AbortSignal) {
    this.host = host;
    this.slowCalls = new SlowCalls(logger);
    this.ledger = new UsageLedger(performance.now(), (tenantId) => this.unverified.push(tenantId));
    this.meter = new UsageMeter({
      nowMs: () => performance.now(),
      segments: () => host().segments,
      isPrimary: () => host().inspect()?.intake.serving === true,
      callerOf: (client) => host().callerOf(client),
      usageOf: (tenantId) => this.ledger.usageOf(tenantId),
      slow: (work) => {
        this.slowCount += 1;
        this.slowCalls.add(work);
      },
    });
    const flushes = setInterval(() => this.flush(), slowLog.intervalMs).unref();
    const periods = setInterval(() => this.startPeriod(), periodMs).unref();
    closed.addEventListener('abort', () => {
      clearInterval(flushes);
      clearInterval(periods);
      this.flush();
    });
  }

  configure({ slowCallMs }: Pick<NodeConfig, 'slowCallMs'>): void {
    this.meter.slowMs = slowCallMs;
  }

  /** The kernel's state. Null until the replica has loaded it, and after a failure. */
  get state(): KernelState | null {
    // The host is undefined if the node's construction failed before creating it.
    const host = this.host() as Host<unknown> | undefined;
    const replica = host?.phase === 'failed' ? undefined : host?.inspect();
    return replica?.execution.stateLoaded === true ? (replica.state as KernelState) : null;
  }

  /** Charges a slice of work on watches to the tenant, whose id is the end of the topic's name. */
  readonly timeWatches = (topic: string, slice: () => number): number =>
    this.meter.during(new Work('live', Number(topic.slice(topic.indexOf('/') + 1)) || 0), slice);

  /**
   * Logs the slow calls, and drops the accounts of tenants that do not exist. Accounts are opened in the middle of a
   * command, where their ids cannot be checked.
   */
  private flush(): void {
    const { state } = this;
    if (state === null) return;
    for (const tenantId of this.unverified.splice(0))
      if (findTenant(state, tenantId) === undefined) this.forget(tenantId);
    this.slowCalls.flush(state);
  }

  private startPeriod(): void {
    const { state, ledger } = this;
    if (state === null) return;
    const gone = new Set(ledger.tenantIds());
    for (const at = state.tenants.ascend(); at.key !== undefined; at.next()) gone.delete(at.value.tenantId);
    for (const tenantId of gone) this.forget(tenantId);
    ledger.startPeriod(performance.now());
  }

  private forget(tenantId: number): void {
    this.ledger.close(tenantId);
    this.slowCalls.forget(tenantId);
  }
}
