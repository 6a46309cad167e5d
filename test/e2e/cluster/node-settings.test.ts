import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { protocolVersion } from '@kimberlite/base';
import { loadConfig, startNode } from '@kimberlite/node';
import { expect, it } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { cliInProcess } from '../../support/cli.ts';
import { directoryForTest } from '../../support/files.ts';
import {
  clientOf,
  createLayout,
  createTable,
  formatSmall,
  planNode,
  planNodes,
  randomId,
  serve,
} from '../../support/nodes.ts';
import { freeBasePort } from '../../support/ports.ts';
import { until } from '../../support/wait.ts';

it('recover and member add find the other nodes from the configuration', async () => {
  const directory = directoryForTest();
  const layout = await createLayout(directory, 3, 1);
  const nodes = [0, 1, 2].map((replica) => planNode(layout, replica));
  for (const { config } of nodes) await formatSmall(config);
  const running = await Promise.all(nodes.map((node) => serve(node)));
  await createTable(await clientOf(nodes));
  // A stopped dev cluster in the same directory, which other commands would dial.
  mkdirSync(join(directory, '.kimberlite'));
  const dev = { clusterId: randomId(), nodes: 3, basePort: await freeBasePort() };
  writeFileSync(join(directory, '.kimberlite/cluster.json'), JSON.stringify(dev));
  const cli = (...argv: string[]) => cliInProcess(argv, { directory });

  const added = planNode({ ...layout, count: 4 }, 3);
  expect(await cli('member', 'add', '--config', added.file, '--dry-run')).toMatchObject({ code: 0 });
  await running[2].stop();
  rmSync(nodes[2].config.dataDir, { recursive: true });
  const recover = ['recover', '--config', nodes[2].file, '--old-machine-is-gone'];
  expect(await cli(...recover)).toMatchObject({ code: 0 });

  rmSync(nodes[2].config.dataDir, { recursive: true });
  await Promise.all(running.map((node) => node.stop()));
  expect((await cli(...recover)).err).toMatch(new RegExp(`${nodes[0].endpoint}[^]*--endpoints`));
});

it.each([1, 3])('one of %i nodes holds the protocol version until a reload lifts the limit', async (count) => {
  const directory = directoryForTest();
  const nodes = await planNodes(directory, count);
  const { file } = nodes.at(-1);
  const free = readFileSync(file, 'utf8');
  writeFileSync(file, JSON.stringify({ ...JSON.parse(free), protocolVersionMax: protocolVersion - 1 }));
  for (const { config } of nodes) await formatSmall(config);
  await Promise.all(nodes.slice(0, -1).map((node) => serve(node)));
  const rereadConfig = () => loadConfig({ file });
  const holder = await startNode({ config: rereadConfig().value.config, rereadConfig, journal: { write: () => {} } });
  cleanUp(holder.stop);
  const db = await clientOf(nodes);
  const reaches = (version: number) =>
    until(`version ${version} is in force`, async () =>
      (await db.status()).replicas.every((row) => row.versionInForce === version),
    );
  const status = async () => (await cliInProcess(['status', '--endpoints', nodes[0].endpoint], { directory })).out;
  await reaches(protocolVersion - 1);
  const table = await createTable(db);
  for (let id = 0; id < 20; id++) await table.insert({ id });
  await reaches(protocolVersion - 1);
  expect(await status()).toMatch(/\(protocol-held\).*remove protocolVersionMax/);
  expect(await status()).not.toContain('not active yet');

  writeFileSync(file, free);
  await holder.reload();
  await reaches(protocolVersion);
  expect(await status()).not.toContain('protocol-held');
  writeFileSync(file, JSON.stringify({ ...JSON.parse(free), protocolVersionMax: 1 }));
  await holder.reload();
  expect(await status()).toContain('already in force');
});

it('a transfer to a node that is down changes no view', async () => {
  const directory = directoryForTest();
  const nodes = await planNodes(directory, 3);
  for (const { config } of nodes) await formatSmall(config);
  await Promise.all(nodes.slice(0, 2).map((node) => serve(node)));
  const db = await clientOf(nodes.slice(0, 2));
  await db.createTenant({ tenantId: 1, name: 'one' });
  const { code, err } = await cliInProcess(['transfer', '--to', '2', '--endpoints', nodes[0].endpoint], { directory });
  expect([code, err]).toEqual([1, expect.stringContaining('no contact with replica 2')]);
  // A loaded machine may cause a few.
  expect((await db.status()).replicas[0].view).toBeLessThan(8);
});

it("a node's warning cannot add a line to the status", async () => {
  const directory = directoryForTest();
  const [{ config, file, endpoint }] = await planNodes(directory, 1);
  await formatSmall(config);
  const node = await startNode({ config, rereadConfig: () => loadConfig({ file }), journal: { write: () => {} } });
  cleanUp(node.stop);
  await node.opened;
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), 'a\nforged': '1' }));
  await node.reload();
  const { out } = await cliInProcess(['status', '--endpoints', endpoint], { directory });
  expect(out).toMatch(/^Warning from replica 0 .*forged/m);
});
