import { realpathSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { escapeControls } from '@kimberlite/base';
import type { Database } from '@kimberlite/client';
import { decodeSchemaExports, type LoadedFunctions, scheduleCrons } from '@kimberlite/node';
import { listTenants, UsageFailure, withClient } from '@kimberlite/tooling';
import { type Command, Option } from 'commander';
import { besideModule } from '../beside-module.ts';
import { type Context, examples, printJson, wholeNumber, withCluster } from '../context.ts';
import { buildRelease, type Project } from '../deploy/build-release.ts';
import { type ClusterAccessFlags, clusterOption, deployEndpoints } from '../cluster-access.ts';
import { switchRelease } from '../deploy/switch-release.ts';
import { requireFunctions } from '../machine-option.ts';
import { migrateModule, schemaOf } from '../migrate-module.ts';
import { listOf } from '../security-arguments.ts';
import { line } from '../terminal.ts';

interface Flags extends ClusterAccessFlags {
  readonly site?: string | false;
  readonly include?: readonly string[];
  readonly external?: readonly string[];
  readonly tenant?: readonly number[] | 'all';
  readonly rollback?: boolean;
}

const defaults = { module: 'server/app.ts', web: 'web', site: 'web/dist' } as const;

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
    .option(...clusterOption)
    .action((module: string | undefined, flags: Flags) => besideModule(context, () => deploy(context, module, flags)));
  examples(withCluster(command), [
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
  // A rollback creates no tenant, and the deploys may have named others.
  if (tenant === undefined && rollback === true)
    return (await client.query({ tenantId: 0, table: '$tenants', where: { tenantId: 1 } })).rows.map(() => 1);
  return tenant === 'all' ? (await listTenants(client)).rows.map((row) => Number(row['tenantId'])) : (tenant ?? [1]);
}

async function deploy(context: Context, given: string | undefined, flags: Flags): Promise<void> {
  if (flags.rollback === true && given !== undefined) throw new UsageFailure('--rollback takes no module.');
  const module = given ?? defaults.module;
  const report = (text: string): void => line(context.terminal.err, escapeControls(text));
  const endpoints = await deployEndpoints(context, flags);
  const release = flags.rollback === true ? null : await buildRelease(projectOf(context, module, flags));
  if (release?.onHosts.length) report(`Left to the hosts: ${release.onHosts.join(', ')}.`);

  let local: Promise<LoadedFunctions> | undefined;
  const migrate = async (client: Database, encoded: string): Promise<() => Promise<void>> => {
    const exports = decodeSchemaExports(
      encoded,
      async () => (await (local ??= requireFunctions(context, module))).exports,
    );
    const tenants = await tenantsOf(client, flags);
    const schema = schemaOf({ exports: { ...exports, tables: exports['tables'] ?? [] } });
    for (const tenantId of release === null ? [] : tenants) {
      const { changes, kept = [] } = await migrateModule(client, tenantId, schema);
      for (const text of [...changes, ...kept.map((each) => `left out: ${each}`)])
        report(`Tenant ${tenantId}: ${text}`);
    }
    return async () => {
      for (const tenantId of tenants)
        for (const text of await scheduleCrons(client, tenantId, exports['crons']))
          report(`Tenant ${tenantId}: ${text}`);
    };
  };
  const switched = await withClient(endpoints, (client) =>
    switchRelease({ client, endpoints, release, report, migrate: (encoded) => migrate(client, encoded) }),
  );
  for (const replica of switched.down)
    report(`warning: node ${replica} is down. It loads the release before it serves again.`);
  if (flags.json === true) return printJson(context, { ok: true, ...switched });
  line(context.terminal.out, `Release ${switched.release} is in force at ${endpoints.urls[0]?.replace(/^ws/, 'http')}`);
}
