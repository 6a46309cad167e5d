import type { ActionQueue, StartedAction } from '@kimberlite/adapter';
import { assert } from '@kimberlite/base';
import { type Lease, Leases, Proposal } from './leases.ts';
import { Rotation, type RotationOptions } from './rotation.ts';
import { unlessLost } from './unless-lost.ts';

/** The interval at which leases, free slots and the module are checked while there are actions. */
const pollMs = 250;
/**
 * The pause after each op that records the progress of actions. It leaves capacity for clients' ops, and lets more
 * updates accumulate for the next one.
 */
const restMs = 5;
/** A proposal that has not been applied after this time is made again. */
const resendUs = 1_000_000;
/** A lease is extended when less than this fraction of its duration remains. */
const leaseLeftMin = 0.7;

export interface DispatcherOptions<State, E = unknown> extends Omit<RotationOptions<State>, 'leases'> {
  readonly queue: ActionQueue<State, E>;
  /** Asks for a `tick` within this time. */
  readonly tickWithin: (delayMs: number) => void;
  /** Proposes a system command, which may be lost. */
  readonly propose: (body: Uint8Array) => void;
}

/**
 * Leases ready actions for a primary, runs them and records their ends. It has one proposal in flight, and learns the
 * outcome of each step from the committed state. All times are log time.
 */
export class Dispatcher<State, E = unknown> {
  private readonly options: DispatcherOptions<State, E>;
  private readonly leases = new Leases();
  private readonly rotation: Rotation<State>;
  private inFlight: { readonly proposal: Proposal; sentUs: number } | null = null;
  private isActive = false;
  private pollAtUs = 0;
  private restUntilUs = 0;
  private readonly pauses = new Set<object>();

  constructor(options: DispatcherOptions<State, E>) {
    this.options = options;
    this.rotation = new Rotation({ leases: this.leases, ...options });
  }

  /** Whether attempts run or are about to. */
  get isBusy(): boolean {
    return this.unfinished > 0 || this.rotation.hasNext;
  }

  /** The number of attempts that are running, about to run, or finished without their outcome being committed yet. */
  get unfinished(): number {
    return this.leases.all.size;
  }

  /** When `perSecond` next lets an attempt begin. It may be infinite. */
  get dueUs(): number {
    return this.rotation.dueUs;
  }

  /**
   * The time from which the ready runs of an action count as overdue. For an action with `concurrency` or `perSecond`
   * limits it is infinite on a backup, because only the primary tracks those limits.
   */
  allowedUs(name: string): number {
    if (this.options.port.limits?.(name) === undefined) return -Infinity;
    return this.isActive ? this.rotation.allowedUs(name) : Infinity;
  }

  /** Takes no new lease until the returned function is called. Running attempts go on, and their ends are recorded. */
  pause(): () => void {
    const pause = {};
    this.pauses.add(pause);
    return () => void this.pauses.delete(pause);
  }

  /**
   * Starts dispatching, and checks every tenant for ready actions. Some may have become ready without a call of
   * `applied`, for example while this replica was a backup.
   */
  resume(state: State): void {
    this.isActive = true;
    for (const tenantId of this.options.queue.tenants(state)) this.rotation.wake(tenantId);
    if (this.isBusy) this.options.tickWithin(0);
  }

  /** Wakes the tenants in which an op has made an action ready. Call it with the effects of each op. */
  applied(effects: readonly E[]): void {
    let hasNews = this.inFlight !== null;
    for (const effect of effects) {
      const tenantId = this.options.queue.wokenBy(effect);
      if (tenantId === undefined) continue;
      this.rotation.wake(tenantId);
      hasNews = true;
    }
    if (hasNews) this.options.tickWithin(0);
  }

  /** Aborts all attempts, whose ends this replica can no longer record. Their leases then expire. */
  reset(): void {
    for (const lease of this.leases.all) this.leases.drop(lease);
    this.rotation.clear();
    this.isActive = false;
    this.inFlight = null;
    this.pollAtUs = this.restUntilUs = 0;
  }

