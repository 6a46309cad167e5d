import type { Hasher } from '@kimberlite/base';
import { formatAll } from './environment/format-machines.ts';
import type { ScenarioRunner } from './nemesis/scenario.ts';
import type { RunOptions } from './options.ts';
import { runFaultPhase } from './run/fault-phase.ts';
import { runFullDiskPhase } from './run/full-disk-phase.ts';
import { Harness } from './run/harness.ts';
import { runLivenessPhase } from './run/liveness-phase.ts';
import { resultOf, type RunResult } from './run/result.ts';
import { reportStall } from './run/stall.ts';
import { KeyedBatches } from './workloads/keyed-batches.ts';
import { simTenant } from './workloads/workload.ts';

export type { RunResult, RunStats } from './run/result.ts';

/** The virtual seconds that startup may take. This is well above every protocol timeout. */
const startSecondsMax = 10;

/** Runs one seed: `runSeed`, or a variant with a broken component. */
export type Execute = (seed: number, options: RunOptions) => RunResult;

/** Runs one seed from an empty cluster to a verdict. The same seed and options produce the same trace hash. */
export function runSeed(seed: number, options: RunOptions = {}, hasher?: Hasher): RunResult {
  const harness = new Harness(seed, options, hasher);
  try {
    runPhases(harness, options);
  } catch (error) {
    // An assertion failed in the simulator, or in code that it calls outside any replica.
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    harness.cluster.fail('fatal', text);
  }
  return resultOf(seed, harness);
}

function runPhases(harness: Harness, options: RunOptions): void {
  const { cluster, workload, nemesis, fleet } = harness;
  if (!startCluster(harness)) return reportStall(harness, 'a healthy cluster did not start');
  for (const watcher of harness.watchers) watcher.start(simTenant);
  for (const client of harness.liveClients) client.start();
  for (const subscriber of harness.subscribers) subscriber.start();
  const { requestsPerSecond } = harness.plan.workload;
  if (requestsPerSecond !== undefined) harness.gatewayCalls.start(requestsPerSecond, workload);
  const { keyWindow } = harness.plan;
  if (keyWindow !== undefined) new KeyedBatches(cluster, keyWindow).start(() => workload.running);
  harness.viewChangesBefore = cluster.progress.counts.viewChanges;
  fleet?.start();
  if (harness.plan.diskBytes !== undefined) runFullDiskPhase(harness, harness.plan.diskBytes);
  if (cluster.failure !== null) return;
  const scenario = runFaultPhase(harness, options.ploy);
  if (cluster.failure !== null) return;
  if (options.endsWhenCalm === true) return cluster.notifyEnded({ history: workload.history, replicas: [] });
  nemesis.stop();
  cluster.gateways.isCalm = true;
  scenario?.stage.excuse();
  fleet?.bringBack();
  if (cluster.failure === null) runLivenessPhase(harness);
  if (cluster.failure === null) fleet?.end();
  if (cluster.failure === null) expectNotHollow(harness, scenario);
}

/** Formats and boots every machine, and waits until the workload has created its tables. */
function startCluster(harness: Harness): boolean {
  const { fleet, workload } = harness;
  for (const cluster of fleet?.clusters ?? [harness.cluster]) {
    formatAll(cluster, () => cluster.machines.forEach((_, index) => cluster.boot(index)));
  }
  workload.start();
  return harness.within(startSecondsMax, () => workload.ready && fleet?.isUpgraded !== false);
}

/** A run in which too little happened proves nothing, so it fails as `hollow`. */
function expectNotHollow({ cluster, workload, nemesis, plan }: Harness, scenario: ScenarioRunner | null): void {
  const { acknowledged } = workload.history;
  const hollow = (why: string): void => cluster.fail('hollow', why);
  if (acknowledged < plan.acknowledgedMin) hollow(`only ${acknowledged} commands were acknowledged`);
  const seconds = cluster.scheduler.nowUs / 1_000_000;
  if (seconds < plan.simulatedSecondsMin) hollow(`it ran for ${seconds} virtual seconds only`);
  const unfired = nemesis.unfired();
  if (scenario?.ended === false) hollow(`the scripted scenario stalled at wait ${scenario.acts}`);
  if (unfired.length > 0) hollow(`faults selected but never injected: ${unfired.join(', ')}`);
}
