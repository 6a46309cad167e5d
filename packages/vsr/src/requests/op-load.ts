import type { RequestLoad } from '../protocol/state-machine.ts';
import type { PreparedLoad } from './state.ts';

// Whatever is in the pipeline is applied before any later request or timer, and several ops can commit at once. The
// primary therefore keeps costly requests in its queue, where others can pass them.
//
// Applying a full op of bulk requests blocks the primary, and then the backups. The next op is a gap without such
// requests. It commits once the backups have caught up, and what has arrived meanwhile gets ahead of the next bulk op.

// A request that needs expansion must see every earlier write of its tenant. So all of that tenant's requests wait
// until the pipeline has none of its ops, which the primary would otherwise execute twice: to expand, and again to
// apply. They also wait for any expanded op in the pipeline, because a further expansion would delay its commit. The
// exception is an expanded op of the same tenant alone: it is cheap to repeat, and no other tenant waits for it.

/** Once a tenant's ordinary requests in the pipeline add up to this much work, its further requests wait. */
const tenantWorkMax = 2;
/**
 * The bulk work that a tenant may add to a full op, so that it does not wait behind another tenant's large requests.
 */
const smallWorkMax = 1 / 8;

/** An op with at least this much bulk work counts as full, and is followed by a gap: an op without bulk requests. */
const fullWorkMin = 1 / 2;
/**
 * The most bulk work in one op while several tenants are writing. It is low because other requests wait for that work
 * twice: on the primary, and again on a backup.
 */
const sharedWorkMax = 1 / 4;

const addTo = (sums: Map<number, number>, { group: tenant, work }: RequestLoad): unknown =>
  sums.set(tenant, (sums.get(tenant) ?? 0) + work);

/**
 * Returns the pipeline's loads after a system op is prepared. If that op follows a gap (the op without bulk requests
 * after a full bulk op), the next bulk op must wait for it. Otherwise both would commit together, and timers that fell
 * due during one bulk op would wait for a second.
 */
export function withSystemOp(prepared: readonly PreparedLoad[], applied: number, op: number): readonly PreparedLoad[] {
  if (!prepared.some(({ bulk }) => bulk === 'gap')) return prepared;
  return [...prepared.filter((each) => each.op > applied), { op, bulk: 'some', ordinary: new Map() }];
}

/** The estimated work of the op that is being filled. */
export class OpLoad {
  readonly isGap: boolean;
  private readonly pipeline: readonly PreparedLoad[];
  private readonly ordinary = new Map<number, number>();
  private readonly bulk = new Map<number, number>();
  private readonly bulkWorkMax: number;
  private bulkWork = 0;
  /** The bulk work that was added after the op was full. */
  private smallWork = 0;
  /** The tenants that wait for the pipeline. */
  private readonly held = new Set<number>();

  /** `prepared` is the result of `preparedAs` for the previous batch, and `applied` the last op that is applied. */
  constructor(prepared: readonly PreparedLoad[] = [], applied = 0, isShared = false) {
    this.bulkWorkMax = isShared ? sharedWorkMax : 1;
    this.pipeline = prepared.filter(({ op }) => op > applied);
    this.isGap = prepared.some(({ op, bulk }) => op <= applied && bulk === 'full');
  }

  /** Holds back the tenants whose requests cannot be expanded yet. Call it before `admits`. */
  holdFor(queue: readonly { readonly load?: RequestLoad }[], mayOverlap = false): void {
    for (const { load } of queue) {
      if (load?.needsExpansion !== true) continue;
      const tenant = load.group;
      const blocks = ({ isExpanded, ordinary, bulkGroups }: PreparedLoad): boolean =>
        isExpanded === true || ordinary.has(tenant) || bulkGroups?.includes(tenant) === true;
      const isOwn = ({ isExpanded, ordinary, bulk }: PreparedLoad): boolean =>
        isExpanded === true && bulk === 'none' && ordinary.size === 1 && ordinary.has(tenant);
      if (this.pipeline.some(blocks) && !(mayOverlap && this.pipeline.every(isOwn))) this.held.add(tenant);
    }
  }

