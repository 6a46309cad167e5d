import type { Access } from '../access/access.ts';
import { acquire } from '../access/token-source.ts';
import { requestStatus } from './status-request.ts';

const timeoutMs = 1_000;

/** Asks one node for the cluster's protocol version. Null if it does not answer. */
export async function versionInForce({ platform, tokens }: Access, endpoint: string): Promise<number | null> {
  const credential = await acquire(tokens);
  if (!credential.ok) return null;
  const answer = await requestStatus(platform, credential.value, endpoint, timeoutMs, new AbortController().signal);
  return answer.ok ? answer.row.versionInForce : null;
}