  /**
   * Replaces `tick` while the primary cannot commit. Another primary may take over an expired lease, so its attempt is
   * aborted.
   */
  tickStalled(nowUs: number): void {
    for (const lease of this.leases.all) {
      if (lease.abort !== null && lease.end === null && lease.expiresAt <= nowUs) this.drop(lease);
    }
    if (this.leases.all.size > 0) this.options.tickWithin(pollMs);
  }

  tick(state: State, nowUs: number): void {
    const { inFlight, options } = this;
    if (inFlight === null) {
      if (nowUs < this.restUntilUs) options.tickWithin(restMs);
      else this.proposeNext(state, nowUs);
    } else if (inFlight.proposal.leases.every((lease) => this.isDecided(state, lease))) {
      this.inFlight = null;
      for (const lease of inFlight.proposal.leases) this.settle(state, lease, nowUs);
      this.restUntilUs = nowUs + restMs * 1000;
      options.tickWithin(restMs);
    } else if (nowUs - inFlight.sentUs >= resendUs) this.send(inFlight.proposal, nowUs);
    if (this.inFlight !== null || this.leases.all.size > 0 || this.rotation.hasBacklog) options.tickWithin(pollMs);
  }

  /**
   * Reads the row of a lease's run. A row in a lost segment counts as gone, so its lease is dropped and expires. One
   * lost segment thus cannot stop the actions of all tenants.
   */
  private find(state: State, { tenantId, runId }: Lease): StartedAction | undefined {
    return unlessLost(() => this.options.queue.find(state, tenantId, runId), undefined);
  }

  /**
   * Whether the update proposed for this lease has been applied, or can no longer be. Either way, the row no longer has
   * the version that the update expects.
   */
  private isDecided(state: State, lease: Lease): boolean {
    return this.find(state, lease)?.version !== lease.version;
  }

  private drop(lease: Lease): void {
    this.leases.drop(lease);
    this.rotation.wake(lease.tenantId);
  }

  private settle(state: State, lease: Lease, nowUs: number): void {
    const action = this.find(state, lease);
    if (action?.row.holder !== lease.holder) return this.drop(lease);
    lease.expiresAt = action.expiresAt ?? 0;
    if (lease.abort !== null || lease.expiresAt <= nowUs) return;
    const { action: name, input, runId, attempt, caller, startedAt } = action.row;
    const run = { tenantId: lease.tenantId, name, input, runId, attempt, caller, startedAt };
    lease.abort = this.options.port.run(run, (end) => {
      lease.end ??= end;
      if (this.leases.all.has(lease)) this.options.tickWithin(0);
    });
  }

  private proposeNext(state: State, nowUs: number): void {
    const proposal = new Proposal();
    const extendBeforeUs = nowUs + this.options.queue.leaseMs * 1000 * leaseLeftMin;
    for (const lease of this.leases.all) {
      if (proposal.space === 0) break;
      const hasStep = lease.end !== null || lease.expiresAt <= extendBeforeUs;
      // Skip a lease that needs no update, unless its tenant's actions are on hold. One cause of a hold is that the
      // tenant has moved to another cluster, and its attempts must then stop at once.
      if (!hasStep && this.options.queue.heldUntil(state, lease.tenantId) <= nowUs) continue;
      const action = this.find(state, lease);
      if (action?.row.holder !== lease.holder) this.drop(lease);
      else if (hasStep) {
        lease.version = action.version;
        proposal.add(lease);
      }
    }
    if (nowUs >= this.pollAtUs) {
      this.pollAtUs = nowUs + pollMs * 1000;
      this.rotation.wakeAll();
    }
    const hasSlots = this.pauses.size === 0 && this.rotation.fill(state, proposal, nowUs);
    if (proposal.leases.length > 0) this.send(proposal, nowUs);
    else if (hasSlots && this.rotation.hasNext) this.options.tickWithin(restMs);
    else if (hasSlots && this.dueUs < nowUs + pollMs * 1000)
      this.options.tickWithin(Math.max(1, Math.ceil((this.dueUs - nowUs) / 1000)));
  }

  private send(proposal: Proposal, sentUs: number): void {
    assert(this.inFlight === null || this.inFlight.proposal === proposal, 'one proposal is in flight at a time');
    this.inFlight = { proposal, sentUs };
    this.options.propose(this.options.queue.encode(proposal.steps));
  }
}
