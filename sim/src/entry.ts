import { assert, type Hasher } from '@kimberlite/base';
import { runDegraded } from './degraded.ts';
import { type CoverageMark, coverageMarks } from './coverage-marks.ts';
import { oldCopyRun } from './nemesis/old-copy.ts';
import { slowSyncRun } from './nemesis/slow-sync.ts';
import type { FaultKind, RunOptions } from './options.ts';
import { type RunResult, type RunStats, runSeed } from './run.ts';
import { type CampaignSummary, Tally } from './statistics.ts';
import { digestText } from './trace.ts';

interface RunFailure {
  readonly kind: string;
  readonly message: string;
  /** Set if the seed has passed with one cluster, and failed in its additional run that moves tenants. */
  readonly moves?: true;
}

/** The summary of one run in a campaign. */
export interface RunReport {
  readonly seed: number;
  readonly failure: RunFailure | null;
  readonly traceHash: string;
  /** Null if the run did not finish. */
  readonly stats: RunStats | null;
  readonly wallSeconds: number;
}

/** The report for a run whose worker exited without a result. */
export const lostRun = (seed: number, message: string, wallSeconds: number): RunReport => ({
  seed,
  failure: { kind: 'fatal', message },
  traceHash: '0'.repeat(16),
  stats: null,
  wallSeconds,
});

/** Options shared by all runs of a campaign. Each seed chooses the rest. */
export interface CampaignOptions {
  /**
   * The number of replicas.
   * @default chosen by each seed
   */
  readonly nodes?: number;
  /**
   * The kinds of fault to inject.
   * @default chosen by each seed
   */
  readonly faults?: readonly FaultKind[];
  /**
   * The number of clients that watch all changes.
   * @default chosen by each seed
   */
  readonly watchers?: number;
  /**
   * Whether every run moves tenants between two clusters.
   * @default false
   */
  readonly moves?: boolean;
}

/** Executes runs, at most `width` of them at once. */
export interface Runner {
  readonly width: number;
  readonly run: (seed: number) => Promise<RunReport>;
}

/** What `kimberlite sim --json` prints. */
export interface SimulationReport {
  readonly seed: number;
  readonly runs: number;
  readonly passed: number;
  readonly failures: readonly (RunFailure & { readonly seed: number })[];
  readonly simulatedSeconds: number;
  readonly wallSeconds: number;
  /** A digest of all trace hashes in seed order, as 16 hex digits. It does not depend on `jobs`. */
  readonly traceHash: string;
  /** The number of concurrent runs. */
  readonly jobs: number;
  readonly seedsPerSecond: number;
  readonly simulatedSecondsPerSecond: number;
  readonly summary: CampaignSummary;
  /** Coverage marks that no run reached although the campaign was large enough. Any entry fails the campaign. */
  readonly untested: readonly CoverageMark[];
}

export interface SimulationProgress {
  readonly runs: number;
  readonly of: number | null;
  readonly failed: number;
  readonly simulatedSeconds: number;
  readonly wallSeconds: number;
  readonly last: RunReport;
}

export interface SimulationOptions extends CampaignOptions {
  /** The first run's seed. Later runs use consecutive seeds. */
  readonly seed: number;
  /** The number of runs. If it is omitted and `minutes` is set, runs continue until that time is used. */
  readonly runs?: number;
  readonly minutes?: number;
  /**
   * Computes the 128-bit SHA-256 checksums. A native hasher is faster than the built-in one, and gives the same run.
   */
  readonly hasher?: Hasher;
  /**
   * Executes the runs.
   * @default sequential execution on the calling thread
   */
  readonly runner?: Runner;
  readonly onProgress?: (progress: SimulationProgress) => void;
  readonly signal?: { readonly aborted: boolean };
}

/** Seeds divisible by this run twice, to check determinism. */
export const repeatEvery = 50;

