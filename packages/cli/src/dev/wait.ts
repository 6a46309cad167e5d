import { get as getPlain, type IncomingMessage } from 'node:http';
import { get as getSecure } from 'node:https';
import { json } from 'node:stream/consumers';
import { protocolVersion } from '@kimberlite/base';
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
    const target = { host: '127.0.0.1', port: node.admin, path: '/status', signal };
    const request =
      credentials === null
        ? getPlain(target)
        : getSecure({ ...target, ca: credentials.ca, headers: { authorization: `Bearer ${credentials.token}` } });
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      request.on('response', resolve).on('error', reject),
    );
    return (await json(response)) as Seen;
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
