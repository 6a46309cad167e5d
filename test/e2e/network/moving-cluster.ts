import { join } from 'node:path';
import { type RunningNode } from '@kimberlite/node';
import { expect } from 'vitest';
import { cliInProcess } from '../../support/cli.ts';
import { directoryForTest } from '../../support/files.ts';
import { createLayout, formatSmall, type PlannedNode, planNode, serve } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';

/** Three nodes in this process. A move changes only the moved node's own configuration. */
export async function movingCluster() {
  const directory = directoryForTest();
  const layout = await createLayout(directory, 3, 3);
  const ids = [0, 1, 2];
  const address = (offset: number): string => `127.0.0.1:${layout.basePort + offset}`;
  const peerSecret = layout.clusterId;
  const planned = ids.map((id) => planNode(layout, id, { peerSecret }));
  const running = new Map<number, RunningNode>();
  const logs = ids.map((): string[] => []);
  const node = (id: number): PlannedNode => planned[id] as PlannedNode;
  const run = (...args: string[]) => {
    const endpoints = [...running.keys()].map((id) => node(id).endpoint);
    return cliInProcess([...args, '--endpoints', endpoints.join()]);
  };
  const start = async (id: number): Promise<void> => {
    logs[id] = [];
    running.set(id, await serve(node(id), (_level, message) => logs[id]?.push(message)));
  };
  const stop = async (id: number): Promise<void> => {
    await running.get(id)?.stop();
    running.delete(id);
  };
  /** Gives a stopped node three new ports. */
  const move = (id: number, settings = {}): void => {
    const replicas = ids.map((other) => address(10 + other + (other === id ? 3 : 0)));
    planned[id] = planNode(layout, id, {
      peerSecret,
      replicas,
      client: address(id + 3),
      admin: address(id + 23),
      ...settings,
    });
  };
  const recover = async (id: number): Promise<void> => {
    move(id, { dataDir: join(directory, `new-${id}`) });
    const result = await run('recover', '--config', node(id).file, '--old-machine-is-gone');
    expect(result.code, result.err).toBe(0);
  };
  const connected = (): Promise<void> =>
    until('every node is in contact with both others', async () => {
      const { canLose, replicas } = JSON.parse((await run('status', '--json')).out);
      return (
        canLose === 1 && replicas.every(({ health }: { health?: { contacts: [] } }) => health?.contacts.length >= 2)
      );
    });
  await Promise.all(planned.map(({ config }) => formatSmall(config)));
  await Promise.all(ids.map(start));
  await connected();
  return { directory, node, run, start, stop, move, recover, connected, log: (id: number) => logs[id]?.join('\n') };
}
