import { readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';

/** A TCP proxy for the connections that one node opens to another. */
async function proxy(from, to, targetPort) {
  const sockets = new Set();
  let isUp = true;
  const join = (a, b) => {
    sockets.add(a.setNoDelay());
    a.on('error', () => {}).on('close', () => sockets.delete(a) && b.destroy());
    a.pipe(b);
  };
  const server = createServer((near) => {
    if (!isUp) return near.destroy();
    const far = connect(targetPort, '127.0.0.1');
    join(near, far);
    join(far, near);
  });
  const listen = (port) =>
    new Promise((resolve, reject) =>
      server.once('error', reject).listen(port, '127.0.0.1', () => resolve(server.off('error', reject))),
    );
  await listen(0);
  const { port } = server.address();
  return {
    ends: [from, to],
    port,
    /** Closes all connections. New ones are accepted and closed, or with `refuses` refused. */
    down: (refuses) => {
      isUp = false;
      if (refuses && server.listening) server.close();
      for (const socket of sockets) socket.destroy();
    },
    up: async () => {
      isUp = true;
      if (!server.listening) await listen(port);
    },
  };
}

/** Routes all peer connections of a cluster that has not started through proxies, and adds those to `proxies`. */
export async function interpose({ members }, proxies) {
  for (const { replica, config } of members) {
    const contents = JSON.parse(readFileSync(config, 'utf8'));
    for (const other of members.filter((member) => member.replica !== replica)) {
      const between = await proxy(replica, other.replica, other.peer);
      proxies.push(between);
      contents.replicas[other.replica] = `127.0.0.1:${between.port}`;
    }
    writeFileSync(config, JSON.stringify(contents));
  }
}
