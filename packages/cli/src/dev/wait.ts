import { protocolVersion } from '@kimberlite/base';
import { askAdminPort } from '@kimberlite/tooling';
import type { DevCredentials } from './credentials.ts';
import type { DevNode } from './layout.ts';

const pollMs = 50;
const answerTimeoutMs = 1000;

interface Seen {
  readonly role: unknown;
  readonly status: unknown;
  readonly versionInForce: unknown;
}

async function look(node: DevNode, credentials: DevCredentials | null): Promise<Seen | null> {
  try {
    const signal = AbortSignal.timeout(answerTimeoutMs);
    const url = `${credentials === null ? 'http' : 'https'}://127.0.0.1:${node.admin}/status`;
    const request = { token: credentials?.token, ca: credentials?.ca, signal, keepsConnection: true };
    return JSON.parse((await askAdminPort(url, request)).text) as Seen;
  } catch {
    return null;
  }
}

/** Resolves to true once every node is in normal status and one is primary, or to false on `giveUp` or a timeout. */
export async function clusterAnswers(
  nodes: readonly DevNode[],
  options: {
    readonly timeoutMs: number;
    readonly giveUp: () => boolean;
    readonly credentials: DevCredentials | null;
    /** Also waits for the newest protocol version, which a table's definition may need. */
    readonly needsNewest: boolean;
  },
): Promise<boolean> {
  const deadline = performance.now() + options.timeoutMs;
  while (!options.giveUp() && performance.now() < deadline) {
    const seen = await Promise.all(nodes.map((node) => look(node, options.credentials)));
    const normal = seen.filter(
      (row) => row?.status === 'normal' && (!options.needsNewest || row.versionInForce === protocolVersion),
    );
    if (normal.length === nodes.length && normal.some((row) => row?.role === 'primary')) return true;
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  }
  return false;
}
