import { clusterStatus } from '@kimberlite/client';
import { actionTimeoutMs, requestAction } from '@kimberlite/node';
import { forwardingVersion } from '@kimberlite/wire';
import type { Endpoints } from './endpoints.ts';
import { fail } from './failure.ts';
import { type AnsweredRow, type ReplicaRow, type StatusDocument, statusDocument } from './status-document.ts';

// What operators ask of the primary, over the endpoint that reached it or else over its admin port.

const answerTimeoutMs = 2000;
const actionHeader = 'x-kimberlite-action';

type Answer = Readonly<Record<string, unknown>>;

export async function statusOf(endpoints: Endpoints): Promise<StatusDocument> {
  const document = statusDocument(await clusterStatus(endpoints, { timeoutMs: answerTimeoutMs }));
  if (document !== null) return document;
  throw fail(
    'ConnectFailed',
    `No node answered at ${endpoints.join(', ')}.`,
    'Pass the client endpoints of running nodes to --endpoints.',
  );
}

/** Of those that answered, the row of one that knows of the last change of the members. */
export function newestOf(rows: readonly ReplicaRow[]): AnsweredRow {
  const answering = rows.flatMap((row) => (row.reachable ? [row] : []));
  return answering.reduce((best, row) => (row.epoch > best.epoch ? row : best));
}

/** The primary's answer; a refusal too where there is no primary, or it cannot be reached. */
export async function askPrimary(endpoints: Endpoints, path: string): Promise<Answer> {
  const { cluster, primary, replicas } = await statusOf(endpoints);
  const row = replicas.find(({ replica }) => replica === primary);
  if (row?.reachable !== true) return { ok: false, reason: 'there is currently no primary', again: true };
  const { via, replica, adminUrl, versionNewest } = row;
  const problems = new Set<string>();
  // A balancer may pick a node that is down, so allow one attempt per member.
  for (
    let attempt = 0;
    via !== undefined && versionNewest >= forwardingVersion && attempt < replicas.length;
    attempt++
  ) {
    const result = await requestAction({ endpoint: via, cluster, replica, route: path });
    if (result.type === 'answered') return JSON.parse(result.json) as Answer;
    if (result.type === 'unknown')
      return { ok: false, reason: `the primary did not answer at ${via}: ${result.reason}` };
    problems.add(`${via} did not accept the request: ${result.reason}`);
  }
  if (adminUrl === null) return { ok: false, reason: 'the primary advertises no admin port', again: true };
  return askAdminPort(adminUrl, cluster, path, [...problems]);
}

async function askAdminPort(
  adminUrl: string,
  cluster: string,
  path: string,
  earlier: readonly string[],
): Promise<Answer> {
  try {
    const response = await fetch(`${adminUrl}${path}`, {
      method: 'POST',
      headers: { [actionHeader]: cluster },
      signal: AbortSignal.timeout(actionTimeoutMs),
    });
    const text = await response.text();
    if (response.status !== 200 && response.status !== 409) return { ok: false, reason: text.trim() };
    return JSON.parse(text) as Record<string, unknown>;
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return {
      ok: false,
      reason: [...earlier, `the primary's admin port ${adminUrl} does not answer: ${reason}`].join('; '),
    };
  }
}

export const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
