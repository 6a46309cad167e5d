import { err, ok, type ReplicaId, replicaId, replicasMax, type Result } from '@kimberlite/base';

// A client chooses a replica with `?replica=N` in its URL; any other node forwards the connection there. Nodes that
// support only protocol 1 ignore the query and answer as themselves, which their welcome shows.

/** The URL that reaches `replica` through any node at `endpoint`. */
export const replicaUrl = (endpoint: string, replica: number, path = '/'): string =>
  `${endpoint.replace(/\/$/, '')}${path}?replica=${replica}`;

/** The replica that a URL asks for, or null if any will do. */
export function replicaOfUrl(url: string): Result<ReplicaId | null, string> {
  const [, value] = /[?&]replica=([^&]*)/.exec(url) ?? [];
  if (value === undefined) return ok(null);
  if (/^\d$/.test(value) && Number(value) < replicasMax) return ok(replicaId(Number(value)));
  return err(`invalid replica in the URL ("${value.slice(0, 16)}"); use a number from 0 to ${replicasMax - 1}`);
}
