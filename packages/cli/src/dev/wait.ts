import { protocolVersion } from '@kimberlite/base';
import { askAdminPort, pollUntil } from '@kimberlite/tooling';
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
  const { timeoutMs, giveUp, credentials, needsNewest } = options;
  const answers = async (): Promise<boolean> => {
    if (giveUp()) return false;
    const seen = await Promise.all(nodes.map((node) => look(node, credentials)));
    const normal = seen.filter(
      (row) => row?.status === 'normal' && (!needsNewest || row.versionInForce === protocolVersion),
    );
    return normal.length === nodes.length && normal.some((row) => row?.role === 'primary');
  };
  return pollUntil(answers, (hasAnswered) => hasAnswered || giveUp(), { timeoutMs, everyMs: pollMs });
}
