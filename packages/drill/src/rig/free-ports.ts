import { randomInt } from 'node:crypto';
import { createServer } from 'node:net';

/** Below the system's range of ephemeral ports, so that no outgoing connection takes a node's port. */
const portsFrom = 12_000;
const portsTo = 32_000;

const isFree = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });

/** Returns a port that is currently free, as are the ports at these offsets from it. */
export async function freePort(offsets: readonly number[] = [0]): Promise<number> {
  for (;;) {
    const port = randomInt(portsFrom, portsTo);
    if ((await Promise.all(offsets.map((offset) => isFree(port + offset)))).every(Boolean)) return port;
  }
}

/** Returns a value for `--base-port` whose client, peer and admin ports are currently free. */
export const freeBasePort = (nodes: number): Promise<number> =>
  freePort(Array.from({ length: nodes }, (_, replica) => [replica, 10 + replica, 20 + replica]).flat());