const sameRun = (a: RunResult, b: RunResult): boolean =>
  a.traceHash === b.traceHash &&
  a.failure?.kind === b.failure?.kind &&
  JSON.stringify(a.stats) === JSON.stringify(b.stats);

/** Seeds divisible by this also compare the cost of a call in a healthy cluster and in one with a backup down. */
export const compareEvery = 500;

/** One seed in this many runs once more, with tenants that move between two clusters. */
const movesEvery = 20;

/** One seed in this many also runs a slow state sync under writes. */
const slowSyncEvery = 100;

/**
 * One seed in this many also starts a replica from an old copy of its disk. The number is odd, so that these seeds
 * alternate between even and odd, which selects five or three nodes.
 */
const oldCopyEvery = 45;

/** Whether the seed chooses freely among all cluster sizes and faults. */
const isDrawn = ({ nodes, faults, moves }: CampaignOptions): boolean =>
  moves !== true && nodes === undefined && faults === undefined;

/** Executes one run of a campaign. */
export function executeRun(seed: number, options: CampaignOptions, hasher?: Hasher): RunReport {
  const report = executeFaults(seed, options, hasher);
  if (report.failure !== null || !isDrawn(options)) return report;
  const ofMoves =
    seed % movesEvery === movesEvery / 2 ? executeFaults(seed, { moves: true, ...options }, hasher).failure : null;
  if (ofMoves !== null) return { ...report, failure: { moves: true, ...ofMoves } };
  // The extra scenarios below report any failure as `performance`, a kind that the campaign does not shrink. Shrinking
  // starts from the seed's ordinary run, which has passed.
  const ofSync = seed % slowSyncEvery === slowSyncEvery - 1 ? runSeed(seed, slowSyncRun, hasher).failure : null;
  if (ofSync !== null)
    return { ...report, failure: { kind: 'performance', message: `slow sync: ${ofSync.kind}: ${ofSync.message}` } };
  const ofCopy =
    seed % oldCopyEvery === oldCopyEvery - 1 ? runSeed(seed, oldCopyRun(seed % 2 === 0 ? 5 : 3), hasher).failure : null;
  if (ofCopy !== null)
    return { ...report, failure: { kind: 'performance', message: `old copy: ${ofCopy.kind}: ${ofCopy.message}` } };
  if (seed % compareEvery !== 0) return report;
  const { failure } = runDegraded(seed, hasher);
  return failure === null ? report : { ...report, failure: { kind: 'performance', message: failure.message } };
}

function executeFaults(seed: number, options: CampaignOptions, hasher?: Hasher): RunReport {
  const runOptions: RunOptions = {
    ...(options.nodes === undefined ? {} : { nodes: options.nodes }),
    ...(options.faults === undefined ? {} : { faults: options.faults }),
    ...(options.watchers === undefined ? {} : { watchers: options.watchers }),
    ...(options.moves === true && { moves: true }),
  };
  const startedMs = performance.now();
  const { traceHash, stats, failure, ...rest } = runSeed(seed, runOptions, hasher);
  const report = { seed, traceHash, stats, failure, wallSeconds: (performance.now() - startedMs) / 1000 };
  if (seed % repeatEvery !== 0) return report;
  const again = runSeed(seed, runOptions, hasher);
  if (sameRun({ traceHash, stats, failure, ...rest }, again)) return report;
  const message = `the first run gave trace ${traceHash} and ${failure?.kind ?? 'no failure'}, the second ${again.traceHash} and ${again.failure?.kind ?? 'no failure'}`;
  return { ...report, failure: { kind: 'nondeterminism', message } };
}

function localRunner(options: CampaignOptions, hasher: Hasher | undefined): Runner {
  return {
    width: 1,
    run: async (seed) => {
      // Yield to the event loop between runs, so that Ctrl-C is handled.
      await new Promise<void>((resolve) => setImmediate(resolve));
      return executeRun(seed, options, hasher);
    },
  };
}

