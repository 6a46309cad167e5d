import { randomInt } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, KimberliteError } from '@kimberlite/client';
import type { ClusterAccess } from './cluster-access.ts';
import { RunningCluster } from './running-cluster.ts';
import {
  drillCluster,
  type DrillReport,
  type RoundsOptions,
  runScenario,
  type ScenarioName,
  type ScenarioOptions,
  scenarios,
} from './scenario.ts';

export interface DrillOptions extends Omit<ScenarioOptions, 'directory' | 'nodes' | 'rounds' | 'acknowledgedMin'> {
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

const reasonOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** Thrown when a drill cannot run, so there is no verdict. */
export class DrillError extends Error {
  override readonly name = 'DrillError';
}

/** Runs one drill on a new cluster. `kept` is the directory with data and node logs, or null if it was removed. */
export async function runDrill(
  name: ScenarioName,
  options: DrillOptions,
): Promise<{ readonly report: DrillReport; readonly kept: string | null }> {
  const { out, ...rest } = options;
  const directory = out ?? mkdtempSync(join(tmpdir(), 'kimberlite-drill-'));
  let keep = true;
  try {
    const report = await runScenario(name, {
      ...rest,
      directory,
      nodes: options.nodes ?? scenarios[name].nodesMin,
      rounds: options.rounds ?? roundsDefault,
      acknowledgedMin: options.acknowledgedMin ?? acknowledgedMinDefault,
    });
    keep = out !== undefined || report.verdict === 'fail';
    return { report, kept: keep ? directory : null };
  } catch (error) {
    if (options.signal?.aborted === true) {
      keep = out !== undefined;
      throw error;
    }
    throw new DrillError(`the drill ${name} could not run: ${reasonOf(error)}\nData and node logs: ${directory}`);
  } finally {
    if (!keep) rmSync(directory, { recursive: true, force: true });
  }
}

export interface RunningDrillOptions extends Omit<RoundsOptions, 'rounds' | 'acknowledgedMin'> {
  /** Client endpoints of one or more nodes of the cluster. */
  readonly endpoints: readonly string[];
  /** The token and TLS settings of a secure cluster. */
  readonly access?: ClusterAccess;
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

/** Tenants of drills lie far from those that people number by hand. */
const tenantIdMin = 1_000_000_000;
const cleanUpMsMax = 10_000;

/**
 * Runs one drill on a running cluster, in a new tenant. After a failure the tenant is kept for inspection and
 * `keptTenant` is its id. Otherwise `keptTenant` is null.
 */
export async function runDrillOnRunning(
  name: ScenarioName,
  options: RunningDrillOptions,
): Promise<{ readonly report: DrillReport; readonly keptTenant: number | null }> {
  const { endpoints, access = {}, signal } = options;
  const { nodesMin } = scenarios[name];
  const tenantId = tenantIdMin + randomInt(tenantIdMin);
  let isFailure = false;
  let hasBegun = false;
  try {
    const cluster = await RunningCluster.find({ endpoints, access, nodesMin, ...(signal && { signal }) });
    hasBegun = true;
    const { rounds = roundsDefault, acknowledgedMin = acknowledgedMinDefault } = options;
    const report = await drillCluster(name, cluster, { ...options, rounds, acknowledgedMin, tenantId });
    isFailure = report.verdict === 'fail';
    return { report, keptTenant: isFailure ? tenantId : null };
  } catch (error) {
    const code = error instanceof KimberliteError ? error.code : null;
    // The first write creates the tenant, so a denied drill leaves none.
    if (code === 'PermissionDenied') hasBegun = false;
    if (signal?.aborted === true || code === 'Unauthenticated' || code === 'PermissionDenied') throw error;
    throw new DrillError(`the drill ${name} could not run: ${reasonOf(error)}`);
  } finally {
    if (hasBegun && !isFailure) await deleteTenant(options, tenantId);
  }
}

async function deleteTenant({ endpoints, access, onProgress }: RunningDrillOptions, tenantId: number): Promise<void> {
  const signal = AbortSignal.timeout(cleanUpMsMax);
  try {
    await using db = await connect({ ...access, endpoints: [...endpoints], signal });
    await db.deleteTenant(tenantId, { signal });
  } catch (error) {
    // The drill may have ended before there was one.
    if (error instanceof KimberliteError && error.code === 'TenantNotFound') return;
    onProgress?.(`the drill's tenant ${tenantId} may still exist: ${reasonOf(error)}; remove it with DeleteTenant`);
  }
}