  /**
   * Whether the op may take a request with this load. The first request is always accepted if the pipeline is empty,
   * unless this op is the gap that must stay free of bulk requests.
   */
  admits(load: RequestLoad | undefined): boolean {
    if (load === undefined) return true;
    const { group: tenant, work, isBulk } = load;
    if (this.held.has(tenant)) return false;
    if (!isBulk) return this.ordinaryWork(tenant) < tenantWorkMax;
    if (this.isGap || this.pipeline.some(({ bulk }) => bulk !== 'none')) return false;
    return this.hasRoomFor(work) || (this.smallWork < 1 && (this.bulk.get(tenant) ?? 0) + work <= smallWorkMax);
  }

  /** Whether `admits` would accept all of these requests in turn. The test is conservative: false proves nothing. */
  admitsAll(requests: readonly { readonly load?: RequestLoad }[]): boolean {
    if (this.held.size > 0) return false;
    let work = 0;
    for (const { load } of requests) if (load !== undefined) work += load.isBulk ? tenantWorkMax : load.work;
    for (const { ordinary } of this.pipeline) for (const each of ordinary.values()) work += each;
    return work < tenantWorkMax;
  }

  add(load: RequestLoad | undefined): void {
    if (load === undefined) return;
    addTo(load.isBulk ? this.bulk : this.ordinary, load);
    if (!load.isBulk) return;
    if (this.hasRoomFor(load.work)) this.bulkWork += load.work;
    else this.smallWork += load.work;
  }

  /** The work of the request's tenant in this op. */
  workOfTenant(load: RequestLoad | undefined): number {
    return load === undefined ? 0 : (this.ordinary.get(load.group) ?? 0) + (this.bulk.get(load.group) ?? 0);
  }

  /** Whether the op already has a request of the same tenant and the same kind, bulk or ordinary. */
  hasLike(load: RequestLoad | undefined): boolean {
    return load !== undefined && (load.isBulk ? this.bulk : this.ordinary).has(load.group);
  }

  /** The tenants with more than a little bulk work in this op. */
  get largeTenants(): readonly number[] {
    return [...this.bulk].filter(([, work]) => work > smallWorkMax).map(([tenant]) => tenant);
  }

  /** Returns the loads of the ops in the pipeline once this batch is prepared as `op`. */
  preparedAs(op: number, isExpanded = false): readonly PreparedLoad[] {
    const { pipeline, ordinary, bulkWork } = this;
    // Make the next bulk op wait for ordinary ops that follow a gap, so that its prepare tells the backups that they
    // are committed. Otherwise the backups would apply those ops together with the bulk op, and their watchers would
    // wait for two bulk ops.
    const followsGap = ordinary.size > 0 && pipeline.some(({ bulk }) => bulk === 'gap');
    const isAwaited = this.bulk.size > 0 || followsGap;
    const bulk = this.isGap
      ? 'gap'
      : bulkWork >= Math.min(fullWorkMin, this.bulkWorkMax)
        ? 'full'
        : isAwaited
          ? 'some'
          : 'none';
    if (bulk === 'none' && ordinary.size === 0 && !isExpanded) return pipeline;
    const bulkGroups = this.bulk.size > 0 && { bulkGroups: [...this.bulk.keys()] };
    return [...pipeline, { op, bulk, ordinary, ...bulkGroups, ...(isExpanded && { isExpanded }) }];
  }

  private hasRoomFor(bulkWork: number): boolean {
    return this.bulkWork === 0 || this.bulkWork + bulkWork <= this.bulkWorkMax;
  }

  private ordinaryWork(tenant: number): number {
    return this.pipeline.reduce(
      (sum, { ordinary }) => sum + (ordinary.get(tenant) ?? 0),
      this.ordinary.get(tenant) ?? 0,
    );
  }
}
