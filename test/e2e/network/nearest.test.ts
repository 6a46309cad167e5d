import { expect, it } from 'vitest';
import { Network } from '../../../packages/drill/src/rig/network.ts';
import { Path, TcpProxy } from '../../../packages/drill/src/rig/proxy.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { directoryForTest } from '../../support/files.ts';
import { clientOf, createLayout, createTable, endpointAt, formatSmall, planNode, serve } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';

const ids = [0, 1, 2];

/** Three nodes in this process, with proxies between them and in front of their client ports. */
async function startCluster() {
  const layout = await createLayout(directoryForTest(), 3);
  const peers = new Network();
  cleanUp(() => peers.close());
  const nodes = await Promise.all(
    ids.map(async (id) => {
      const answers = new Path();
      const proxy = new TcpProxy(layout.basePort + id, new Path(), answers);
      cleanUp(() => proxy.close());
      const endpoint = endpointAt(await proxy.listen());
      const ports = await Promise.all(
        ids.map((to) => (to === id ? layout.basePort + 10 + id : peers.routePeer(id, to, layout.basePort + 10 + to))),
      );
      const replicas = ports.map((port) => `127.0.0.1:${port}`);
      const planned = planNode(layout, id, { replicas, advertisedClient: endpoint, peerSecret: layout.clusterId });
      await formatSmall(planned.config);
      return { planned, endpoint, answers };
    }),
  );
  await Promise.all(nodes.map(({ planned }) => serve(planned)));
  const isolate = (id: number, isCut: boolean): void => {
    for (const path of [...peers.between([id], ids), ...peers.between(ids, [id])]) path.block(isCut);
  };
  const watchesAt = async (id: number): Promise<number> => {
    const metrics = await (await fetch(`${nodes[id].planned.admin}/metrics`)).text();
    return Number(/^kimberlite_watches\S* (\d+)/m.exec(metrics)?.[1] ?? 0);
  };
  return { nodes, isolate, watchesAt };
}

it('reads and watches use the near backup, leave it while it is cut off, and return', async () => {
  const { nodes, isolate, watchesAt } = await startCluster();
  const writer = await clientOf(nodes);
  const written = await createTable(writer);
  let primary = -1;
  await until('a primary answers', async () => {
    primary = (await writer.status()).replicas.findIndex((row) => row.reachable && row.role === 'primary');
    return primary !== -1;
  });
  // The next replica would take over if this busy process lost its primary, so the near one is the last.
  const near = (primary + 2) % 3;
  // A client stays where it is while its round trips vary by half, so the distance must exceed a busy host's stalls.
  for (const id of ids) nodes[id].answers.delay(() => (id === near ? 0 : 250));
  const table = (await clientOf([nodes[primary]])).tenant(1).table('t');
  const seen: unknown[] = [];
  const watch = table.watch({ from: 0 });
  void (async () => {
    for await (const { after } of watch) seen.push(after?.['id']);
  })();

  let rows = 0;
  /** Writes a row, and returns whether the near replica answers ten reads of it. */
  const readsNear = async (): Promise<boolean> => {
    const { position } = await written.insert({ id: rows++ });
    const { counts } = nodes[near].answers;
    let answered = 0;
    await table.query({}, { consistency: { atLeast: position } }).then((all) => expect(all.rows).toHaveLength(rows));
    for (; answered < 10; answered++) {
      const before = counts.delayedBytes;
      const { staleForUs } = await table.query({}, { consistency: 'local' });
      if (counts.delayedBytes === before) break;
      if (answered > 0) expect(staleForUs).toBeLessThanOrEqual(1_000_000);
    }
    return answered === 10;
  };
  const isNear = async (): Promise<boolean> => (await readsNear()) && (await watchesAt(near)) === 1;

  await until('the client uses the near replica', isNear);
  isolate(near, true);
  await until('the client has left it', async () => !(await readsNear()) && seen.length === rows);
  isolate(near, false);
  await until('the client has returned', isNear);
  await until('the watch has every row', () => seen.length >= rows);
  expect(seen).toEqual(Array.from({ length: rows }, (_, id) => id));
});
