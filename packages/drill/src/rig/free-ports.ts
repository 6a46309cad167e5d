import { randomInt } from 'node:crypto';
import { createServer, type Server } from 'node:net';

/** Ports come in blocks, below the range that the system uses for outgoing connections. */
const firstPort = 12_000;
const blocks = 600;
/**
 * A block has room for the client, peer and admin ports of nine nodes. A process reserves the block by listening on its
 * last port.
 */
const blockPorts = 30;

function listenOn(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', () => resolve(null));
    server.listen({ port, host: '127.0.0.1', exclusive: true }, () => resolve(server));
  });
}

export async function portIsFree(port: number): Promise<boolean> {
  const server = await listenOn(port);
  if (server !== null) await new Promise((resolve) => server.close(resolve));
  return server !== null;
}

/** The client, peer and admin ports of a cluster, in the layout of `kimberlite dev`. */
export const portsOf = (basePort: number, nodes: number): number[] =>
  [0, 10, 20].flatMap((offset) => Array.from({ length: nodes }, (_, i) => basePort + offset + i));

/**
 * Returns a base port whose `portsOf` are free. The block stays reserved until this process ends, so that no other
 * drill or test takes the ports of a stopped node.
 */
export async function freeBasePort(nodes = 3): Promise<number> {
  for (let attempt = 0; attempt < 200; attempt++) {
    const basePort = firstPort + randomInt(blocks) * blockPorts;
    const marker = (await listenOn(basePort + blockPorts - 1))?.unref();
    if (marker === undefined) continue;
    if ((await Promise.all(portsOf(basePort, nodes).map(portIsFree))).every(Boolean)) return basePort;
    marker.close();
  }
  throw new Error('no block of free ports was found');
}

const unused: number[] = [];

/** Returns a port on which nothing listens, and never the same one twice. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = unused.shift();
    if (port === undefined) unused.push(...portsOf(await freeBasePort(9), 9));
    else if (await portIsFree(port)) return port;
  }
}
