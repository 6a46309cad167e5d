import { access, constants } from 'node:fs/promises';
import { basename, dirname, resolve } from 'node:path';
import { escapeControls } from '@kimberlite/base';
import { advertisedUrls, loadConfig, type NodeConfig } from '@kimberlite/node';
import { withPublicAuthorities, writeNewFiles } from '@kimberlite/operations';
import { collectDump, readLog, type Sources } from '@kimberlite/operations/sysdump';
import { type Endpoints, readAuthorities, reportOf, UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type ClusterOptions, type Context, endpointsOf, examples, printJson, withCluster } from '../context.ts';
import { line } from '../terminal.ts';

interface SysdumpOptions extends ClusterOptions {
  readonly config?: string;
  readonly log?: readonly string[];
  readonly out?: string;
}

export function addSysdump(program: Command, context: Context): void {
  const command = withCluster(program.command('sysdump'))
    .summary('write one file for a bug report, without secrets or row data')
    .description(
      'Write versions, status, health checks, metrics, configuration, file listings and recent events of all nodes to one ' +
        'JSON file. It holds host names and paths, but no secrets or row data. Nodes may be down.',
    )
    .option(
      '--config <file>',
      'also describe the node on this machine that has this configuration, and connect to it by default',
    )
    .option('--log <files...>', 'include the recent events of these node logs, without their free text')
    .option('-o, --out <file>', 'write this new file (default: kimberlite-sysdump-TIME.json)')
    .action((options: SysdumpOptions) => sysdump(context, options));
  examples(command, [
    ['describe the local dev cluster', 'kimberlite sysdump'],
    ['describe another cluster', 'kimberlite sysdump --endpoints ws://10.0.0.1:7001 -o report.json'],
    ['describe a node that does not start, on its machine', 'kimberlite sysdump --config node-0.yaml --log node-0.log'],
  ]);
}

async function sysdump(context: Context, options: SysdumpOptions): Promise<void> {
  const { text, problems } = await collectDump(await readSources(context, options));
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const file = resolve(context.directory, options.out ?? `kimberlite-sysdump-${time}.json`);
  writeNewFiles(dirname(file), [{ name: basename(file), text, isSecret: true }]);
  if (options.json === true) return printJson(context, { ok: true, file, problems });
  const { out, err, colors } = context.terminal;
  for (const problem of problems) line(err, `${colors.yellow('warning:')} ${escapeControls(problem)}`);
  line(out, `Wrote ${escapeControls(file)}. It names hosts and paths; read it before you share it.`);
}

async function readSources(context: Context, options: SysdumpOptions): Promise<Sources> {
  const open = <T>(flag: string, file: string, read: (path: string) => Promise<T>): Promise<T> =>
    read(resolve(context.directory, file)).catch((error: unknown) => {
      throw new UsageFailure(
        `Cannot read ${flag} ${file} (${reportOf(error).code}). Give the path of a readable file.`,
      );
    });
  const logs = await Promise.all((options.log ?? []).map((file) => open('--log', file, readLog)));
  const readConfig = async (file: string) => {
    await access(file, constants.R_OK);
    return loadConfig({ file, env: context.env });
  };
  const configFile = options.config ?? context.env['KIMBERLITE_CONFIG'];
  const loaded = configFile ? await open('--config', configFile, readConfig) : undefined;
  const config = loaded?.ok ? loaded.value.config : undefined;
  const configProblems = loaded?.ok ? loaded.value.warnings : (loaded?.error ?? []);
  const hasEndpoints =
    (options.endpoints ?? options.cluster) !== undefined || Boolean(context.env['KIMBERLITE_ENDPOINTS']);
  if (hasEndpoints || loaded === undefined) {
    return { endpoints: endpointsOf(context, options), config, configProblems, logs };
  }
  // With an invalid configuration, contact no cluster. The default endpoints would lead to an unrelated dev cluster.
  return { endpoints: config && endpointsOfNode(context, options, config), config, configProblems, logs };
}

/** The configured node, with its CA unless another is given. */
function endpointsOfNode(context: Context, options: SysdumpOptions, config: NodeConfig): Endpoints {
  const endpoints = new URL(advertisedUrls(config, config).endpoint).origin;
  const ca = endpoints.startsWith('wss:') && !context.env['KIMBERLITE_CA'] ? usableCa(config) : undefined;
  const resolved = endpointsOf(context, { endpoints, ...(ca && { ca }), ...options });
  return ca && options.ca === undefined ? withPublicAuthorities(resolved, config) : resolved;
}

/**
 * The path of the node's CA file, or undefined if it is unusable. A bad CA file must not prevent the dump, because it
 * may be the problem to report.
 */
function usableCa({ tlsCa }: NodeConfig): string | undefined {
  try {
    return tlsCa && readAuthorities({ source: 'tlsCa', path: tlsCa }) && tlsCa;
  } catch {
    return undefined;
  }
}
