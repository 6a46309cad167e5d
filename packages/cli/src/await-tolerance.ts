import { quorumsOf, withTls } from '@kimberlite/base';
import { newestOf } from '@kimberlite/operations';
import { type Endpoints, pollUntil, type StatusDocument, statusOf } from '@kimberlite/tooling';
import { currentTolerance, type Tolerance } from './tolerance.ts';

/**
 * How long to wait for the cluster to settle. An epoch starts with a view change, and its backups count as caught up
 * only after the next heartbeats.
 */
const settleMsMax = 5000;
const pollMs = 100;

interface Group {
  readonly epoch: number;
  readonly voters: readonly number[];
}

/**
 * Fetches the status after a membership change, or returns null. The given endpoints may lead only to the node that was
 * just removed, so the other members' endpoints are tried next.
 */
async function statusAfter(endpoints: Endpoints, before: StatusDocument): Promise<StatusDocument | null> {
  const members = before.replicas.flatMap(({ reachable, endpoint }) => (reachable && endpoint ? [endpoint] : []));
  for (const urls of [endpoints.urls, endpoints.tls === undefined ? members : members.map(withTls)]) {
    const status = await statusOf({ ...endpoints, urls }).catch(() => null);
    if (status?.cluster === before.cluster) return status;
  }
  return null;
}

/**
 * Whether every voter that answers is healthy and counts towards the failures that the cluster tolerates. Further
 * waiting could then not improve the result.
 */
function hasSettled(status: StatusDocument, voters: readonly number[]): boolean {
  const answering = status.replicas.filter(({ replica, reachable }) => reachable && voters.includes(replica));
  const { canLoseNow, problem, impaired } = currentTolerance(status, voters);
  return (
    problem === null &&
    impaired.length === voters.length - answering.length &&
    canLoseNow >= answering.length - quorumsOf(voters.length).viewChange
  );
}

/**
 * Observes what the group tolerates after a membership change, waiting briefly for its voters to enter the new epoch.
 * Null if no node reported that epoch. It never rejects, because the change has been made.
 */
export async function awaitTolerance(
  endpoints: Endpoints,
  before: StatusDocument,
  { epoch, voters }: Group,
): Promise<Tolerance | null> {
  const read = async (): Promise<StatusDocument | null> => {
    const status = await statusAfter(endpoints, before);
    return status !== null && newestOf(status.replicas).epoch >= epoch ? status : null;
  };
  const timing = { timeoutMs: settleMsMax, everyMs: pollMs };
  const status = await pollUntil(read, (each) => each !== null && hasSettled(each, voters), timing);
  return status === null ? null : currentTolerance(status, voters);
}
