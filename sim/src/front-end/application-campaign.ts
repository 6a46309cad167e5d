import { randomInt } from 'node:crypto';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { type Reporter, UsageFailure } from '@kimberlite/tooling';
import { applicationFaultKinds, type ApplicationRunResult, type FaultKind } from '../index.ts';

export interface ApplicationReport {
  readonly ok: boolean;
  /** The first seed. */
  readonly seed: number;
  readonly runs: number;
  readonly commands: number;
  readonly faults: readonly FaultKind[];
  /** The trace hash of the last run. */
  readonly traceHash: string;
  readonly failure:
    | (NonNullable<ApplicationRunResult['failure']> & { readonly seed: number; readonly replay: string })
    | null;
}

/** The flags of a campaign of an application's machine or functions. */
export interface ApplicationCampaign {
  readonly seed?: number;
  readonly runs?: number;
  readonly minutes?: number;
  readonly nodes?: number;
  readonly faults?: readonly FaultKind[];
}

/** The module to simulate, and the flag that named it. */
export interface Subject {
  readonly flag: '--machine' | '--functions';
  readonly path: string;
}

const runsDefault = 20;

function replayCommand({ flag, path }: Subject, seed: number, { nodes, faults }: ApplicationCampaign): string {
  const module = /^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
  const pinned = `${nodes === undefined ? '' : ` --nodes ${nodes}`}${faults === undefined ? '' : ` --faults ${faults.join()}`}`;
  return `kimberlite sim ${flag} ${module} --seed ${seed}${pinned}`;
}

/** Runs seeds until the first failure. `prepare` loads the module, and returns what runs one seed. */
export async function runApplicationCampaign(
  subject: Subject,
  prepare: () => Promise<(seed: number) => ApplicationRunResult | Promise<ApplicationRunResult>>,
  flags: ApplicationCampaign,
  reporter: Reporter,
  signal: AbortSignal,
): Promise<ApplicationReport> {
  const { faults, minutes } = flags;
  const unsupported = faults?.find((kind) => !applicationFaultKinds.includes(kind));
  if (unsupported !== undefined)
    throw new UsageFailure(`The fault "${unsupported}" cannot be used with ${subject.flag}.`);
  const run = await prepare();
  const first = flags.seed ?? randomInt(2 ** 31);
  const runsMax =
    flags.runs ?? (minutes !== undefined ? Number.POSITIVE_INFINITY : flags.seed === undefined ? runsDefault : 1);
  const untilMs = performance.now() + (minutes ?? Number.POSITIVE_INFINITY) * 60_000;
  const injected = new Set<FaultKind>();
  let [runs, commands] = [0, 0];
  let last: ApplicationRunResult;
  do {
    last = await run(first + runs++);
    commands += last.acknowledged;
    for (const kind of last.faults) injected.add(kind);
    reporter.progress(() => `${runs} runs, ${commands} commands`);
    await nextIteration();
  } while (last.failure === null && runs < runsMax && performance.now() < untilMs && !signal.aborted);
  reporter.endProgress();
  const failure = last.failure && {
    seed: last.seed,
    ...last.failure,
    replay: replayCommand(subject, last.seed, flags),
  };
  return {
    ok: failure === null,
    seed: first,
    runs,
    commands,
    faults: [...injected].sort(),
    traceHash: last.traceHash,
    failure,
  };
}