/** Digest over the trace hashes in seed order, whatever the order in which runs end. */
class TraceChain {
  private low = 0x811c9dc5;
  private high = 0x2545f491;
  private next = 0;
  private readonly waiting = new Map<number, string>();

  add(index: number, traceHash: string): void {
    this.waiting.set(index, traceHash);
    for (let hash = this.waiting.get(this.next); hash !== undefined; hash = this.waiting.get(this.next)) {
      this.waiting.delete(this.next);
      this.next += 1;
      this.low = digestText(hash, this.low);
      this.high = digestText(hash, this.high ^ this.low);
    }
  }

  hash(): string {
    assert(this.waiting.size === 0, 'every run that was begun has ended');
    const hex = (value: number): string => (value >>> 0).toString(16).padStart(8, '0');
    return hex(this.high) + hex(this.low);
  }
}

/** Only a campaign this large must reach every coverage mark. About one run in a thousand reaches the rarest. */
const untestedRunsMin = 20_000;

/** Runs a campaign of consecutive seeds, as concurrently as the runner allows. */
export async function simulate(options: SimulationOptions): Promise<SimulationReport> {
  const { onProgress, signal, minutes, seed: first } = options;
  const runner = options.runner ?? localRunner(options, options.hasher);
  const of = options.runs ?? (minutes === undefined ? 1 : null);
  const startedMs = performance.now();
  const wallSeconds = (): number => (performance.now() - startedMs) / 1000;
  const isOver = (): boolean => signal?.aborted === true || (minutes !== undefined && wallSeconds() > minutes * 60);
  const failures: SimulationReport['failures'][number][] = [];
  const chain = new TraceChain();
  const tally = new Tally();
  let begun = 0;
  let runs = 0;
  let simulatedSeconds = 0;
  const keep = (index: number, report: RunReport): void => {
    const { seed, stats, failure } = report;
    runs += 1;
    chain.add(index, report.traceHash);
    if (stats !== null) {
      simulatedSeconds += stats.simulatedSeconds;
      tally.add(seed, stats, report.wallSeconds);
    }
    if (failure !== null)
      failures.push({ seed, kind: failure.kind, message: failure.message, ...(failure.moves && { moves: true }) });
    onProgress?.({ runs, of, failed: failures.length, simulatedSeconds, wallSeconds: wallSeconds(), last: report });
  };
  const lane = async (): Promise<void> => {
    while ((of === null || begun < of) && !isOver()) {
      const index = begun;
      begun += 1;
      keep(index, await runner.run(first + index));
    }
  };
  await Promise.all(Array.from({ length: runner.width }, lane));
  // The rates divide by this, so it must not be zero, even after an immediate abort.
  const wall = Math.max(wallSeconds(), 0.001);
  const summary = tally.summary();
  const shouldTakeAll = runs >= untestedRunsMin && isDrawn(options);
  return {
    seed: first,
    runs,
    passed: runs - failures.length,
    failures: failures.sort((a, b) => a.seed - b.seed),
    simulatedSeconds,
    wallSeconds: wall,
    traceHash: chain.hash(),
    jobs: runner.width,
    seedsPerSecond: runs / wall,
    simulatedSecondsPerSecond: simulatedSeconds / wall,
    summary,
    untested: shouldTakeAll ? coverageMarks.filter((mark) => summary.marks[mark] === undefined) : [],
  };
}

/** The command line that replays one run of a campaign. */
export function replayCommand(seed: number, { nodes, faults, watchers, moves }: CampaignOptions): string {
  const ofNodes = nodes === undefined ? '' : ` --nodes ${nodes}`;
  const ofFaults = faults === undefined ? '' : ` --faults ${faults.join(',')}`;
  const ofWatchers = watchers === undefined ? '' : ` --watchers ${watchers}`;
  return `kimberlite sim --seed ${seed} --runs 1${ofNodes}${ofFaults}${ofWatchers}${moves === true ? ' --moves' : ''}`;
}
