import type { Checksum } from '@kimberlite/base';
import { CheckpointFiles } from '../checkpoint/checkpoint-files.ts';
import { readRoot } from '../checkpoint/checkpoint-roots.ts';
import type { Disk } from '../disk.ts';
import type { LogIdentity } from '../format/layout.ts';
import { checkPack } from '../packs/check-pack.ts';
import { attempt, type Job } from '../packs/jobs.ts';
import { Marking } from '../packs/marking.ts';
import type { Pack } from '../packs/pack.ts';
import { PackFiles } from '../packs/pack-files.ts';
import type { CheckpointInspection, CheckpointProblem } from './verify-checkpoints.ts';

const windowBytes = 4_194_304;

export interface PackProblem {
  readonly file: string;
  readonly offset: number;
  readonly kind: 'pack';
  readonly message: string;
}

export interface VerifiedPacks {
  readonly problems: readonly PackProblem[];
  /** The given inspections, with a problem added to each checkpoint that lacks a segment. */
  readonly checkpoints: readonly CheckpointInspection[];
  readonly unusedSegments: number;
}

/** Checks every byte of the packs, and that they hold all segments of the checkpoints. A node may be running. */
export function* verifyPacks(
  disk: Disk,
  identity: LogIdentity,
  inspected: readonly CheckpointInspection[],
): Job<VerifiedPacks> {
  const files = new PackFiles({ disk, hasher: identity.hasher }, 'checker');
  const problems = yield* checkPacks(files);
  const reader = new CheckpointFiles({ disk, identity, found: new Map() });
  const checkpoints: CheckpointInspection[] = [];
  const all = new Marking(files, 1);
  for (const checkpoint of inspected) {
    const { file, ref } = checkpoint;
    const root = ref === null ? null : ((yield* readRoot(reader, file, ref))?.name ?? null);
    if (root !== null) yield* all.addRoot(root);
    // Once any segment is missing, check each checkpoint separately. `all` visits a shared branch only once, so it
    // cannot tell which checkpoints need that segment.
    const isIntact = root === null || (all.isComplete && all.missing.size === 0);
    const problem = isIntact ? null : yield* findMissing(files, checkpoint, root);
    if (problem === null) checkpoints.push(checkpoint);
    else if (!(yield* isGone(disk, file)))
      checkpoints.push({ ...checkpoint, problems: [...checkpoint.problems, problem] });
  }
  let unusedSegments = 0;
  for (const pack of files.packs.values()) {
    for (let entry = 0; entry < pack.count; entry++) if (!all.isLive(pack, entry)) unusedSegments += 1;
  }
  return { problems, checkpoints, unusedSegments };
}

function* isGone(disk: Disk, file: string): Job<boolean> {
  const size = yield* attempt<number>((done) => disk.size(file, done));
  return !size.ok && size.error.code === 'missing';
}

function* checkPacks(files: PackFiles): Job<PackProblem[]> {
  const problems: PackProblem[] = [];
  yield* files.refresh();
  for (const pack of files.packs.values()) {
    let isRemoved = false;
    for (let entry = 0; entry < pack.count && !isRemoved;) {
      entry = yield* checkPack(files, pack, entry, windowBytes);
      isRemoved = pack.isDamaged && (yield* isGone(files.disk, pack.file));
    }
    if (isRemoved) files.delete(pack);
    else if (pack.isDamaged) problems.push(problemOf(pack));
  }
  return problems;
}

function problemOf(pack: Pack): PackProblem {
  const { file, damaged, count } = pack;
  const [first] = damaged;
  const message =
    damaged.size > 0 ? `has damage in ${damaged.size} of its ${count} segments` : 'its index or a frame is damaged';
  return { file, offset: first === undefined ? (pack.malformedAt ?? 0) : pack.start(first), kind: 'pack', message };
}

function* findMissing(
  files: PackFiles,
  { file, op }: CheckpointInspection,
  root: Checksum,
): Job<CheckpointProblem | null> {
  const marking = new Marking(files, 1);
  yield* marking.addRoot(root);
  const [name] = marking.missing.keys();
  if (name === undefined && marking.isComplete) return null;
  const others = marking.missing.size > 1 ? ` or of at least ${marking.missing.size - 1} more` : '';
  const message =
    name === undefined
      ? 'the links of one of its segments cannot be read'
      : `no pack has an intact copy of its segment ${name}${others}`;
  return { file, offset: 0, op, kind: 'checkpoint-segment', message };
}
