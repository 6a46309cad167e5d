import { clusterStatus } from '@kimberlite/client';
import {
  advertisedUrls,
  configKeys,
  type ConfigProblem,
  describeInstallation,
  describeSystem,
  type NodeConfig,
} from '@kimberlite/node';
import { type Endpoints, statusDocument } from '@kimberlite/tooling';
import { askNode } from './ask-node.ts';
import type { LogSummary } from './read-log.ts';
import { shareableStatus, withoutCredentials } from './shareable.ts';

const statusTimeoutMs = 3000;

export interface Sources {
  readonly endpoints: Endpoints | undefined;
  /** The configuration of a node on this host, if one was given and is valid. */
  readonly config: NodeConfig | undefined;
  readonly configProblems: readonly ConfigProblem[];
  readonly logs: readonly LogSummary[];
}

export interface Dump {
  readonly text: string;
  /** What could not be collected. */
  readonly problems: readonly string[];
}

/**
 * Describes a configuration problem by its key alone, and only if that key is known. The problem's message may quote a
 * value, and an unknown key may be a misplaced secret.
 */
function describeConfigProblem({ severity, key }: ConfigProblem): string {
  const known = configKeys.find((each) => each.key === key.replace(/\[\d+\]$/, ''));
  return `the configuration has ${severity === 'error' ? 'an error' : 'a warning'}${known ? ` in ${known.key}` : ''}; run \`kimberlite config check\``;
}

async function collectCluster({ endpoints, config }: Sources) {
  if (endpoints === undefined) return { status: null, nodes: [], problems: ['no node was asked; pass --endpoints'] };
  const { urls, token, tls } = endpoints;
  const status = await clusterStatus(urls, { token, tls, timeoutMs: statusTimeoutMs });
  const document = statusDocument(status);
  const rows = document?.replicas ?? [];
  const targets = rows.map(({ replica, adminUrl }) => ({ replica, adminUrl }));
  // Without a status, still ask the local node's admin port. It serves health and metrics even if the client port has
  // refused the token.
  if (document === null && config !== undefined) {
    targets.push({ replica: config.replica, adminUrl: advertisedUrls(config, config).adminUrl });
  }
  const reports = await Promise.all(
    targets.map(async ({ replica, adminUrl }) => ({ replica, ...(adminUrl && (await askNode(adminUrl, endpoints))) })),
  );
  return {
    status: document && { ...document, replicas: rows.map(shareableStatus) },
    nodes: reports.map(({ replica, sections }) => ({ replica, ...sections })),
    problems: [
      ...status.unanswered.map(({ endpoint, trouble }) => `no status from ${endpoint}: ${trouble}`),
      ...rows.flatMap((row) => (row.reachable ? [] : [`no status from replica ${row.replica}: ${row.trouble}`])),
      ...reports.flatMap(({ problems = [] }) => problems),
    ],
  };
}

/** Collects whatever is available. A node that is down or refuses the token becomes an entry of `problems`. */
export async function collectDump(sources: Sources): Promise<Dump> {
  const { config, configProblems, logs } = sources;
  const { status, nodes, problems: clusterProblems } = await collectCluster(sources);
  const problems = [
    ...new Set(configProblems.map(describeConfigProblem)),
    ...clusterProblems,
    ...logs.flatMap(({ file, events }) =>
      events.length > 0 ? [] : [`${file} has no log line of a node; pass a node's stderr, uncompressed`],
    ),
  ].map(withoutCredentials);
  const local = config === undefined ? null : await describeInstallation(config);
  const dump = { format: 1, collector: describeSystem(), problems, status, local, nodes, logs };
  const guard = (_: string, value: unknown): unknown => (typeof value === 'string' ? withoutCredentials(value) : value);
  return { text: `${JSON.stringify(dump, guard, 2)}\n`, problems };
}
