// In a single queue, a caller that sends a flood of work delays everyone who comes after it. So each caller has a queue
// of its own, called a lane. Tenants take turns, and each tenant's turns rotate between its callers.
//
// For example, if tenant A has the busy callers a1 and a2, and tenant B has only b1, the order is a1, b1, a2, b1.

import { assert } from '../assert.ts';
import { YoungMap } from '../young-map.ts';
import type { Account } from './account.ts';
import { type Place, Turns } from './turns.ts';

/** One account's waiting work. From `open` until `close`, it is either ready or paused. */
export interface Lane<Work, A extends Account = Account> extends Place<Lane<Work, A>> {
  readonly account: A;
  readonly work: Work;
  readonly tenant: Tenant<Work, A>;
}

/** The lanes of one tenant. The entry exists while the tenant has a lane, and is queued while one of them is ready. */
interface Tenant<Work, A extends Account> extends Place<Tenant<Work, A>> {
  readonly lanes: Map<unknown, Lane<Work, A>>;
  readonly turns: Turns<Lane<Work, A>>;
}

/**
 * Decides whose turn is next: round-robin between tenants, and between the callers of each. See
 * docs/internals/requests.md#fairness.
 */
export class FairQueue<Work, A extends Account = Account> {
  readyCount = 0;
  private readonly tenants = new YoungMap<unknown, Tenant<Work, A>>();
  private readonly turns = new Turns<Tenant<Work, A>>();
  private readonly createWork: () => Work;

  constructor(createWork: () => Work) {
    this.createWork = createWork;
  }

  get isEmpty(): boolean {
    return this.tenants.size === 0;
  }

  get(account: A): Lane<Work, A> | undefined {
    return this.tenants.get(account.tenant)?.lanes.get(account.caller);
  }

  /**
   * Returns the account's lane, and creates it if needed. A new lane or tenant is queued last. With `mayLead` it may
   * take its first turn early, as `Turns` describes.
   */
  open(account: A, mayLead = false): Lane<Work, A> {
    let tenant = this.tenants.get(account.tenant);
    if (tenant === undefined) {
      tenant = { status: 'out', before: undefined, after: undefined, lanes: new Map(), turns: new Turns() };
      this.tenants.set(account.tenant, tenant);
    }
    let lane = tenant.lanes.get(account.caller);
    if (lane !== undefined) return lane;
    lane = { status: 'out', before: undefined, after: undefined, account, work: this.createWork(), tenant };
    tenant.lanes.set(account.caller, lane);
    this.readyCount += 1;
    tenant.turns.add(lane, mayLead);
    this.turns.add(tenant, mayLead && tenant.lanes.size === 1);
    return lane;
  }

  /** The lane must not be used afterwards. */
  close(lane: Lane<Work, A>): void {
    this.pause(lane);
    assert(lane.tenant.lanes.delete(lane.account.caller), 'a lane is closed once');
    if (lane.tenant.lanes.size === 0) this.tenants.delete(lane.account.tenant);
  }

  pause(lane: Lane<Work, A>): void {
    if (lane.status !== 'out') this.readyCount -= 1;
    lane.tenant.turns.delete(lane);
    if (lane.tenant.turns.first === undefined) this.turns.delete(lane.tenant);
  }

  /** Queues a paused lane last. A ready one keeps its place. */
  resume(lane: Lane<Work, A>): void {
    if (lane.status === 'out') this.readyCount += 1;
    lane.tenant.turns.add(lane);
    this.turns.add(lane.tenant);
  }

  /** The lane whose turn it is, if any is ready. It keeps its place until `endTurn`. */
  next(): Lane<Work, A> | undefined {
    return this.turns.next()?.turns.next();
  }

  /**
   * Returns the first ready lane for which `accepts` is true, searching tenant by tenant in queue order. It does not
   * reorder the queue, and unlike `next` it gives new lanes no priority.
   */
  find(accepts: (lane: Lane<Work, A>) => boolean, skips?: (tenant: unknown) => boolean): Lane<Work, A> | undefined {
    for (let tenant = this.turns.first; tenant !== undefined; tenant = tenant.after) {
      if (skips?.(tenant.turns.first?.account.tenant) === true) continue;
      for (let lane = tenant.turns.first; lane !== undefined; lane = lane.after) if (accepts(lane)) return lane;
    }
    return undefined;
  }

  /**
   * Moves the lane and its tenant to the back of their queues. `tookMs` is the length of the turn, which limits for how
   * long lanes opened with `mayLead` can go ahead of older ones.
   */
  endTurn(lane: Lane<Work, A>, tookMs = 0): void {
    assert(lane.status !== 'out', 'only a ready lane has a turn');
    lane.tenant.turns.endTurn(lane, tookMs);
    this.turns.endTurn(lane.tenant, tookMs);
  }

  /** The first ready lanes, in the order of `find`. */
  ready(countMax = Number.POSITIVE_INFINITY): Lane<Work, A>[] {
    const lanes: Lane<Work, A>[] = [];
    if (countMax > 0) this.find((lane) => lanes.push(lane) >= countMax);
    return lanes;
  }

  /** The ready and the paused lanes, tenant by tenant, in the order of opening. */
  *all(): Generator<Lane<Work, A>, undefined> {
    for (const { lanes } of this.tenants.values()) yield* lanes.values();
  }
}
