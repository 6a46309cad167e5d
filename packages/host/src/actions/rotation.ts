import type { ActionQueue } from '@kimberlite/adapter';
import { type Account, FairQueue, type Lane } from '@kimberlite/base/internal';
import type { Logger } from '../context/ports.ts';
import type { ActionPort } from '../context/action-port.ts';
import type { Leases, Proposal } from './leases.ts';
import { Throttle } from './throttle.ts';
import { unlessLost } from './unless-lost.ts';

/** The tenants that are looked at for one op. */
const tenantsPerOpMax = 64;

export interface RotationOptions<State> {
  readonly queue: ActionQueue<State>;
  readonly port: ActionPort;
  readonly leases: Leases;
  readonly logger: Logger;
  /** Unique to this boot. */
  readonly nonce: string;
}

/** What is remembered of a tenant while it has ready actions. */
type Backlog = Lane<{ lastName: string; hasWarned: boolean }, Account<number | Throttle>>;

interface DispatchPass<State> {
  readonly state: State;
  readonly proposal: Proposal;
  readonly names: readonly string[];
  readonly nowUs: number;
  free: number;
}

/** Chooses the ready actions to lease: in rotation between tenants, and between the actions of each. */
export class Rotation<State> {
  private readonly options: RotationOptions<State>;
  /**
   * The round-robin queue: one lane for each tenant, and one for each throttle that is due. A lane is paused when none
   * of its actions can begin.
   */
  private readonly backlogs = new FairQueue<Backlog['work'], Backlog['account']>(() => ({
    lastName: '',
    hasWarned: false,
  }));
  private readonly throttles = new Map<string, Throttle>();
  private holders = 0;

  constructor(options: RotationOptions<State>) {
    this.options = options;
  }

  get hasNext(): boolean {
    return this.backlogs.readyCount > 0;
  }

  get hasBacklog(): boolean {
    return !this.backlogs.isEmpty;
  }

  /** When a throttle next lets an attempt begin. It may be infinite. */
  get dueUs(): number {
    return Math.min(...[...this.throttles.values()].map(({ dueUs }) => dueUs));
  }

  /** When its limits allow the next attempt of an action. */
  allowedUs(name: string): number {
    return this.throttles.get(name)?.allowedUs ?? -Infinity;
  }

  wake(tenant: number | Throttle): void {
    this.backlogs.resume(this.backlogs.open({ tenant, caller: null }));
  }

  /**
   * Makes every paused tenant and throttle eligible again. Call it periodically, because the loaded functions and the
   * free slots can change without notice.
   */
  wakeAll(): void {
    for (const backlog of this.backlogs.all()) this.backlogs.resume(backlog);
  }

  clear(): void {
    this.throttles.clear();
    for (const backlog of this.backlogs.all()) this.backlogs.close(backlog);
  }

  /** Adds new leases to the proposal. Returns false if it has run out of slots. */
  fill(state: State, proposal: Proposal, nowUs: number): boolean {
    const { port } = this.options;
    for (const throttle of this.throttles.values()) if (throttle.dueUs <= nowUs) this.wake(throttle);
    if (!this.hasNext) return true;
    const round = { state, proposal, nowUs, names: port.names(), free: port.free() };
    let left = Math.min(this.backlogs.readyCount, tenantsPerOpMax);
    for (let backlog = this.backlogs.next(); backlog !== undefined; backlog = this.backlogs.next()) {
      if (round.free <= 0 && round.names.length > 0) return false;
      if (left === 0 || proposal.space === 0) break;
      this.backlogs.pause(backlog);
      const share = Math.ceil(Math.min(proposal.space, round.free) / left--);
      const { tenant } = backlog.account;
      if (typeof tenant !== 'number') {
        this.backlogs.close(backlog);
        this.serveThrottle(round, tenant, Math.max(1, share));
      } else if (unlessLost(() => this.serve(round, tenant, backlog, share), false)) this.backlogs.resume(backlog);
    }
    return true;
  }

  /** Leases up to `share` of a tenant's actions, and returns whether there was any. */
  private serve(round: DispatchPass<State>, tenantId: number, backlog: Backlog, share: number): boolean {
    const { queue, port } = this.options;
    const { state, proposal, names, nowUs } = round;
    const heldUntil = queue.heldUntil(state, tenantId);
    if (heldUntil === Number.POSITIVE_INFINITY) this.backlogs.close(backlog);
    if (heldUntil > nowUs) return false;
    const first = names.indexOf(backlog.work.lastName) + 1;
    const turns = [...names.slice(first), ...names.slice(0, first)].map((name) => ({
      name,
      runs: queue.readyRuns(state, tenantId, name),
    }));
    let taken = 0;
    for (let turn = turns.shift(); turn !== undefined && taken < share && proposal.space > 0; turn = turns.shift()) {
      if (port.limits?.(turn.name) !== undefined) {
        if (turn.runs.next().done !== true) this.joinThrottle(turn.name, tenantId, nowUs);
      } else if (this.lease(round, tenantId, turn.name, turn.runs)) {
        turns.push(turn);
        backlog.work.lastName = turn.name;
        taken += 1;
      }
    }
    if (taken === 0) this.review(round, tenantId, backlog);
    return taken > 0;
  }

  private joinThrottle(name: string, tenantId: number, nowUs: number): void {
    const throttle = this.throttles.get(name) ?? new Throttle(name, this.options.port, this.options.leases);
    this.throttles.set(name, throttle);
    throttle.join(tenantId, nowUs);
    if (throttle.dueUs <= nowUs) this.wake(throttle);
  }

  /**
   * Begins the attempts that an action's limits allow. A tenant that cannot begin one leaves this action's queue, and
   * rejoins it the next time that tenant is served.
   */
  private serveThrottle(round: DispatchPass<State>, throttle: Throttle, share: number): void {
    const { queue } = this.options;
    const { state, proposal, names, nowUs } = round;
    const { name } = throttle;
    const lease = (tenantId: number): boolean =>
      names.includes(name) &&
      queue.heldUntil(state, tenantId) <= nowUs &&
      unlessLost(() => this.lease(round, tenantId, name, queue.readyRuns(state, tenantId, name)), false);
    for (let left = share; left > 0 && proposal.space > 0; left--) if (!throttle.turn(nowUs, lease)) return;
  }

  /** Leases the next of `runs` if there is one and its action may take a slot. */
  private lease(
    round: DispatchPass<State>,
    tenantId: number,
    name: string,
    runs: Iterator<string, undefined>,
  ): boolean {
    const { queue, leases, nonce } = this.options;
    if (!leases.admits(tenantId, name, round.free)) return false;
    for (let runId = runs.next().value; runId !== undefined; runId = runs.next().value) {
      // Skip a run that this primary already holds a lease for. It can still look ready if that lease is only proposed,
      // or if its attempt has outlasted the lease.
      const action = leases.has(tenantId, runId) ? undefined : queue.find(round.state, tenantId, runId);
      if (action === undefined) continue;
      round.proposal.add(leases.add(action, `${nonce}:${++this.holders}`));
      round.free -= 1;
      return true;
    }
    return false;
  }

  private review({ state, names }: DispatchPass<State>, tenantId: number, backlog: Backlog): void {
    const ready = [...this.options.queue.readyActions(state, tenantId).keys()];
    if (ready.length === 0) this.backlogs.close(backlog);
    const action = ready.find((name) => !names.includes(name));
    if (action !== undefined && !backlog.work.hasWarned)
      this.options.logger.write('warn', 'started actions wait, because the module lacks their action', {
        tenantId,
        action,
      });
    backlog.work.hasWarned = action !== undefined;
  }
}
