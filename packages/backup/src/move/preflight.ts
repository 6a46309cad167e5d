import { features, isInForce } from '@kimberlite/base';
import { isLoopback } from '@kimberlite/node';
import {
  askWhole,
  CliFailure,
  type Endpoints,
  fail,
  isAccessCode,
  type Reporter,
  reportOf,
  statusOf,
} from '@kimberlite/tooling';
import { requestProfile, SourceError } from '../network/node-requests.ts';
import { Sources } from '../network/sources.ts';
import { type CheckName, type CheckProblem, compareNodes, type NodeFacts } from './checks.ts';
import { type MoveCluster, moveRecord, tenantSize } from './move-cluster.ts';
import { revocationProblems } from './revocations-check.ts';

/** How long to wait for the nodes to answer. It covers a failover. */
const profileWaitMs = 5000;

interface Redirect {
  readonly tenantId: number;
  readonly source: MoveCluster;
  readonly target: MoveCluster;
  /** The endpoints to which clients are redirected. */
  readonly advertised: readonly string[];
  readonly skipped: readonly CheckName[];
}

export interface Preflight extends Redirect {
  readonly signal: AbortSignal;
  readonly reporter: Reporter;
}

const isLocal = (url: string): boolean => isLoopback(new URL(url).hostname.replace(/^\[|\]$/g, ''));

/**
 * The endpoints at which clients can reach a cluster. They are the ones that the operator gave, unless those are all
 * local while the nodes report remote ones: the operator is then using a tunnel, which clients cannot use.
 */
export function endpointsForClients({ endpoints, nodes }: MoveCluster): readonly string[] {
  const remote = nodes.flatMap(({ endpoint }) => (endpoint === null || isLocal(endpoint) ? [] : endpoint));
  return endpoints.urls.every(isLocal) && remote.length > 0 ? [...new Set(remote)] : endpoints.urls;
}

export function refuseDowngrade(source: Endpoints, urls: readonly string[]): void {
  const plain = urls.find((url) => !url.startsWith('wss:'));
  if (plain === undefined || !source.urls.some((url) => url.startsWith('wss:'))) return;
  const problem = `The source uses TLS, but ${plain} would receive the tenant's data and tokens in plain text.`;
  throw fail('InsecureTarget', problem, 'Give wss:// endpoints.');
}

/** The facts of each node that answers. It rejects if none does. */
async function factsOf(
  { side, endpoints, nodes, dashboards }: MoveCluster,
  { tenantId, signal }: Preflight,
): Promise<NodeFacts[]> {
  const onStuck = (reasons: string, forMs: number): void => {
    if (forMs > profileWaitMs)
      throw fail(
        'Unavailable',
        `No admin port of the ${side} can serve a move:\n${reasons}`,
        'Run the command where it reaches them.',
      );
  };
  const sources = new Sources({ endpoints, archived: () => null, onStuck });
  await sources.connect();
  await sources.use(signal, (node) => requestProfile(node, tenantId, signal));
  const asked = sources.nodes.map(async (node): Promise<NodeFacts[]> => {
    const { replica } = node;
    const sentMs = Date.now();
    const profile = await requestProfile(node, tenantId, signal).catch((error: unknown) => {
      if (!(error instanceof SourceError)) throw error;
    });
    const row = nodes.find((each) => each.replica === replica);
    if (profile === undefined || row === undefined) return [];
    const leadMs = [profile.nowMs - Date.now(), profile.nowMs - sentMs] as const;
    const origins = profile.origins.filter((origin) => !dashboards.includes(origin));
    return [{ ...profile, replica, functionsHash: row.functionsHash, leadMs, origins }];
  });
  const facts = (await Promise.all(asked)).flat();
  if (facts.length === 0) throw fail('Unavailable', `The ${side} stopped answering.`, 'Run the command again.');
  return facts;
}

/** Which cluster answers at one endpoint. Null if nothing answers there. */
async function clusterAt({ id, endpoints }: MoveCluster, url: string): Promise<'target' | 'other' | null> {
  try {
    return (await statusOf({ ...endpoints, urls: [url] })).cluster === id ? 'target' : 'other';
  } catch (error) {
    const { code } = reportOf(error);
    // The target has already accepted this token, so a node that refuses it belongs to another cluster.
    if (isAccessCode(code)) return 'other';
    if (code !== 'ConnectFailed') throw error;
    return null;
  }
}

/**
 * Checks that the endpoints to which clients will be redirected lead to the target. Each is asked separately, because a
 * status request to several endpoints reports only one cluster. It is no problem if only some of them are down.
 */
async function endpointProblems({ source, target, advertised }: Redirect): Promise<readonly string[]> {
  if (advertised.some(isLocal) && !endpointsForClients(source).some(isLocal))
    return [`Clients on other machines cannot reach ${advertised.find(isLocal)}. Pass their endpoints as --advertise.`];
  const answers = await Promise.all(advertised.map((url) => clusterAt(target, url)));
  if (answers.every((answer) => answer === null))
    return [
      `The target does not answer at ${advertised.join(',')}. Check --advertise, and the names in its certificates.`,
    ];
  return advertised
    .filter((_, i) => answers[i] === 'other')
    .map((url) => `${url} belongs to another cluster than the target. Correct --to or --advertise.`);
}

