// All tenants share one thread, and a running handler cannot be paused. A caller with slow handlers could therefore
// take nearly all of a node's time.
//
// Two rules prevent that. Tenants and callers that have used less time recently go first. And after a slow handler its
// caller must wait, or "rest", for so long that slow handlers together get half of the time. Both rules affect only the
// order and timing of work.
//
// For example, a lone caller whose handler took 40 ms rests for 40 ms. If two tenants have one such caller each, each
// rests for 120 ms.

/** Recorded use is halved this often. */
const halfLifeMs = 250;
/**
 * The use of time that raises a rank by one, which is 5 to 10% of the node's time. Ordinary callers stay below it, and
 * so keep their order of arrival.
 */
const rankStepMs = 25;
/**
 * The factor of the tenant's use in a rank. No caller's own use reaches it, so the tenant's use always decides first.
 */
const ranksPerTenant = 1_024;
/** A handler that takes this long counts as slow. It cannot be interrupted, so its caller must rest afterwards. */
export const slowHandlerMs = 15;
/**
 * After a slow handler, no handler starts for this fraction of the time that it took. The pause lets the node send
 * heartbeats and replies between two slow handlers.
 */
const pauseShare = 1 / 4;
const pauseMsMax = 30;
/** The longest rest, however many callers are slow. */
const restMsMax = 2_000;
/**
 * The longest that a caller with slow handlers waits for an op with its tenant's bulk writes. The wait needs a limit
 * because a view change may have discarded the op.
 */
const bulkTurnMsMax = 500;
/**
 * The longest that a tenant's bulk writes are held back to let one of its slow handlers start. The same limit applies
 * again once that handler has finished.
 */
const slowTurnMsMax = 150;
/** Quick handlers in a row after which a caller no longer counts as slow. */
const quickRunsMin = 3;
/**
 * After an op that took at least `msMin` to apply, slow handlers wait so that the backups can apply it too. The wait
 * ends about `sinceHandlerMsMax` after the last slow handler at the latest.
 */
const longOp = { msMin: 30, sinceHandlerMsMax: 500 } as const;

interface Use {
  usedMs: number;
  restsUntilMs: number;
  /**
   * When the caller's next handler may start, as last computed. It can be later than `restsUntilMs`, because some waits
   * apply to all callers with slow handlers.
   */
  waitsUntilMs: number;
  /** How many quick handlers the caller has run since its last slow one. */
  quickRuns: number;
}

interface TenantUse {
  usedMs: number;
  readonly callers: Map<string, Use>;
  /**
   * Whose turn it is within the tenant. Its bulk writes and slow handlers alternate, so that another tenant's call does
   * not wait for both.
   */
  turn: 'slow' | 'bulk' | 'bulk-awaited' | 'after-bulk';
  /** When the current turn ends. Slow callers wait until then if it is a bulk turn, and bulk writes wait otherwise. */
  turnEndsMs: number;
}

const isBulkTurn = ({ turn }: TenantUse): boolean => turn === 'bulk' || turn === 'bulk-awaited';

/** The recent use of time by each tenant and caller. All times come from one monotonic clock, in milliseconds. */
export class TimeShares {
  private readonly tenants = new Map<number, TenantUse>();
  /** By tenant, the callers that are waiting after a slow handler, or whose wait has only just ended. */
  private readonly slow = new Map<number, Set<Use>>();
  private pausedUntilMs = 0;
  /** Until this time, no caller in `slow` may start a handler, even if its own wait is over. */
  private slowUntilMs = 0;
  private halvedAtMs = 0;

  /** Whether any caller has run a slow handler recently. If none has, no caller has to wait. */
  get hasSlowCallers(): boolean {
    return this.slow.size > 0;
  }

  /** Records any work that was done for a caller. */
  charge(tenantId: number, caller: string, tookMs: number, nowMs: number): void {
    if (tookMs <= 0) return;
    this.useOf(tenantId, caller, nowMs).usedMs += tookMs;
    (this.tenants.get(tenantId) as TenantUse).usedMs += tookMs;
  }

