// Finds the application that a drill runs: the project's for a scratch cluster, and the one in force on a running
// cluster.
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { generateSigningKey } from '@kimberlite/auth';
import { createTokenNow } from '@kimberlite/auth/sign-now';
import type { DrillProject, ServedModule } from '@kimberlite/drill';
import { decodeSchemaExports, isCrons, type ModuleOutline, moduleOutlinePath, scheduleCrons } from '@kimberlite/node';
import { askPrimary, fileNames, readable, readSigningKey } from '@kimberlite/operations';
import { type Endpoints, fail, UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { openDirectory } from './cluster-access.ts';
import type { Context } from './context.ts';
import { migrateModule, schemaOf } from './deploy/migrate-module.ts';
import { projectDefaults } from './deploy/project-defaults.ts';

export interface ProjectFlags {
  readonly module?: string;
  readonly site?: string | false;
  readonly include?: string;
  readonly external?: string;
  readonly cluster?: string;
  /** The endpoints that the cluster's directory names. */
  readonly login?: Endpoints;
}

/** The lifetime of a drill's tokens, which outlasts any drill. They are for a tenant that is deleted afterwards. */
const tokenTtlMs = 7 * 24 * 3_600_000;

export function addProjectOptions(command: Command): void {
  command
    .option(
      '--module <file>',
      `deploy this module of functions to the scratch cluster (default: ${projectDefaults.module})`,
    )
    .option('--site <dir>', `deploy these built files with it (default: ${projectDefaults.site}, if it exists)`)
    .option('--no-site', 'deploy no site')
    .option('--include <a,b>', 'add these files and directories, which the module reads')
    .option('--external <a,b>', 'leave these packages out of the release, like native ones');
}

/**
 * Finds the application that a drill will run, without changing anything. With `endpoints`, that is the release
 * deployed on that cluster, and otherwise the local project.
 */
export async function drillProject(
  context: Context,
  flags: ProjectFlags,
  endpoints: Endpoints | undefined,
): Promise<DrillProject> {
  const { directory } = context;
  let throwawayKey: string | undefined;
  const sign: DrillProject['sign'] = (key = (throwawayKey ??= generateSigningKey().privateKey), grant) =>
    createTokenNow({ ...grant, key, role: grant.role ?? 'call', ttlMs: tokenTtlMs });
  if (endpoints === undefined) return { directory, sign, deployArguments: deployArguments(directory, flags) };
  const given = (['module', 'site', 'include', 'external'] as const).find((name) => flags[name] !== undefined);
  if (given !== undefined)
    throw new UsageFailure(`--${given} is for a scratch cluster. On a running one, a drill uses the release in force.`);
  return { directory, sign, deployArguments: [], served: await servedModule(context, flags, endpoints) };
}

function deployArguments(directory: string, flags: ProjectFlags): string[] {
  const exists = (path: string): boolean => existsSync(resolve(directory, path));
  const { module = projectDefaults.module, site = exists(projectDefaults.site) && projectDefaults.site } = flags;
  if (!exists(module))
    throw new UsageFailure(
      `${module} does not exist. Run the drill in your project, or name its module of functions with --module.`,
    );
  if (site !== false && !exists(site)) throw new UsageFailure(`${site} does not exist. Build the site first.`);
  const lists = (['include', 'external'] as const).flatMap((name) =>
    flags[name] === undefined ? [] : `--${name}=${flags[name]}`,
  );
  return [site === false ? '--no-site' : `--site=${site}`, ...lists, '--', module];
}

async function askOutline(endpoints: Endpoints): Promise<ModuleOutline> {
  const answer = await askPrimary(endpoints, moduleOutlinePath);
  if (answer['ok'] === true) return answer as unknown as ModuleOutline;
  const fix =
    'A drill on a running cluster uses the application that is deployed there, on nodes of release 0.6.0 or later.';
  throw fail('Unavailable', `The cluster does not describe its application: ${String(answer['reason'])}.`, fix);
}

async function servedModule(
  context: Context,
  { cluster, login }: ProjectFlags,
  endpoints: Endpoints,
): Promise<ServedModule> {
  const outline = await askOutline(endpoints);
  const { hash, actions, routes, verifiesTokens, refusesVisitors } = outline;
  // A new tenant has no rows, so no backfill needs the module's code.
  const exports = decodeSchemaExports(outline.schema, async () => ({}));
  const schema = schemaOf({ exports: { ...exports, tables: exports['tables'] ?? [] } });
  const directory = cluster === undefined ? undefined : await openDirectory(context, cluster);
  const [signingKey] = readable(directory ? [directory.file(fileNames.signingKey)] : [], readSigningKey);
  if (refusesVisitors && signingKey === undefined)
    throw new UsageFailure(
      `The drill's new tenant would be closed to visitors, so its users could not even sign in. Pass --cluster a directory with ${fileNames.signingKey}, or add "all" to the nodes' publicTenants, which opens every tenant's public functions.`,
    );
  const { crons } = exports;
  const canReachOutside = actions.length + routes.length > 0;
  // Take the host name for requests from the site's origins or a node's real address. The drill may connect through an
  // ssh tunnel, whose address the application's sign-in does not trust.
  const site = outline.origins[0] ?? login?.urls.find((url) => !endpoints.urls.includes(url));
  return {
    release: hash,
    host: site === undefined ? undefined : new URL(site).host,
    reach: [
      `The drill runs the cluster's release ${hash} in a new tenant, which it deletes afterwards. It deploys nothing.`,
      ...(canReachOutside ? reachOf(outline, isCrons(crons) ? Object.keys(crons.jobs) : []) : []),
      ...(refusesVisitors
        ? ['The tenant is closed to visitors, so users who have not signed in act as the user "drill visitor".']
        : []),
    ],
    canReachOutside,
    signingKey,
    audience: directory?.clusterId,
    verifiesTokens,
    refusesVisitors,
    async install(client, tenantId) {
      if ((await askOutline(endpoints)).hash !== hash)
        throw new Error(`release ${hash} has been replaced meanwhile; run the drill again`);
      await migrateModule(client, tenantId, schema);
      await scheduleCrons(client, tenantId, crons);
    },
  };
}

function reachOf({ actions, routes, secretNames }: ModuleOutline, crons: readonly string[]): string[] {
  const hasSignIn = routes.some(({ pattern }) => pattern.endsWith('/kimberlite-token'));
  const lists = {
    actions,
    routes: routes.map(({ pattern }) => pattern),
    'cron jobs, which can start actions': crons,
    'sign-in': hasSignIn ? ["its mail goes to the addresses of the workload's users"] : [],
  };
  const secrets = secretNames.length === 0 ? '' : `, with the secrets ${secretNames.join(', ')}`;
  return [
    'These can reach outside the cluster, and what they send or charge there is real:',
    ...Object.entries(lists).flatMap(([label, names]) => (names.length === 0 ? [] : `  ${label}: ${names.join(', ')}`)),
    `They see the nodes' own environment${secrets}. The workload's env does not apply.`,
  ];
}
