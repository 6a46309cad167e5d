import type { RequestLoad } from '../protocol/state-machine.ts';
import type { PreparedLoad } from './state.ts';

// Whatever is in the pipeline is applied before any later request or timer, and several ops can commit at once. The primary
// therefore keeps costly requests in its queue, where others can pass them.
//
// Applying a full op of bulk requests blocks the primary, and then the backups. The next op is a gap without such requests. It
// commits once the backups have caught up, and what has arrived meanwhile gets ahead of the next bulk op.

// A request that needs expansion must see every earlier write of its group. Its whole group waits until the pipeline has none of
// that group's ops, so that the primary need not execute them twice. It also waits for any other expanded op, whose commit it would
// delay. The exception is an expanded op of that group alone: it is cheap to repeat, and no other group waits for it.

/** The work of a group's ordinary requests in the pipeline, from which its further ones wait. */
const groupWorkMax = 2;
/** The bulk work that a group may add to a full op, so that it does not wait behind another group's large requests. */
const smallWorkMax = 1 / 8;

/** The bulk work from which an op is followed by a gap. */
const fullWorkMin = 1 / 2;
/** The bulk work of an op while several groups are writing. A request waits for it on the primary, and again on a backup. */
const sharedWorkMax = 1 / 4;

const addTo = (sums: Map<number, number>, { group, work }: RequestLoad): unknown =>
  sums.set(group, (sums.get(group) ?? 0) + work);

/**
 * The pipeline with a system op. Timers that fell due during a bulk op follow its gap, and the next bulk op waits for them too.
 * Otherwise the two would commit together, and those timers would wait for two bulk ops.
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
  /** The groups that wait for the pipeline. */
  private readonly held = new Set<number>();

  /** `prepared` is the result of `preparedAs` for the previous batch, and `applied` the last op that is applied. */
  constructor(prepared: readonly PreparedLoad[] = [], applied = 0, isShared = false) {
    this.bulkWorkMax = isShared ? sharedWorkMax : 1;
    this.pipeline = prepared.filter(({ op }) => op > applied);
    this.isGap = prepared.some(({ op, bulk }) => op <= applied && bulk === 'full');
  }

  /** Holds back the groups whose requests cannot be expanded yet. Call it before `admits`. */
  holdFor(queue: readonly { readonly load?: RequestLoad }[], mayOverlap = false): void {
    for (const { load } of queue) {
      if (load?.needsExpansion !== true) continue;
      const { group } = load;
      const blocks = ({ isExpanded, ordinary, bulkGroups }: PreparedLoad): boolean =>
        isExpanded === true || ordinary.has(group) || bulkGroups?.includes(group) === true;
      const isOwn = ({ isExpanded, ordinary, bulk }: PreparedLoad): boolean =>
        isExpanded === true && bulk === 'none' && ordinary.size === 1 && ordinary.has(group);
      if (this.pipeline.some(blocks) && !(mayOverlap && this.pipeline.every(isOwn))) this.held.add(group);
    }
  }

  /** Whether the op may take a request. With an empty pipeline and no gap, it takes any as its first. */
  admits(load: RequestLoad | undefined): boolean {
    if (load === undefined) return true;
    const { group, work, isBulk } = load;
    if (this.held.has(group)) return false;
    if (!isBulk) return this.ordinaryWork(group) < groupWorkMax;
    if (this.isGap || this.pipeline.some(({ bulk }) => bulk !== 'none')) return false;
    return this.hasRoomFor(work) || (this.smallWork < 1 && (this.bulk.get(group) ?? 0) + work <= smallWorkMax);
  }

  /** Whether `admits` would accept all of these in turn. It may say no although it would. */
  admitsAll(requests: readonly { readonly load?: RequestLoad }[]): boolean {
    if (this.held.size > 0) return false;
    let work = 0;
    for (const { load } of requests) if (load !== undefined) work += load.isBulk ? groupWorkMax : load.work;
    for (const { ordinary } of this.pipeline) for (const each of ordinary.values()) work += each;
    return work < groupWorkMax;
  }

  add(load: RequestLoad | undefined): void {
    if (load === undefined) return;
    addTo(load.isBulk ? this.bulk : this.ordinary, load);
    if (!load.isBulk) return;
    if (this.hasRoomFor(load.work)) this.bulkWork += load.work;
    else this.smallWork += load.work;
  }

  /** The work of the request's group in this op. */
  workOfGroup(load: RequestLoad | undefined): number {
    return load === undefined ? 0 : (this.ordinary.get(load.group) ?? 0) + (this.bulk.get(load.group) ?? 0);
  }

  /** Whether the op has a request of the same group and kind. */
  hasLike(load: RequestLoad | undefined): boolean {
    return load !== undefined && (load.isBulk ? this.bulk : this.ordinary).has(load.group);
  }

  /** The groups with more than a little bulk work in this op. */
  get largeGroups(): readonly number[] {
    return [...this.bulk].filter(([, work]) => work > smallWorkMax).map(([group]) => group);
  }

  /** The pipeline with this op. */
  preparedAs(op: number, isExpanded = false): readonly PreparedLoad[] {
    const { pipeline, ordinary, bulkWork } = this;
    // The next bulk op waits for what arrived during the last. Its prepare then tells the backups that those ops are committed.
    // Otherwise the backups would apply them together with it, and their watchers would wait for two bulk ops.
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

  private ordinaryWork(group: number): number {
    return this.pipeline.reduce((sum, { ordinary }) => sum + (ordinary.get(group) ?? 0), this.ordinary.get(group) ?? 0);
  }
}