  /** Work of a lower rank goes first. The tenant's use decides, and then the caller's. */
  rank(tenantId: number, caller: string, nowMs: number): number {
    this.decay(nowMs);
    const tenant = this.tenants.get(tenantId);
    if (tenant === undefined) return 0;
    const own = Math.floor((tenant.callers.get(caller)?.usedMs ?? 0) / rankStepMs);
    return Math.floor(tenant.usedMs / rankStepMs) * ranksPerTenant + Math.min(own, ranksPerTenant - 1);
  }

  /**
   * Records that a handler ended at `endMs`; `charge` counts its time separately. If it was slow, its caller must wait
   * before the next one. The wait is chosen so that slow handlers together take half of the node's time, divided
   * equally between tenants and then between each tenant's callers.
   */
  noteHandler(tenantId: number, caller: string, tookMs: number, endMs: number): void {
    if (tookMs < slowHandlerMs) return this.noteQuick(tenantId, caller, endMs);
    const use = this.useOf(tenantId, caller, endMs);
    const callers = (this.slow.get(tenantId) ?? new Set()).add(use);
    this.slow.set(tenantId, callers);
    const restMs = tookMs * (2 * this.slow.size * callers.size - 1);
    use.restsUntilMs = endMs + Math.min(restMs, restMsMax);
    use.waitsUntilMs = use.restsUntilMs;
    use.quickRuns = 0;
    this.slowUntilMs = Math.max(this.slowUntilMs, endMs + tookMs);
    this.pausedUntilMs = Math.max(this.pausedUntilMs, endMs + Math.min(tookMs * pauseShare, pauseMsMax));
    const tenant = this.tenants.get(tenantId) as TenantUse;
    if (tenant.turn !== 'after-bulk') return;
    tenant.turn = 'slow';
    tenant.turnEndsMs = endMs + Math.min(tookMs * (1 - pauseShare), slowTurnMsMax);
  }

  /**
   * Holds slow handlers for twice the time of a long op, so that the backups can apply it and the next op can commit.
   */
  noteApplied(tookMs: number, endMs: number): void {
    if (tookMs < longOp.msMin) return;
    const untilMs = Math.min(endMs + 2 * tookMs, this.pausedUntilMs + longOp.sinceHandlerMsMax);
    this.slowUntilMs = Math.max(this.slowUntilMs, untilMs);
  }

  /** Records that the primary has prepared a large op of the tenant's bulk writes. */
  startBulk(tenantId: number, nowMs: number): void {
    const tenant = this.tenants.get(tenantId);
    if (tenant === undefined || !this.slow.has(tenantId)) return;
    // Do not start a bulk turn during the slow callers' turn. Bulk requests with mutations are not held back, so a
    // stream of them could otherwise starve the slow callers.
    if (this.holdsBulk(tenantId, nowMs)) return;
    tenant.turn = 'bulk';
    tenant.turnEndsMs = nowMs + bulkTurnMsMax;
  }

  /** Records that no bulk op is in flight. */
  endBulk(nowMs: number): void {
    for (const tenantId of this.slow.keys()) {
      const tenant = this.tenants.get(tenantId);
      if (tenant === undefined || !isBulkTurn(tenant)) continue;
      tenant.turnEndsMs = tenant.turn === 'bulk-awaited' ? nowMs + slowTurnMsMax : 0;
      tenant.turn = 'after-bulk';
    }
  }

  /** Whether the tenant's bulk writes must wait for a slow handler of that tenant. */
  holdsBulk(tenantId: number, nowMs: number): boolean {
    const tenant = this.tenants.get(tenantId);
    return tenant !== undefined && !isBulkTurn(tenant) && nowMs < tenant.turnEndsMs;
  }

