import { randomInt } from 'node:crypto';
import { availableParallelism } from 'node:os';
import type { Reporter } from '@kimberlite/tooling';
import {
  type CampaignOptions,
  type Execute,
  replayCommand,
  runSeed,
  type SimulationProgress,
  type SimulationReport,
  simulate,
} from '../index.ts';
import { platformHasher } from './platform-hasher.ts';
import { type FailureOptions, reportFailure } from './report-failure.ts';
import { createWorkerRunner } from './runners.ts';
import { progressLine } from './summary.ts';

/** Which seeds to run. */
export interface Seeds {
  readonly seed?: number;
  readonly runs?: number;
  readonly minutes?: number;
  readonly jobs?: number;
}

export const executeSeed: Execute = (seed, options) => runSeed(seed, options, platformHasher);

/** Runs seeds, in worker threads if there are several. After an abort, the runs in progress finish and count. */
export async function runCampaign(
  campaign: CampaignOptions,
  seeds: Seeds,
  reporter: Reporter,
  signal: AbortSignal,
): Promise<SimulationReport> {
  const { runs, minutes, seed = randomInt(2 ** 32) } = seeds;
  const single = runs === undefined ? minutes === undefined : runs === 1;
  const jobs = single ? 1 : (seeds.jobs ?? availableParallelism());
  const workers = jobs === 1 ? null : createWorkerRunner(campaign, jobs);
  if (!single)
    reporter.note(`starting at seed ${seed}, ${jobs} in parallel; Ctrl-C stops and prints the results so far`);
  const report = await simulate({
    ...campaign,
    seed,
    hasher: platformHasher,
    signal,
    ...(workers === null ? {} : { runner: workers }),
    ...(runs === undefined ? {} : { runs }),
    ...(minutes === undefined ? {} : { minutes }),
    onProgress: (progress) => showProgress(reporter, progress),
  });
  await workers?.close();
  reporter.endProgress();
  return report;
}

/** Reports a failure at once, because the campaign may run for hours more. */
function showProgress(reporter: Reporter, progress: SimulationProgress): void {
  const { seed, failure } = progress.last;
  if (failure !== null && progress.of !== 1) reporter.note(`✗ seed ${seed}: ${failure.kind}: ${failure.message}`);
  reporter.progress(() => progressLine(progress));
}

/** Explains and shrinks a campaign's first failure. The others can be repeated from their seeds. */
export async function reportFirstFailure(
  reporter: Reporter,
  report: SimulationReport,
  campaign: CampaignOptions,
  options: FailureOptions,
): Promise<void> {
  const [failure] = report.failures;
  if (failure === undefined) return;
  const { seed, moves } = failure;
  const failing = { ...campaign, ...(moves && { moves }) };
  const replay = replayCommand(seed, failing);
  // Do not shrink a `performance` failure. It usually comes from a seed's additional runs, which have no schedule to
  // shrink.
  if (failure.kind === 'performance') reporter.note(`replay: ${replay}`);
  else await reportFailure(reporter, { seed, options: failing, execute: executeSeed, replay }, options);
}
