import { certificateProblem, isInForce, withTls } from '@kimberlite/base';
import { actionTimeoutMs, requestAction } from '@kimberlite/node';
import {
  type AnsweredRow,
  askAdminPort,
  type Endpoints,
  fail,
  isAccessCode,
  type ReplicaRow,
  statusOf,
} from '@kimberlite/tooling';

// Sends an operator's action to a replica, through the endpoint that reached it or else through its admin port.

type Answer = Readonly<Record<string, unknown>>;

/** The reachable replica with the highest epoch, which has the newest membership. */
export function newestOf(rows: readonly ReplicaRow[]): AnsweredRow {
  const answering = rows.flatMap((row) => (row.reachable ? [row] : []));
  return answering.reduce((best, row) => (row.epoch > best.epoch ? row : best));
}

/** Returns the primary's answer, or a refusal if there is no reachable primary. Rejects if the token is refused. */
export async function askPrimary(endpoints: Endpoints, path: string): Promise<Answer> {
  const answer = await sendAction(endpoints, path);
  const { code, reason } = answer;
  if (isAccessCode(code)) throw fail(code, `${String(reason)}.`);
  return answer;
}

async function sendAction(endpoints: Endpoints, path: string): Promise<Answer> {
  const { primary, replicas } = await statusOf(endpoints);
  const row = replicas.find(({ replica }) => replica === primary);
  if (row?.reachable !== true) {
    const refused = replicas.filter((other) => !other.reachable).find(({ code }) => code !== undefined);
    if (refused !== undefined) return { ok: false, code: refused.code, reason: refused.trouble };
    return { ok: false, reason: 'there is currently no primary', again: true };
  }
  return askReplica(endpoints, { row, members: replicas.length }, path, 'the primary');
}

/** Returns one replica's answer, or a refusal that calls it `name`. */
export async function askReplica(
  endpoints: Endpoints,
  target: RelayTarget,
  path: string,
  name = 'the node',
): Promise<Answer> {
  const { cluster, via, adminUrl } = target.row;
  const request = { cluster, route: path, token: endpoints.token?.(), ca: endpoints.tls?.ca?.() };
  const relayed = await relayAction(target, request);
  if (relayed.type === 'answered') return relayed.answer;
  if (relayed.type === 'unknown') return { ok: false, reason: `${name} did not answer at ${via}: ${relayed.reason}` };
  if (adminUrl === null) return { ok: false, reason: `${name} advertises no admin port`, again: true };
  return postAction(endpoints.tls === undefined ? adminUrl : withTls(adminUrl), request, relayed.problems, name);
}

/** A replica that gave its status, in a cluster with this many members. */
export interface RelayTarget {
  readonly row: AnsweredRow;
  readonly members: number;
}

type Relayed =
  | { readonly type: 'answered'; readonly answer: Answer }
  /** The action may have run. */
  | { readonly type: 'unknown'; readonly reason: string }
  | { readonly type: 'not-delivered'; readonly problems: readonly string[] };

/** Sends an action to a replica through the client endpoint that gave its status. */
export async function relayAction({ row, members }: RelayTarget, request: AdminRequest): Promise<Relayed> {
  const { via, replica, versionNewest } = row;
  const problems = new Set<string>();
  // A balancer may pick a node that is down, so allow one attempt per member.
  for (let attempt = 0; via !== undefined && isInForce('forwarding', versionNewest) && attempt < members; attempt++) {
    const result = await requestAction({ ...request, endpoint: via, replica });
    if (result.type === 'answered') return { type: 'answered', answer: JSON.parse(result.json) as Answer };
    if (result.type === 'unknown') return { type: 'unknown', reason: result.reason };
    problems.add(`${via} did not accept the request: ${result.reason}`);
  }
  return { type: 'not-delivered', problems: [...problems] };
}

interface AdminRequest {
  readonly cluster: string;
  readonly route: string;
  readonly token: string | undefined;
  readonly ca: string | undefined;
}

async function postAction(
  adminUrl: string,
  { cluster, route, token, ca }: AdminRequest,
  earlier: readonly string[],
  name: string,
): Promise<Answer> {
  try {
    const request = { token, ca, action: { cluster }, signal: AbortSignal.timeout(actionTimeoutMs) };
    const answer = await askAdminPort(`${adminUrl}${route}`, request);
    const text = answer.text.trim();
    return text.startsWith('{') ? (JSON.parse(text) as Answer) : { ok: false, reason: text || `HTTP ${answer.status}` };
  } catch (error) {
    const reason = error instanceof Error ? (certificateProblem(error) ?? error.message) : String(error);
    return {
      ok: false,
      reason: [...earlier, `${name}'s admin port ${adminUrl} does not answer: ${reason}`].join('; '),
    };
  }
}

export const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