  /** How long the caller's next handler must wait; 0 if it may start. */
  waitMs(tenantId: number, caller: string, nowMs: number): number {
    if (!this.hasSlowCallers) return 0;
    this.decay(nowMs);
    const tenant = this.tenants.get(tenantId);
    const use = tenant?.callers.get(caller);
    if (tenant === undefined || use === undefined || use.restsUntilMs === 0)
      return Math.max(0, this.pausedUntilMs - nowMs);
    use.waitsUntilMs = Math.max(use.restsUntilMs, this.slowUntilMs);
    if (use.waitsUntilMs <= nowMs && isBulkTurn(tenant) && nowMs < tenant.turnEndsMs) {
      tenant.turn = 'bulk-awaited';
      use.waitsUntilMs = tenant.turnEndsMs;
    }
    return Math.max(0, use.waitsUntilMs - nowMs);
  }

  /** Whether the caller must wait beyond the pause that applies to all callers. */
  isResting(tenantId: number, caller: string, nowMs: number): boolean {
    return this.waitMs(tenantId, caller, nowMs) > Math.max(0, this.pausedUntilMs - nowMs);
  }

  private noteQuick(tenantId: number, caller: string, nowMs: number): void {
    const slow = this.slow.get(tenantId);
    const use = slow && this.tenants.get(tenantId)?.callers.get(caller);
    if (use === undefined || use.restsUntilMs > nowMs || ++use.quickRuns < quickRunsMin) return;
    if (slow?.delete(use) === true) use.restsUntilMs = 0;
  }

  clone(): TimeShares {
    const copy = new TimeShares();
    copy.pausedUntilMs = this.pausedUntilMs;
    copy.slowUntilMs = this.slowUntilMs;
    copy.halvedAtMs = this.halvedAtMs;
    for (const [tenantId, { callers, ...tenant }] of this.tenants) {
      const copies = new Map([...callers].map(([caller, use]) => [caller, { ...use }]));
      copy.tenants.set(tenantId, { ...tenant, callers: copies });
      const slow = [...copies.values()].filter(({ restsUntilMs }) => restsUntilMs > 0);
      if (slow.length > 0) copy.slow.set(tenantId, new Set(slow));
    }
    return copy;
  }

  private useOf(tenantId: number, caller: string, nowMs: number): Use {
    if (this.tenants.size === 0) this.halvedAtMs = nowMs;
    this.decay(nowMs);
    let tenant = this.tenants.get(tenantId);
    if (tenant === undefined)
      this.tenants.set(tenantId, (tenant = { usedMs: 0, callers: new Map(), turn: 'slow', turnEndsMs: 0 }));
    let use = tenant.callers.get(caller);
    if (use === undefined)
      tenant.callers.set(caller, (use = { usedMs: 0, restsUntilMs: 0, waitsUntilMs: 0, quickRuns: 0 }));
    return use;
  }

  /**
   * Halves the recorded use for each half-life that has passed. It also forgets idle callers, so only those of the last
   * few seconds take memory.
   */
  private decay(nowMs: number): void {
    const halvings = Math.floor((nowMs - this.halvedAtMs) / halfLifeMs);
    if (halvings < 1 || this.tenants.size === 0) return;
    this.halvedAtMs += halvings * halfLifeMs;
    const factor = 2 ** -halvings;
    for (const [tenantId, tenant] of this.tenants) {
      const slow = this.slow.get(tenantId);
      tenant.usedMs *= factor;
      for (const [caller, use] of tenant.callers) {
        use.usedMs *= factor;
        if (use.waitsUntilMs + halfLifeMs < nowMs && slow?.delete(use) === true) use.restsUntilMs = 0;
        if (use.usedMs < 1 && slow?.has(use) !== true) tenant.callers.delete(caller);
      }
      if (slow?.size === 0) this.slow.delete(tenantId);
      if (tenant.callers.size === 0 && tenant.usedMs < 1) this.tenants.delete(tenantId);
    }
  }
}
