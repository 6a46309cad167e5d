import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { errorMessage } from '@kimberlite/base/internal';
import { KimberliteError } from '@kimberlite/client';
import { WorkloadError } from './application/record.ts';
import type { ClusterAccess } from './cluster-access.ts';
import { DrillTenant } from './drill-tenant.ts';
import { type Measured, type MeasureOptions, Recorder } from './page/recorder.ts';
import type { CheckedReport } from './report.ts';
import { RunningCluster } from './running-cluster.ts';
import {
  type CustomScenario,
  drillCluster,
  type RoundsOptions,
  runScenario,
  type ScenarioName,
  type ScenarioOptions,
  scenarios,
} from './scenario.ts';
import type { StruckCluster } from './struck-cluster.ts';

export interface DrillOptions
  extends MeasureOptions,
    Omit<ScenarioOptions, 'directory' | 'nodes' | 'rounds' | 'acknowledgedMin'> {
  /**
   * Number of nodes.
   * @default the scenario's `nodesMin`
   */
  readonly nodes?: number;
  /**
   * Number of faults to inject.
   * @default 3
   */
  readonly rounds?: number;
  /**
   * Number of acknowledged writes, and of reads, to wait for before and after each fault.
   * @default 1000
   */
  readonly acknowledgedMin?: number;
  /**
   * A new or empty directory in which to keep data and node logs.
   * @default a temporary directory, removed after a pass
   */
  readonly out?: string;
}

export const roundsDefault = 3;
export const acknowledgedMinDefault = 1000;

/** Thrown when a drill cannot run, so there is no verdict. */
export class DrillError extends Error {
  override readonly name = 'DrillError';
}

/** Runs one drill on a new cluster. `kept` is the directory with data and node logs, or null if it was removed. */
export async function runDrill(
  scenario: ScenarioName | CustomScenario,
  options: DrillOptions,
): Promise<Measured & { readonly kept: string | null }> {
  const { out, ...rest } = options;
  const [name, nodesMin] = typeof scenario === 'string' ? [scenario, scenarios[scenario].nodesMin] : [scenario.name, 3];
  const recorder = new Recorder(options);
  const directory = out ?? mkdtempSync(join(tmpdir(), 'kimberlite-drill-'));
  let keep = true;
  try {
    const found = await runScenario(scenario, {
      ...rest,
      observe: recorder.observe,
      directory,
      nodes: options.nodes ?? nodesMin,
      rounds: options.rounds ?? roundsDefault,
      acknowledgedMin: options.acknowledgedMin ?? acknowledgedMinDefault,
    });
    const { report, timeline } = recorder.finish(found);
    keep = out !== undefined || report.verdict === 'fail';
    return { report, timeline, kept: keep ? directory : null };
  } catch (error) {
    if (options.signal?.aborted === true) {
      keep = out !== undefined;
      throw error;
    }
    // There is nothing to keep if the workload module failed before any node existed.
    const isEmpty = error instanceof WorkloadError && (!existsSync(directory) || readdirSync(directory).length === 0);
    keep = out !== undefined || !isEmpty;
    const logs = isEmpty ? '' : `\nData and node logs: ${directory}`;
    throw new DrillError(`the drill ${name} could not run: ${errorMessage(error)}${logs}`, { cause: error });
  } finally {
    if (!keep) rmSync(directory, { recursive: true, force: true });
  }
}

export interface RunningDrillOptions extends MeasureOptions, Omit<RoundsOptions, 'rounds' | 'acknowledgedMin'> {
  /** Client endpoints of one or more nodes of the cluster. */
  readonly endpoints: readonly string[];
  /** The token and TLS settings of a secure cluster. */
  readonly access?: ClusterAccess;
  readonly custody?: StruckCluster['custody'];
  /**
   * Number of faults to inject.
   * @default 3
   */
  readonly rounds?: number;
  /**
   * Number of acknowledged writes, and of reads, to wait for before and after each fault.
   * @default 1000
   */
  readonly acknowledgedMin?: number;
}

export interface RunningDrillResult extends Measured {
  /** The id of the drill's tenant if it was kept for inspection. */
  readonly keptTenant: number | null;
}

/** Runs one drill on a cluster that is running on this machine, in a new tenant, which is kept after a failure. */
export function runDrillOnRunning(name: ScenarioName, options: RunningDrillOptions): Promise<RunningDrillResult> {
  const { rounds = roundsDefault, acknowledgedMin = acknowledgedMinDefault } = options;
  const recorder = new Recorder(options);
  const settings = { ...options, rounds, acknowledgedMin, observe: recorder.observe };
  return inOwnTenant(name, options, {
    find: () => RunningCluster.find({ ...options, nodesMin: scenarios[name].nodesMin }),
    run: async (cluster, tenantId) => recorder.finish(await drillCluster(name, cluster, { ...settings, tenantId })),
    keepsTenant: ({ verdict }) => verdict === 'fail',
  });
}

interface TenantDrill {
  readonly find: () => Promise<StruckCluster>;
  readonly run: (cluster: StruckCluster, tenantId: number) => Promise<Measured>;
  readonly keepsTenant: (report: CheckedReport) => boolean;
}

/** Runs a drill in a new tenant of an existing cluster, and deletes the tenant afterwards, also after an abort. */
export async function inOwnTenant(
  name: string,
  options: RunningDrillOptions,
  { find, run, keepsTenant }: TenantDrill,
): Promise<RunningDrillResult> {
  const { signal } = options;
  const tenant = new DrillTenant(options);
  let isKept = false;
  try {
    const cluster = await find();
    const tenantId = await tenant.create().catch(async (error: unknown) => {
      await cluster.close();
      throw error;
    });
    const measured = await run(cluster, tenantId);
    isKept = keepsTenant(measured.report);
    return { ...measured, keptTenant: isKept ? tenantId : null };
  } catch (error) {
    const code = error instanceof KimberliteError ? error.code : null;
    if (signal?.aborted === true || code === 'Unauthenticated' || code === 'PermissionDenied') throw error;
    throw new DrillError(`the drill ${name} could not run: ${errorMessage(error)}`);
  } finally {
    await (isKept ? tenant.keep() : tenant.remove());
  }
}
