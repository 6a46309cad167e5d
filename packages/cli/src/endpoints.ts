import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import {
  authorityReader,
  checkToken,
  type Endpoints,
  type NamedFile,
  parseEndpoints,
  tokenReader,
  UsageFailure,
} from '@kimberlite/tooling';

type Urls = Endpoints['urls'];
type Environment = Readonly<Record<string, string | undefined>>;

export interface EndpointFlags {
  readonly cluster?: string;
  /** The endpoints and credentials taken from the `--cluster` directory, with the other flags already applied. */
  readonly login?: Endpoints;
  readonly endpoints?: string;
  readonly tokenFile?: string;
  readonly ca?: string;
  /** The flags that errors name, if they are not `--token-file` and `--ca`. */
  readonly tokenFlag?: string;
  readonly caFlag?: string;
}

export const endpointsHelp =
  'connect to these comma-separated ws:// or wss:// endpoints (default: KIMBERLITE_ENDPOINTS, else the local dev cluster)';
const devDirectory = '.kimberlite';
const devBasePort = 7001;
const devNodes = 3;

/** Client endpoints of a dev cluster: node i listens at base port + i. */
export const devEndpoints = (basePort: number, nodes: number, scheme = 'ws'): Urls =>
  Array.from({ length: nodes }, (_, i) => `${scheme}://127.0.0.1:${basePort + i}`);

/** What the dev cluster in `directory` has recorded about itself. Empty if there is none, or the file is damaged. */
function devRecord(directory: string): Readonly<Record<string, unknown>> {
  try {
    return { ...JSON.parse(readFileSync(join(directory, devDirectory, 'cluster.json'), 'utf8')) };
  } catch {
    return {};
  }
}

export const devClusterIdIn = (directory: string): unknown => devRecord(directory)['clusterId'];

function localDevCluster(directory: string): Urls {
  const { basePort, nodes, secure } = devRecord(directory);
  return Number.isInteger(basePort) && Number.isInteger(nodes)
    ? devEndpoints(Number(basePort), Number(nodes), secure === true ? 'wss' : 'ws')
    : devEndpoints(devBasePort, devNodes);
}

const variable = (env: Environment, name: string): string | undefined => env[name]?.trim() || undefined;

function givenUrls(flag: string | undefined, env: Environment): Urls | null {
  if (flag !== undefined) return parseEndpoints(flag, '--endpoints');
  const text = variable(env, 'KIMBERLITE_ENDPOINTS');
  return text === undefined ? null : parseEndpoints(text, 'KIMBERLITE_ENDPOINTS');
}

export const hasGivenEndpoints = (flags: EndpointFlags, env: Environment): boolean =>
  givenUrls(flags.endpoints, env) !== null;

/** The endpoints from `--endpoints`, or else from KIMBERLITE_ENDPOINTS, or else those of the local dev cluster. */
export const chooseEndpoints = (flag: string | undefined, env: Environment, directory: string): Urls =>
  givenUrls(flag, env) ?? localDevCluster(directory);

const hasTls = (url: string): boolean => url.startsWith('wss:');

/**
 * Chooses the endpoints, token and CA. Each comes from its flag, or else its environment variable, or else the local
 * dev cluster. The dev cluster's token and CA are never used for endpoints that the user gave.
 */
export function resolveEndpoints(flags: EndpointFlags, env: Environment, directory: string): Endpoints {
  if (flags.login !== undefined) return flags.login;
  const urls = chooseEndpoints(flags.endpoints, env, directory);
  const isSecureDev = !hasGivenEndpoints(flags, env) && urls.some(hasTls);
  const file = (source: string, path: string | undefined): NamedFile | undefined =>
    path === undefined ? undefined : { source, path: resolve(directory, path) };
  const fallback = (name: string, devFile: string): NamedFile | undefined =>
    file(name, variable(env, name)) ?? file("the dev cluster's", isSecureDev ? join(devDirectory, devFile) : undefined);

  const text = flags.tokenFile === undefined ? variable(env, 'KIMBERLITE_TOKEN') : undefined;
  const fixed = text === undefined ? undefined : checkToken(text, 'KIMBERLITE_TOKEN');
  const tokenFile =
    file(flags.tokenFlag ?? '--token-file', flags.tokenFile) ?? fallback('KIMBERLITE_TOKEN_FILE', 'admin.token');
  const token = fixed === undefined ? tokenFile && tokenReader(tokenFile) : () => fixed;

  const caFile = file(flags.caFlag ?? '--ca', flags.ca) ?? fallback('KIMBERLITE_CA', 'ca.pem');
  if (caFile === undefined && (token === undefined || !urls.some(hasTls))) return { urls, token, tls: undefined };
  const plain = urls.find((url) => !hasTls(url));
  if (plain === undefined) return { urls, token, tls: caFile === undefined ? {} : { ca: authorityReader(caFile) } };
  throw new UsageFailure(
    caFile === undefined
      ? `${plain} would receive the token in plain text, unlike the other endpoints. Use wss:// for all of them.`
      : `${plain} is a plain-text endpoint, but ${caFile.source} is set. Pass wss:// URLs to --endpoints, or remove ${caFile.source}.`,
  );
}
