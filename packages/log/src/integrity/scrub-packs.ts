import { type CheckpointRef, sameCheckpoint } from '@kimberlite/base';
import type { CheckpointRoots } from '../checkpoint/checkpoint-roots.ts';
import { checkPack } from '../packs/check-pack.ts';
import type { Goal } from '../packs/compaction-plan.ts';
import type { Job } from '../packs/jobs.ts';
import type { Pack } from '../packs/pack.ts';
import type { Packs } from '../packs/packs.ts';
import type { ScrubPosition } from './scrub-position.ts';
import type { Found } from './scrub-step.ts';

/** Bytes checked per step. */
const windowBytes = 1_048_576;

export interface PackScrubStep {
  readonly readBytes: number;
  readonly found: readonly Found[];
  readonly isLast: boolean;
}

const nothing: PackScrubStep = { readBytes: 0, found: [], isLast: true };

/**
 * Reads every byte of the packs. A round of reclaiming then rewrites the damaged ones, and finds the missing segments.
 */
export class PackScrub {
  private readonly packs: Packs;
  private readonly roots: CheckpointRoots;
  private readonly goal: () => Goal;
  /**
   * The sequence numbers of the packs that this scrub pass has yet to finish. Packs written meanwhile wait for the next
   * pass, or a pass might never end.
   */
  private left: number[] | null = null;
  private entry = 0;
  /** Damaged packs for which a repair has been attempted. */
  private readonly attempted = new WeakSet<Pack>();
  private readonly repaired: Found[] = [];

  constructor(packs: Packs, roots: CheckpointRoots, goal: () => Goal) {
    this.packs = packs;
    this.roots = roots;
    this.goal = goal;
  }

  noteRemoved({ isDamaged, file }: Pack): void {
    if (isDamaged) this.repaired.push({ kind: 'pack', file, mended: true });
  }

  /** Repairs the damage that any read has found since the last call, without waiting for the end of the pass. */
  repairNewDamage(checkpoints: readonly CheckpointRef[], done: (found: readonly Found[]) => void): void {
    const isNew = [...this.packs.files.packs.values()].some((pack) => pack.isDamaged && !this.attempted.has(pack));
    if (!isNew) return done(this.repaired.splice(0));
    this.repairAll(checkpoints, done);
  }

  /** Rewrites the packs with known damage, and reports the segments that are missing. It may overlap a step. */
  repairAll(checkpoints: readonly CheckpointRef[], done: (found: readonly Found[]) => void): void {
    const { files, jobs } = this.packs;
    for (const pack of files.packs.values()) if (pack.isDamaged) this.attempted.add(pack);
    jobs.run(this.repair(checkpoints, 'repair'), done, () => done([]));
  }

  position(): ScrubPosition {
    const [file = 0, lastPack = this.packs.files.lastSequence] = [this.left?.at(-1), this.left?.[0]];
    return { at: 'packs', file, piece: this.entry, lastPack };
  }

  resume({ file, piece, lastPack }: ScrubPosition): void {
    this.left = [...this.packs.files.packs.keys()]
      .filter((each) => each >= file && each <= lastPack)
      .sort((a, b) => b - a);
    this.entry = this.left.at(-1) === file ? piece : 0;
  }

  step(checkpoints: readonly CheckpointRef[], done: (step: PackScrubStep) => void): void {
    this.packs.jobs.run(this.checkNext(checkpoints), done, () => done(nothing));
  }

  private *checkNext(checkpoints: readonly CheckpointRef[]): Job<PackScrubStep> {
    const { files } = this.packs;
    this.left ??= [...files.packs.keys()].sort((a, b) => b - a);
    for (; this.left.length > 0; this.left.pop(), this.entry = 0) {
      const pack = files.packs.get(this.left.at(-1) as number);
      const first = this.entry;
      if (pack === undefined || pack.isGone || first >= pack.count) continue;
      this.entry = yield* checkPack(files, pack, first, windowBytes);
      const end = this.entry === pack.count ? pack.sizeBytes : pack.start(this.entry);
      return { readBytes: end - pack.start(first), found: [], isLast: false };
    }
    this.left = null;
    return { readBytes: 0, found: yield* this.repair(checkpoints, this.goal()), isLast: true };
  }

  private *repair(checkpoints: readonly CheckpointRef[], goal: Goal): Job<Found[]> {
    const { missing } = yield* this.packs.reclaim(goal);
    const found = this.repaired.splice(0);
    for (const [name, root] of missing) {
      const ref = this.roots.refsOf(root).find((each) => checkpoints.some((used) => sameCheckpoint(used, each)));
      if (ref !== undefined && !this.packs.files.has(name))
        found.push({ kind: 'segment', name, root, ref, mended: false });
    }
    return found;
  }
}
