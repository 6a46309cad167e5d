import { connect, type Socket } from 'node:net';
import { expect, it } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { createTable } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';
import { clientAt, startNodes } from './nodes.ts';

/** Keeps sockets open that never send a byte, and replaces those that the node drops. */
function holdIdle(port: number, count: number): void {
  const sockets: Socket[] = [];
  const timer = setInterval(() => {
    for (let i = 0; i < count; i++) {
      if (sockets[i]?.destroyed !== false)
        sockets[i] = connect(port, '127.0.0.1')
          .on('error', () => {})
          .resume();
    }
  }, 400);
  cleanUp(() => {
    clearInterval(timer);
    for (const socket of sockets) socket.destroy();
  });
}

it.runIf(process.platform === 'linux')('a node refuses connections before it runs out of descriptors', async () => {
  const nodes = await startNodes({
    advertise: 'closed',
    launcher: ['sh', '-c', 'ulimit -n 200 && exec "$@"', 'sh', process.execPath],
  });
  const { base, processes } = nodes;
  const primary = await nodes.primary();
  const backup = (primary + 2) % 3;
  const table = await createTable(await clientAt(base + primary));

  // Every client that a backup admits can be forwarded, even when too many arrive at once.
  const crowd = await Promise.allSettled(
    Array.from({ length: 50 }, () => clientAt(base + backup, { connectTimeoutMs: 1_500 })),
  );
  const admitted = crowd.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  expect(admitted.length).toBeGreaterThan(0);
  expect(admitted.length).toBeLessThan(crowd.length);
  await Promise.all(admitted.map((db, id) => db.tenant(1).table('t').insert({ id })));
  expect(processes[backup]?.err).toMatch(/200 open files.*file descriptors for clients are taken/s);
  await Promise.all(admitted.map((db) => db.close()));
  await until('the tunnels are closed', async () =>
    /connections_forwarded 0/.test(await nodes.get(backup, '/metrics')),
  );

  for (const [name, port] of Object.entries({ client: base, peer: base + 10, admin: base + 20 })) {
    holdIdle(port, 150);
    await until(
      `the ${name} port is full`,
      () => processes[0]?.err.includes(`dropping connections on the ${name} port`) === true,
    );
  }
  // Node 0 can still create checkpoint files, answer probes, and accept a peer and a client.
  for (let id = 100; id < 170; id++) await table.insert({ id });
  await until('node 0 has a checkpoint', async () => /"checkpoint":[1-9]/.test(await nodes.get(0, '/status')));
  await processes[2].kill();
  nodes.start(2);
  await nodes.ready();
  await (await clientAt(base)).tenant(1).table('t').insert({ id: -1 });
  for (const { err } of processes) expect(err).not.toContain('EMFILE');
});
