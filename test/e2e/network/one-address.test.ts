import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { clusterStatus } from '@kimberlite/client';
import { requestAction } from '@kimberlite/node';
import { expect, it } from 'vitest';
import { type ClientOptions, WebSocket } from 'ws';
import { cliInProcess, startCli } from '../../support/cli.ts';
import { repository } from '../../support/files.ts';
import { createTable, endpointAt } from '../../support/nodes.ts';
import { startProcess } from '../../support/process.ts';
import { findProgram } from '../../support/programs.ts';
import { until } from '../../support/wait.ts';
import { clientAt, type Nodes, relay, silentServer, startNodes } from './nodes.ts';

const haproxy = findProgram({ names: ['haproxy'], variable: 'KIMBERLITE_HAPROXY', install: 'apt-get install haproxy' });

async function reachable(port: number): Promise<readonly boolean[]> {
  const { replicas } = await clusterStatus([endpointAt(port)], { timeoutMs: 10_000 });
  return replicas.map((row) => row.reachable);
}

/** Writes, reads, locks and watches through each port, and kills a node with writes in flight. */
async function workAcrossKill(nodes: Nodes, ports: readonly number[], victim: number): Promise<void> {
  const ids = Array.from({ length: 200 }, (_, id) => id);
  const clients = await Promise.all(
    ports.map(async (port, i) => {
      const db = await clientAt(port);
      const table = await createTable(db, 10 + i);
      const lock = await db.tenant(10 + i).lock('job', { ttlMs: 60_000 });
      return { table, lock, watch: table.watch() };
    }),
  );
  for (const port of ports) expect(await reachable(port)).toEqual([true, true, true]);
  await Promise.all(
    clients.map(async ({ table, lock, watch }) => {
      // An insert that was applied twice would be rejected.
      const writes = [];
      for (const id of ids) {
        writes.push(table.insert({ id }));
        if (id % 20 === 0) await writes.at(-10);
        if (id === 110) await nodes.processes[victim].kill();
      }
      expect((await table.query({})).rows).toHaveLength(ids.length);
      await Promise.all(writes);
      const seen = [];
      for await (const { after } of watch) if (seen.push(after?.id) === ids.length) break;
      expect(seen).toEqual(ids);
      expect(lock.lost.aborted).toBe(false);
      await lock.release();
    }),
  );
  for (const port of ports) expect(await reachable(port)).toEqual([0, 1, 2].map((id) => id !== victim));
}

async function run(port: number, args: readonly string[], stdin = ''): Promise<string> {
  const { code, out, err } = await cliInProcess([...args, '--endpoints', endpointAt(port)], { stdin });
  expect(code, `${args[0]}: ${out}${err}`).toBe(0);
  return out;
}

it('works through a round-robin balancer that keeps picking the dead primary', async () => {
  const nodes = await startNodes({ advertise: 'front' });
  const { base, front } = nodes;
  await relay(front, (nth) => base + (nth % 3));
  await run(front, ['transfer']);
  // A second balancer sends its first connection to a node that hangs.
  await silentServer(base + 4);
  await relay(base + 5, (nth) => base + (nth === 0 ? 4 : nth % 3));
  expect(await reachable(base + 5)).toEqual([true, true, true]);
  const primary = await nodes.primary();
  await workAcrossKill(nodes, [front, front, front], primary);
  expect(await run(front, ['member', 'remove', String(primary)])).toContain('Epoch 1 begins');
});

