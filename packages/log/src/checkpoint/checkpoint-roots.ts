import { type CheckpointRef, type Checksum, rootOfContent } from '@kimberlite/base';
import type { Disk } from '../disk.ts';
import { blockBytes, checkpointFile, type LogIdentity, parseFileName } from '../format/layout.ts';
import type { Roots } from '../packs/compaction.ts';
import { attempt, type Job, waitFor } from '../packs/jobs.ts';
import { Marking } from '../packs/marking.ts';
import type { PackFiles } from '../packs/pack-files.ts';
import { decodeCheckpointHeader } from './checkpoint-file.ts';
import type { CheckpointEntry, CheckpointFiles } from './checkpoint-files.ts';

export interface CheckpointRoot {
  readonly ref: CheckpointRef;
  /** Null if the file holds the whole state. */
  readonly name: Checksum | null;
}

/** Null if the manifest or the first part is missing or damaged. */
export function* readRoot(files: CheckpointFiles, file: string, ref: CheckpointRef): Job<CheckpointRoot | null> {
  const manifest = yield* waitFor<Uint8Array | null>((done) => files.readManifestOf(file, ref, done));
  if (manifest === null) return null;
  if (ref.contentBytes === 0) return { ref, name: null };
  const part = yield* waitFor<Uint8Array | null>((done) => files.readPartOf(file, ref, manifest, 0, done));
  return part === null ? null : { ref, name: rootOfContent(part) };
}

export interface CheckpointRootsOptions {
  readonly disk: Disk;
  readonly identity: LogIdentity;
  readonly checkpoints: CheckpointFiles;
  readonly packFiles: PackFiles;
  readonly held: () => readonly Checksum[];
}

/** A checkpoint that the replica keeps, by its checksum, or a file, by its entry. */
interface Source {
  readonly key: Checksum | CheckpointEntry;
  readonly file: string;
  readonly op: number;
  readonly ref: CheckpointRef | null;
}

/**
 * Whether a checkpoint file's root and branches could be read. The verdict expires when `completedWalks` changes,
 * because that means that a search for missing segments has finished, and may have fetched them.
 */
interface Verdict {
  readonly isComplete: boolean;
  readonly completedWalks: number;
}

/** Finds the root segments of a log's checkpoints, and remembers them in case a file is damaged or replaced later. */
export class CheckpointRoots {
  /** The checkpoints of the last trim. */
  kept: readonly CheckpointRef[] = [];
  private readonly options: CheckpointRootsOptions;
  private readonly known = new Map<Source['key'], CheckpointRoot>();
  /**
   * The files that the last trim spared although the replica does not keep them, such as that of an abandoned transfer.
   * If such a checkpoint is incomplete, its root is ignored, because missing branches would stop all reclaiming. That
   * is safe because the replica protects a checkpoint's root and fetches its missing segments before using it.
   */
  private readonly leftovers = new Map<Source['key'], Verdict | null>();

  constructor(options: CheckpointRootsOptions) {
    this.options = options;
  }

  keep(refs: readonly CheckpointRef[]): void {
    const ops = refs.map(({ header }): number => header.op);
    this.kept = refs;
    this.leftovers.clear();
    for (const { key, file, op } of this.sources()) {
      const isSpared = op > Math.max(0, ...ops) || parseFileName(file)?.type === 'receiving';
      if (isSpared && !ops.includes(op)) this.leftovers.set(key, null);
    }
  }

  /** Finds every root whose segments must stay on disk. The kept checkpoints' roots come first, newest first. */
  *current(): Job<Roots> {
    const tried = new Set<Source['key']>();
    for (;;) {
      const sources = this.sources().filter(({ key }) => this.verdictOn(key)?.isComplete !== false);
      const source = sources.find(({ key }) => !this.known.has(key) && !tried.has(key));
      const unchecked = sources.find(({ key }) => this.leftovers.has(key) && this.verdictOn(key) === null);
      if (source !== undefined) {
        tried.add(source.key);
        const root = yield* this.read(source);
        if (root !== null) this.known.set(source.key, root);
      } else if (unchecked !== undefined) yield* this.checkLeftover(unchecked);
      else return this.rootsOf(sources);
    }
  }

  /** The checkpoints that are known to have this root. */
  refsOf(root: Checksum): CheckpointRef[] {
    return [...this.known.values()].filter(({ name }) => name === root).map(({ ref }) => ref);
  }

  /** Whether this is known to be the root of a checkpoint before the kept ones. */
  isTrimmed(root: Checksum): boolean {
    return this.refsOf(root).some((ref) => this.kept.every(({ header }) => header.op > ref.header.op));
  }

  private verdictOn(key: Source['key']): Verdict | null {
    const verdict = this.leftovers.get(key);
    return verdict?.completedWalks === this.options.packFiles.completedWalks ? verdict : null;
  }

  private *checkLeftover(source: Source): Job {
    const { packFiles } = this.options;
    const { completedWalks } = packFiles;
    const root = this.known.get(source.key) ?? (yield* this.read(source));
    const marking = new Marking(packFiles, 1);
    if (root?.name != null) yield* marking.addRoot(root.name);
    const isComplete = root !== null && marking.isComplete;
    if (this.leftovers.has(source.key)) this.leftovers.set(source.key, { isComplete, completedWalks });
  }

  private sources(): Source[] {
    const { checkpoints } = this.options;
    // A ref without content has no root. The replica passes one to keep the file that it is writing.
    const sources = this.kept
      .filter(({ contentBytes }) => contentBytes > 0)
      .map((ref): Source => ({ key: ref.checksum, file: checkpointFile(ref.header.op), op: ref.header.op, ref }))
      .sort((a, b) => b.op - a.op);
    for (const file of checkpoints.names()) {
      const [parsed, key] = [parseFileName(file), checkpoints.entry(file)];
      if (key !== null && parsed !== null && 'op' in parsed) sources.push({ key, file, op: parsed.op, ref: null });
    }
    return sources;
  }

  private *read({ file, op, ref }: Source): Job<CheckpointRoot | null> {
    const { disk, identity, checkpoints } = this.options;
    let found = ref;
    if (found === null) {
      const block = yield* attempt<Uint8Array>((done) => disk.read(file, 0, blockBytes, done));
      found = block.ok ? decodeCheckpointHeader(block.value, op, identity) : null;
    }
    const checksum = found?.checksum;
    for (const root of this.known.values()) if (root.ref.checksum === checksum) return root;
    found ??= this.kept.find(({ header }) => header.op === op) ?? null;
    return found === null ? null : yield* readRoot(checkpoints, file, found);
  }

  private rootsOf(sources: readonly Source[]): Roots {
    const held = this.options.held();
    for (const [key, { name }] of this.known) {
      const isUsed = sources.some((source) => source.key === key) || (name !== null && held.includes(name));
      if (!isUsed) this.known.delete(key);
    }
    const names = new Set([...sources.flatMap(({ key }) => this.known.get(key)?.name ?? []), ...held]);
    // A checkpoint that is being received need not have a known root, because its first part may not have arrived.
    const isComplete = sources.every(
      ({ key, file }) => this.known.has(key) || parseFileName(file)?.type === 'receiving',
    );
    return { names: [...names], isComplete };
  }
}
