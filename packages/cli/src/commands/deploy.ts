import { realpathSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { escapeControls } from '@kimberlite/base';
import type { Database } from '@kimberlite/client';
import { decodeSchemaExports, type LoadedFunctions, type Withdrawal, withdrawals } from '@kimberlite/node';
import { listTenants, UsageFailure, withClient } from '@kimberlite/tooling';
import { type Command, Option } from 'commander';
import { besideModule } from '../beside-module.ts';
import {
  type ClusterOptions,
  type Context,
  endpointsOf,
  examples,
  type ExitCode,
  printJson,
  wholeNumber,
  withCluster,
} from '../context.ts';
import { buildRelease, type Project } from '../deploy/build-release.ts';
import type { Loaded } from '../deploy/ask-nodes.ts';
import { DeployPlan } from '../deploy/deploy-plan.ts';
import { projectDefaults as defaults } from '../deploy/project-defaults.ts';
import { printPlan } from '../print-deploy-plan.ts';
import { switchRelease, tryRelease } from '../deploy/switch-release.ts';
import { pathLines, withdrawFiles } from '../deploy/withdraw-files.ts';
import { requireFunctions } from '../machine-option.ts';
import { listOf } from '../security-arguments.ts';
import { line } from '../terminal.ts';

interface Flags extends ClusterOptions {
  readonly site?: string | false;
  readonly include?: readonly string[];
  readonly external?: readonly string[];
  readonly tenant?: readonly number[] | 'all';
  readonly rollback?: boolean;
  readonly withdraw?: Withdrawal;
  readonly dryRun?: boolean;
  readonly force?: boolean;
}

const parseTenants = (text: string): readonly number[] | 'all' =>
  text === 'all'
    ? text
    : text === 'none'
      ? []
      : text.split(',').map(wholeNumber('--tenant', 1, Number.MAX_SAFE_INTEGER));

export function addDeploy(program: Command, context: Context): void {
  const command = program
    .command('deploy')
    .summary("put an application's module and site in force on all nodes")
    .description(
      'Upload the module with its packages and the built site, load them on every node, migrate the tables, and switch.\n' +
        'A release that fails to load changes nothing. The nodes need `deploys: allow`, and the token the right to deploy.',
    )
    .argument('[module]', `deploy this module of functions (default: ${defaults.module})`)
    .option(
      '--site <dir>',
      `serve these built files (default: ${defaults.site}, if there is a directory ${defaults.web})`,
    )
    .option('--no-site', 'deploy no site')
    .option('--include <a,b>', 'add these files and directories, which the module reads', listOf('--include'))
    .option('--external <a,b>', 'leave these packages to the hosts, like native ones', listOf('--external'))
    .option('--tenant <ids>', 'migrate these comma-separated tenants, all or none (default: 1)', parseTenants)
    .addOption(
      new Option('--rollback', 'return to the previous release; tables stay as they are').conflicts([
        'site',
        'include',
        'external',
      ]),
    )
    .addOption(
      new Option('--withdraw <files>', 'deploy nothing, and stop serving these files of other releases')
        .choices(withdrawals)
        .conflicts(['site', 'include', 'external', 'tenant', 'rollback']),
    )
    .option('--dry-run', 'load the release on trial, print the plan and change nothing')
    .option('--force', 'go on although the tables cannot fit both releases')
    .action(async (module: string | undefined, flags: Flags) => {
      process.exitCode = (await besideModule(context, () => deploy(context, module, flags))) ?? 0;
    });
  examples(withCluster(command, undefined, 'deploy'), [
    ['deploy to the cluster from `kimberlite init --deploys --out cluster`', 'kimberlite deploy --cluster cluster'],
    ['undo that', 'kimberlite deploy --cluster cluster --rollback'],
  ]);
}

function projectOf({ directory }: Context, module: string, { site, include = [], external = [] }: Flags): Project {
  const statOf = (path: string) => statSync(resolve(directory, path), { throwIfNoEntry: false });
  const real = (path: string): string => realpathSync(resolve(directory, path));
  const built = site ?? (statOf(defaults.web)?.isDirectory() === true && defaults.site);
  if (statOf(module)?.isFile() !== true)
    throw new UsageFailure(`${module} is not a file. Name the module of functions.`);
  if (built !== false && statOf(built)?.isDirectory() !== true)
    throw new UsageFailure(`${built} is not a directory. Build the site first, or pass --site or --no-site.`);
  const missing = include.find((path) => statOf(path) === undefined);
  if (missing !== undefined) throw new UsageFailure(`--include names ${missing}, which does not exist.`);
  const paths = { directory: real('.'), module: real(module), include: include.map(real) };
  return { site: built === false ? undefined : real(built), external, ...paths };
}

async function tenantsOf(client: Database, { tenant, rollback }: Flags): Promise<readonly number[]> {
  // A rollback uses the default tenant only if it exists, since the deploys may have named other tenants.
  if (tenant === undefined && rollback === true)
    return (await client.query({ tenantId: 0, table: '$tenants', where: { tenantId: 1 } })).rows.map(() => 1);
  return tenant === 'all' ? (await listTenants(client)).rows.map((row) => Number(row['tenantId'])) : (tenant ?? [1]);
}

/**
 * Plans the schema changes of a deploy. `load` loads the application's module on this machine, and is called only if
 * the migration needs its backfill functions.
 */
async function planOf(
  client: Database,
  { schema, changes }: Loaded,
  flags: Flags,
  load: () => Promise<LoadedFunctions>,
): Promise<DeployPlan> {
  let local: Promise<LoadedFunctions> | undefined;
  const decode = (encoded: string) => decodeSchemaExports(encoded, async () => (await (local ??= load())).exports);
  const isRollback = flags.rollback === true;
  const areCurrent = !changes.includes(undefined);
  const running = changes.findLast((change) => change?.outgoingSchema)?.outgoingSchema;
  const isGuarded = changes.some((change) => change?.isGuarded.incoming || (isRollback && change?.isGuarded.outgoing));
  return DeployPlan.read({
    client,
    tenants: await tenantsOf(client, flags),
    incoming: decode(schema),
    outgoing: running ? decode(running) : areCurrent ? null : {},
    hasFormerNames: areCurrent,
    isRollback,
    mayDropEarly: !isGuarded,
    stopsAtConflict: isGuarded && flags.force !== true,
  });
}

async function withdraw(context: Context, withdrawal: Withdrawal, flags: Flags): Promise<void> {
  const [endpoints, isDryRun] = [endpointsOf(context, flags), flags.dryRun === true];
  const withdrawn = await withClient(endpoints, (client) => withdrawFiles(client, endpoints, withdrawal, isDryRun));
  if (flags.json === true) return printJson(context, { ok: true, withdrawn });
  const summary = `${isDryRun ? 'Would withdraw' : 'Withdrew'} ${withdrawn.length} file(s) that the release in force lacks.`;
  for (const text of [summary, ...pathLines(withdrawn)]) line(context.terminal.out, escapeControls(text));
}

async function deploy(context: Context, given: string | undefined, flags: Flags): Promise<ExitCode | void> {
  if (flags.rollback === true && given !== undefined) throw new UsageFailure('--rollback takes no module.');
  if (flags.withdraw !== undefined && given !== undefined) throw new UsageFailure('--withdraw takes no module.');
  if (flags.withdraw !== undefined) return withdraw(context, flags.withdraw, flags);
  const module = given ?? defaults.module;
  const report = (text: string): void => line(context.terminal.err, escapeControls(text));
  const endpoints = endpointsOf(context, flags);
  const release = flags.rollback === true ? null : await buildRelease(projectOf(context, module, flags));
  for (const note of release?.notes ?? []) report(note);

  const plan = (client: Database, trial: Loaded) =>
    planOf(client, trial, flags, () => requireFunctions(context, module));
  if (flags.dryRun === true) {
    return withClient(endpoints, async (client) => {
      const trial = await tryRelease({ client, endpoints, release, report }, flags.force === true);
      return printPlan(context, await plan(client, trial), flags.json === true);
    });
  }
  const switched = await withClient(endpoints, (client) =>
    switchRelease({
      client,
      endpoints,
      release,
      report,
      migrate: async (trial, confirm) => (await plan(client, trial)).start(report, confirm),
    }),
  );
  for (const replica of switched.down)
    report(`warning: node ${replica} is down. It loads the release before it serves again.`);
  if (flags.json === true) return printJson(context, { ok: true, ...switched });
  const url = (await publicUrl(context, flags)) ?? endpoints.urls[0]?.replace(/^ws/, 'http');
  line(context.terminal.out, `Release ${switched.release} is in force at ${url}`);
}

async function publicUrl(context: Context, { cluster }: Flags): Promise<string | undefined> {
  if (cluster === undefined) return undefined;
  const domain = (await import('@kimberlite/operations/cluster')).ownDomainOf(resolve(context.directory, cluster));
  return domain && `https://${domain}`;
}
