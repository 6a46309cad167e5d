import { existsSync, readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { connect, type Database } from '@kimberlite/client';
import { DrillTenant } from '../drill-tenant.ts';
import type { Rig } from '../rig/rig.ts';
import { runCli } from '../rig/run-cli.ts';
import type { StruckCluster } from '../struck-cluster.ts';
import { readRuns } from './repeats.ts';
import { runsDirectory, scratchTenantId } from './scratch-setup.ts';
import type { ApplicationStage, DrillProject, Holder, ServedModule, WorkRecord } from '../application/stage.ts';
import type { Insight } from './work-ledger.ts';
import { WorkWatch } from './work-watch.ts';

export interface StageOptions {
  readonly project: DrillProject;
  readonly cluster: Pick<StruckCluster, 'endpoints' | 'access' | 'custody'>;
  /** Set for a scratch cluster, whose setup must come from `withApplication`. */
  readonly rig?: Rig | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((line: string) => void) | undefined;
  /** Pending timers and actions count as stuck once none has finished for this long. @default 60000 */
  readonly stuckMs?: number;
}

/** A tenant that has the application's tables. */
interface Installed
  extends Pick<ServedModule, 'release' | 'host' | 'signingKey' | 'audience' | 'refusesVisitors' | 'verifiesTokens'> {
  readonly tenantId: number;
  readonly insight: () => Insight | null;
  readonly remove: () => Promise<void>;
}

const noKey =
  "the drill cannot sign a user's token without the cluster's signing key; pass --cluster, or let the users sign in through the application";

/** Makes the application ready for users. The cluster must have a primary. */
export async function openStage(options: StageOptions): Promise<ApplicationStage> {
  const { cluster, rig, signal } = options;
  const client = await connect({ ...cluster.access, endpoints: [...cluster.endpoints], ...(signal && { signal }) });
  try {
    return stageOf(await (rig === undefined ? inNewTenant(options, client) : deploy(options, rig)), client, options);
  } catch (error) {
    await client.close();
    throw error;
  }
}

async function deploy({ project, onProgress }: StageOptions, rig: Rig): Promise<Installed> {
  const { cluster, bin, halted } = rig;
  const { directory, signingKeyFile } = cluster;
  const signingKey = signingKeyFile && readFileSync(signingKeyFile, 'utf8');
  // Link the project's packages into the cluster's directory, because nodes look for native packages above their data
  // directories.
  const packages = createRequire(join(project.directory, 'package.json')).resolve.paths('any')?.find(existsSync);
  if (packages !== undefined) symlinkSync(packages, join(directory, 'node_modules'), 'junction');
  onProgress?.('deploying the application');
  await cluster.settled();
  const flags = [...(await cluster.deployFlags()), '--tenant', String(scratchTenantId)];
  await runCli(bin, ['deploy', ...flags, ...project.deployArguments], halted, project.directory);
  const releases = join(cluster.member(await cluster.primary()).dataDir, 'releases');
  const [release = ''] = readdirSync(releases);
  const mayCancel = cancellationsIn(join(releases, release, 'code'));
  const forcesRepeats = rig.from === undefined;
  onProgress?.(
    `release ${release} is in force, with only the workload's env${forcesRepeats ? '; every started action will be repeated' : ''}`,
  );
  return {
    tenantId: scratchTenantId,
    release,
    signingKey,
    audience: undefined,
    refusesVisitors: false,
    verifiesTokens: signingKey !== undefined,
    insight: () => (forcesRepeats ? { runs: readRuns(runsDirectory(directory)), mayCancel } : null),
    remove: async () => {},
  };
}

function cancellationsIn(directory: string): Insight['mayCancel'] {
  const texts = (path: string): string[] =>
    readdirSync(path, { withFileTypes: true }).flatMap((entry) => {
      if (entry.isDirectory()) return texts(join(path, entry.name));
      return /\.[cm]?[jt]sx?$/.test(entry.name) ? readFileSync(join(path, entry.name), 'utf8') : [];
    });
  const code = texts(directory).join('\n');
  return { action: /cancelAction/i.test(code), timer: /\bcancel\b/i.test(code) };
}

async function inNewTenant(
  { project, cluster, signal, onProgress }: StageOptions,
  client: Database,
): Promise<Installed> {
  const { served } = project;
  if (served === undefined) throw new Error('a drill on a running cluster needs the module that the cluster serves');
  const { endpoints, access = {} } = cluster;
  const tenant = new DrillTenant({
    endpoints,
    access,
    custody: cluster.custody,
    ...(signal && { signal }),
    ...(onProgress && { onProgress }),
  });
  const tenantId = await tenant.create();
  try {
    onProgress?.(`the application runs in the new tenant ${tenantId}, with release ${served.release}`);
    await served.install(client, tenantId);
    signal?.throwIfAborted();
  } catch (error) {
    await tenant.remove();
    throw error;
  }
  return { ...served, tenantId, insight: () => null, remove: () => tenant.remove() };
}

function stageOf(installed: Installed, client: Database, options: StageOptions): ApplicationStage {
  const { project, cluster, rig, onProgress, stuckMs } = options;
  const { tenantId, release, host, signingKey, audience, verifiesTokens, refusesVisitors } = installed;
  const { access = {} } = cluster;
  const sign = (holder: Holder): string => {
    if (verifiesTokens && signingKey === undefined) throw new Error(noKey);
    return project.sign(signingKey, { ...holder, tenantId, ...(audience !== undefined && { audience }) });
  };
  let signed: string | undefined;
  const standIn = (): string => (signed ??= sign({ subject: 'drill visitor' }));
  const watch = new WorkWatch(client, tenantId);
  let settled: WorkRecord | undefined;
  const work = (): WorkRecord => settled ?? watch.ledger.record(watch.awaitedUs, installed.insight());
  return {
    tenantId,
    release,
    isScratch: rig !== undefined,
    get endpoints() {
      return cluster.endpoints;
    },
    access,
    headers: { 'kimberlite-tenant': String(tenantId), ...(host !== undefined && { host }) },
    visitorToken: refusesVisitors ? standIn : undefined,
    token: async (holder) => sign(holder),
    async settle() {
      settled = undefined;
      await watch.settle((count) => onProgress?.(`waiting for ${count} timer(s) and started action(s)`), stuckMs);
      settled = work();
    },
    work,
    async close() {
      watch.stop();
      // Do not await the close, which would wait for a node that is still paused.
      void client.close().catch(() => {});
      await installed.remove();
    },
  };
}
