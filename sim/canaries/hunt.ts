import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Canary, controlPatchesOf, patchesOf } from './canary.ts';
import { patchedCopy } from './patched-copy.ts';
import { repositoryRoot } from './repository.ts';
import { Seeds } from './seeds.ts';

/** The result of one search for a seed that reveals a canary. */
export interface Hunt {
  readonly firstSeed: number;
  /**
   * The first seed that fails the expected checker and passes without the bug. Null if there is none within the limit.
   */
  readonly found: number | null;
  /** Seeds run, including `found`. */
  readonly seeds: number;
  /** The expected checker's failure message. */
  readonly message: string;
  /** Counts of the other seeds by failure kind, or `passed`. */
  readonly others: Readonly<Record<string, number>>;
  readonly seconds: number;
}

export interface HuntOptions {
  readonly firstSeeds: readonly number[];
  readonly seedsMax?: number;
  readonly onSeed?: (canary: Canary, seed: number, kind: string | null, message: string) => void;
}

/** Runs seeds of the canary's world until the named checker fails on one that passes without the bug. */
export async function hunt(canary: Canary, options: HuntOptions): Promise<readonly Hunt[]> {
  const scratch = mkdtempSync(join(tmpdir(), 'kimberlite-canary-'));
  const buggyRoot = join(scratch, 'buggy');
  const controlRoot = controlPatchesOf(canary).length === 0 ? repositoryRoot() : join(scratch, 'control');
  const builds: Seeds[] = [];
  try {
    patchedCopy(buggyRoot, patchesOf(canary));
    if (controlRoot !== repositoryRoot()) patchedCopy(controlRoot, controlPatchesOf(canary));
    const hunts: Hunt[] = [];
    for (const firstSeed of options.firstSeeds) {
      const buggy = new Seeds(buggyRoot, canary.id);
      const control = new Seeds(controlRoot, canary.id);
      builds.push(buggy, control);
      hunts.push(await huntFrom(canary, firstSeed, { buggy, control }, options));
      buggy.stop();
      control.stop();
    }
    return hunts;
  } finally {
    for (const build of builds) build.stop();
    rmSync(scratch, { recursive: true, force: true });
  }
}

async function huntFrom(
  canary: Canary,
  firstSeed: number,
  { buggy, control }: { readonly buggy: Seeds; readonly control: Seeds },
  options: HuntOptions,
): Promise<Hunt> {
  const { kind: wanted, message: part = '' } = canary.caughtBy;
  const startedMs = performance.now();
  const others: Record<string, number> = {};
  const seedsMax = options.seedsMax ?? canary.seedsMax;
  const seconds = (): number => (performance.now() - startedMs) / 1000;
  for (let tried = 1; tried <= seedsMax; tried++) {
    const seed = firstSeed + tried - 1;
    const { kind, message } = await buggy.run(seed);
    options.onSeed?.(canary, seed, kind, message);
    const caught = kind === wanted && message.includes(part);
    const healthy = caught ? await control.run(seed) : null;
    if (healthy !== null && healthy.kind === null) {
      return { firstSeed, found: seed, seeds: tried, message, others, seconds: seconds() };
    }
    const end = healthy !== null ? `${healthy.kind} also without the bug` : (kind ?? 'passed');
    others[end] = (others[end] ?? 0) + 1;
    // The worker process is gone and cannot run more seeds.
    if (kind === 'died' || kind === 'endless') break;
  }
  const seeds = Object.values(others).reduce((sum, count) => sum + count, 0);
  return { firstSeed, found: null, seeds, message: '', others, seconds: seconds() };
}
