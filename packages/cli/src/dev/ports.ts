import { createServer } from 'node:net';
import { fail, pollUntil } from '@kimberlite/tooling';
import type { DevNode } from './layout.ts';

/** How long a start waits for the nodes of a killed `dev`, which stop by themselves. */
export const leavingGraceMs = 10_000;
export const retryMs = 100;

function isBusy(port: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(true);
      else reject(fail('PortUnusable', `Port ${port} of 127.0.0.1 cannot be opened: ${error.message}.`, otherPort));
    });
    server.listen({ port, host: '127.0.0.1', exclusive: true }, () => server.close(() => resolve(false)));
  });
}

const otherPort = 'Choose other ports with --base-port, such as: kimberlite dev --base-port 8001';

async function firstBusy(nodes: readonly DevNode[]): Promise<{ port: number; use: string } | null> {
  for (const node of nodes) {
    for (const use of ['client', 'peer', 'admin'] as const) {
      if (await isBusy(node[use]))
        return { port: node[use], use: `${use}s of node ${node.replica}`.replace('admins', 'the admin page') };
    }
  }
  return null;
}

/** Fails if a port of the cluster is in use. With `leaving`, it first waits for the nodes of an earlier run to exit. */
export async function requireFreePorts(nodes: readonly DevNode[], leaving: boolean): Promise<void> {
  const timing = { timeoutMs: leaving ? leavingGraceMs : 0, everyMs: retryMs };
  const busy = await pollUntil(
    () => firstBusy(nodes),
    (found) => found === null,
    timing,
  );
  if (busy === null) return;
  throw fail(
    'PortBusy',
    `Port ${busy.port} (for ${busy.use}) is in use by another process.`,
    `Run \`kimberlite status\` to see whether a cluster is already running. ${otherPort}`,
  );
}