it('works through a port-forward to one backup', async () => {
  const nodes = await startNodes({ advertise: 'closed' });
  const { base, front } = nodes;
  const primary = await nodes.primary();
  // The next replica in order takes over, so this one stays a backup.
  const backup = (primary + 2) % 3;
  await relay(front, () => base + backup);
  const notices: string[] = [];
  const db = await clientAt(front, { onNotice: ({ code }) => notices.push(code) });
  await db.createTenant({ tenantId: 1, name: 'small', quotaBytes: 10_000 });
  await db.tenant(1).createTable('t', { columns: { id: 'int', text: 'text?' }, primaryKey: ['id'] });
  await db
    .tenant(1)
    .table('t')
    .insert({ id: 0, text: 'x'.repeat(8_500) });
  await until('the notice arrives', () => notices.includes('QuotaNearlyUsed'));

  const watch = startCli(['watch', 't', '--json', '--from', '0', '--endpoints', endpointAt(front)]);
  const insert = (id: number): string => JSON.stringify({ type: 'Insert', tenantId: 1, table: 't', row: { id } });
  await run(front, ['exec', insert(71)]);
  await workAcrossKill(nodes, [front], primary);
  await run(front, ['import', '-'], insert(72));
  await watch.prints('"id":72');
  expect(await run(front, ['export', '--tenant', '1'])).toContain('"id":71');
  expect(JSON.parse(await run(front, ['query', '{"tenantId":1,"table":"t"}', '--json'])).rows).toHaveLength(3);
  expect(await run(front, ['member', 'remove', String(primary), '--dry-run'])).toContain('would begin');
  await run(front, ['transfer']);
  await expectRefusals(nodes, (primary + 1) % 3);
});

/** Forwarding to `replica` bypasses none of the checks. */
async function expectRefusals({ base, front }: Nodes, replica: number): Promise<void> {
  const open = async (port: number, path: string, options: ClientOptions = {}): Promise<void> => {
    const socket = new WebSocket(`${endpointAt(port)}${path}`, options);
    await once(socket, 'open');
    socket.terminate();
  };
  const query = `?replica=${replica}`;
  await open(front, `/${query}`, { headers: { host: 'db.test' } });
  await expect(open(front, `/${query}`, { headers: { host: 'other.test' } })).rejects.toThrow('403');
  await expect(open(front, `/${query}`, { origin: 'http://other.test' })).rejects.toThrow('403');
  await expect(open(front, `/admin${query}`)).rejects.toThrow('403');
  await expect(open(front, '/?replica=x')).rejects.toThrow('400');
  await expect(open(front, '/?replica=5')).rejects.toThrow('502');
  const headers = { 'x-kimberlite-forwarded-by': String((replica + 1) % 3) };
  await expect(open(base + 10 + replica, `/${query}`, { headers })).rejects.toThrow('403');
  const answer = await requestAction({ endpoint: endpointAt(front), cluster: 'other', replica, route: '/transfer' });
  expect(answer).toMatchObject({ json: expect.stringContaining('a node of another cluster') });
}

it('works through the documented haproxy configuration, in both modes, round-robin and sticky', async (test) => {
  const program = haproxy.require(test);
  const nodes = await startNodes({ advertise: 'closed' });
  const { base, directory } = nodes;
  const page = readFileSync(join(repository, 'docs/operations/deployment.md'), 'utf8');
  const [, example = ''] = /```haproxy\n(.*?)```/s.exec(page) ?? [];
  const variants = ['http', 'tcp'].flatMap((mode) => ['roundrobin', 'source'].map((balance) => ({ mode, balance })));
  const ports = variants.map(({ mode, balance }, i) => {
    const port = base + 13 + i;
    const config = example
      .replace('mode http', `mode ${mode}`)
      .replace('balance roundrobin', `balance ${balance}`)
      .replace('bind :7000', `bind 127.0.0.1:${port}`)
      .replace(
        /server node(\d) .*/g,
        (_, id) => `server node${id} 127.0.0.1:${base + Number(id)} port ${base + 20 + Number(id)}`,
      );
    expect(config).not.toContain('10.0.0.');
    const file = join(directory, `haproxy-${i}.cfg`);
    writeFileSync(file, config);
    startProcess(program, ['-db', '-f', file]);
    return port;
  });
  await clientAt(base + 13);
  await run(base + 13, ['transfer']);
  await workAcrossKill(nodes, ports, await nodes.primary());
});
