// When a command finds no dev cluster, it names the clusters that the operator may have meant. It connects to none of
// them, because a command that was meant for development must not reach production.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { CliFailure, connectFix } from '@kimberlite/tooling';
import type { Command } from 'commander';
import type { Context } from './context.ts';
import { type EndpointFlags, hasGivenEndpoints } from './endpoints.ts';

/** Where a host keeps its node's configuration. */
const hostDirectory = '/etc/kimberlite';
/** How many clusters a message names. */
const namedMax = 5;
/** How many entries of a directory are looked at. A project's root has far fewer. */
const entriesMax = 500;

function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

const namesIn = (directory: string): readonly string[] => attempt(() => readdirSync(directory).sort()) ?? [];
const textOf = (path: string): string | undefined => attempt(() => readFileSync(path, 'utf8'));
const valueIn = (text: string | undefined, key: string): string | undefined =>
  new RegExp(`^${key}: *["']?([\\w.-]+)`, 'm').exec(text ?? '')?.[1];

/** `directory`, and those above it up to the project's root. Outside a project, only itself. */
function projectDirectories(directory: string): readonly string[] {
  const found = [directory];
  for (let each = directory; !['package.json', '.git'].some((name) => existsSync(join(each, name)));) {
    if (dirname(each) === each) return [directory];
    each = dirname(each);
    found.push(each);
  }
  return found;
}

function inProject(directory: string, quote: (word: string) => string): readonly string[] {
  const below = (parent: string): readonly string[] =>
    namesIn(parent)
      .filter((name) => !name.startsWith('.') && name !== 'node_modules')
      .slice(0, entriesMax)
      .map((name) => join(parent, name));
  const candidates = new Set(projectDirectories(directory).flatMap((each) => [each, ...below(each)]));
  return [...candidates].flatMap((path) => {
    const config = namesIn(path).find((name) => /^node-\d\.yaml$/.test(name));
    const id = config && valueIn(textOf(join(path, config)), 'clusterId');
    if (id === undefined) return [];
    const domain = valueIn(textOf(join(path, 'cluster.yaml')), 'domain');
    return `For cluster ${id}${domain === undefined ? '' : ` (${domain})`}, add --cluster ${quote(relative(directory, path) || '.')}`;
  });
}

function onHost(directory: string): readonly string[] {
  const path = join(directory, 'node.yaml');
  const text = textOf(path);
  if (text === undefined) {
    const isClosed = existsSync(path) || (existsSync(directory) && attempt(() => readdirSync(directory)) === undefined);
    return isClosed ? [`For the cluster of this host's node, use sudo, and add --cluster ${directory}`] : [];
  }
  const needsToken = /^auth(Keys|JwksUrl):/m.test(text) && !existsSync(join(directory, 'signing-key.pem'));
  const flags = `--cluster ${directory}${needsToken ? ' --token-file FILE' : ''}`;
  return [`For cluster ${valueIn(text, 'clusterId') ?? `of ${path}`}, which has a node on this host, add ${flags}`];
}

/** A line for each cluster whose files are on this host or in the project, with the flag that selects it. */
export async function nearbyClusters(directory: string, host = hostDirectory): Promise<readonly string[]> {
  const { shellWord } = await import('@kimberlite/operations');
  return [...onHost(host), ...inProject(directory, shellWord)].slice(0, namedMax);
}

async function adviceFor({ env, directory }: Context, command: Command): Promise<string | undefined> {
  const flags = command.opts<EndpointFlags>();
  if (flags.cluster !== undefined)
    return 'Check that this machine reaches those ports. `kimberlite cluster logs` shows why a node has stopped.';
  if (hasGivenEndpoints(flags, env) || !command.options.some(({ long }) => long === '--cluster')) return undefined;
  const found = await nearbyClusters(directory);
  return found.length === 0
    ? undefined
    : ['Without --cluster, this command looks for a dev cluster.', ...found].join('\n');
}

/** Replaces the advice to start a dev cluster where another cluster is meant or in sight. Keeps any other error. */
export async function withConnectAdvice(error: unknown, context: Context, command?: Command): Promise<unknown> {
  if (command === undefined || !(error instanceof CliFailure) || !error.message.endsWith(`\n${connectFix}`))
    return error;
  const advice = await adviceFor(context, command);
  const message = error.message.slice(0, -connectFix.length - 1);
  return advice === undefined ? error : new CliFailure({ ...error.report, message }, advice);
}