/** Rejects if `found` or the endpoints have a problem that the operator has not skipped. */
async function refuseProblems(options: Redirect, found: readonly CheckProblem[]): Promise<void> {
  const { tenantId, skipped } = options;
  const unreachable = skipped.includes('endpoints') ? [] : await endpointProblems(options);
  const problems = [
    ...unreachable.map((message): CheckProblem => ({ check: 'endpoints', message })),
    ...found.filter(({ check }) => !skipped.includes(check)),
  ];
  if (problems.length === 0) return;
  const lines = problems.map(({ check, message }) => `${check}: ${message}`);
  throw new CliFailure(
    {
      code: 'TargetNotReady',
      message: [`The target is not ready for tenant ${tenantId}:`, ...lines].join('\n'),
      problems,
    },
    `Correct that, or accept it with --skip-check ${[...new Set(problems.map(({ check }) => check))].join(',')}.`,
  );
}

/** Rejects unless the advertised endpoints lead clients to the target. */
export const checkRedirect = (options: Redirect): Promise<void> => refuseProblems(options, []);

/**
 * Refuses the move if the tenant has revocations that the target's older protocol version cannot store: a subject's
 * hash or a sign-out.
 */
async function requireRevocations({ tenantId, source, target }: Preflight, from: readonly NodeFacts[]): Promise<void> {
  if (isInForce('tenant-revocations', target.version) || !isInForce('tenant-revocations', source.version)) return;
  const { rows } = await askWhole(source.client, {
    tenantId: 0,
    table: '$revocations',
    where: { kind: 'subjectHash' },
  });
  const hasHashes = rows.some(({ value }) => ['all', String(tenantId)].includes(String(value).split('/')[1] ?? ''));
  if (!hasHashes && !from.some(({ hasSignOuts }) => hasSignOuts)) return;
  throw fail(
    'UpgradeNeeded',
    `The target runs protocol version ${target.version}, but the revocations of tenant ${tenantId} need ${features['tenant-revocations']}.`,
    'Finish upgrading all of its nodes.',
  );
}

/**
 * Refuses the move if the target's older protocol version cannot store what a restore has recorded: the issued ids, or
 * the sign-out of a whole tenant.
 */
async function requireIssuedIds({ tenantId, source, target }: Preflight): Promise<void> {
  if (isInForce('issued-ids', target.version) || !isInForce('issued-ids', source.version)) return;
  const { rows: ids } = await askWhole(source.client, { tenantId, table: '$issuedIds' });
  const { rows: signOuts } = await askWhole(source.client, { tenantId, table: '$signOuts', where: { kind: 'tenant' } });
  if (ids.length + signOuts.length === 0) return;
  throw fail(
    'UpgradeNeeded',
    `The target runs protocol version ${target.version}, but what a restore has recorded for tenant ${tenantId} needs ${features['issued-ids']}.`,
    'Finish upgrading all of its nodes.',
  );
}

/**
 * Refuses to move held work or failed timers to a cluster whose protocol version lacks them. That cluster could not
 * keep them, and would reject that part of the copy.
 */
async function requireDueWork({ tenantId, source, target }: Preflight): Promise<void> {
  if (isInForce('failed-timers', target.version) || !isInForce('failed-timers', source.version)) return;
  const select = ['heldAt', 'failedTimers', 'retryingTimers'];
  const { rows } = await askWhole(source.client, { tenantId, table: '$tenants', select });
  if (!rows.some((row) => Object.values(row).some(Boolean))) return;
  throw fail(
    'UpgradeNeeded',
    `The target runs protocol version ${target.version}, but the failed or held timers of tenant ${tenantId} need ${features['failed-timers']}.`,
    'Finish upgrading all of its nodes, or resolve them with `kimberlite work`.',
  );
}

/**
 * Warns that users may be signed out if the clusters have different signing keys, from which sign-in derives its
 * default secret. It is no error, because the mover cannot see whether the default is in use.
 */
export async function warnOfSignOut(
  { tenantId, source, reporter }: Preflight,
  nodes: readonly NodeFacts[],
): Promise<void> {
  if (new Set(nodes.map(({ signingKey }) => signingKey)).size <= 1) return;
  const found = await askWhole(source.client, { tenantId, table: 'authSecret', select: ['id'] }).catch(() => null);
  if (found === null || found.rows.length === 0) return;
  reporter.note(
    'warning: the clusters differ in authSigningKey. In the edition 0.6, users must sign in again, unless both have the same BETTER_AUTH_SECRETS; see docs/guides/sign-in.md.',
  );
}

/** Rejects, with all problems, unless the target can take the tenant and its clients. */
export async function checkMove(options: Preflight): Promise<void> {
  const { tenantId, source, target } = options;
  const [size, taken] = await Promise.all([tenantSize(source, tenantId), tenantSize(target, tenantId)]);
  // If another command has released the tenant meanwhile, there is nothing left to check.
  const phase = (await moveRecord(source.client, tenantId))?.phase;
  if (phase === 'released' || phase === 'moved') return;
  if (size === null)
    throw fail('TenantNotFound', `The source does not serve tenant ${tenantId}.`, 'See `kimberlite tenant list`.');
  const copy = await moveRecord(target.client, tenantId);
  if (taken !== null)
    throw fail(
      'TenantAlreadyExists',
      `The target already has a tenant ${tenantId}.`,
      'A tenant keeps its id, so choose another cluster, or delete that tenant.',
    );
  if ((copy?.phase === 'arriving' || copy?.phase === 'released') && copy.cluster !== source.id) {
    const problem = `The target is in an unfinished move of tenant ${tenantId} with ${copy.endpoints.join(',')}.`;
    throw fail('MoveConflict', problem, 'Resume or abort that move first.');
  }
  const [from, to] = await Promise.all([factsOf(source, options), factsOf(target, options)]);
  await requireIssuedIds(options);
  await requireRevocations(options, from);
  await requireDueWork(options);
  await warnOfSignOut(options, [...from, ...to]);
  await refuseProblems(options, [
    ...compareNodes(from, to, size.usedBytes - (copy?.usedBytes ?? 0)),
    ...(await revocationProblems(options)),
  ]);
}
