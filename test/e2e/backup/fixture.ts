import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { follow } from '../../../packages/backup/src/network/follow.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { cliInProcess, startCli } from '../../support/cli.ts';
import { directoryForTest } from '../../support/files.ts';
import { clientOf, formatSmall, type PlannedNode, planNodes, serve } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';

// Everything here is cleaned up when the calling test ends.

/** A directory in which to run the CLI. */
export function workspace() {
  const directory = directoryForTest();
  const path = (...names: string[]): string => join(directory, ...names);
  const cli = (...argv: string[]) => cliInProcess(argv, { directory });
  const json = async (...argv: string[]) => JSON.parse((await cli(...argv, '--json')).out);
  /** The names of the files in a directory that contain the text. */
  const filesWith = (name: string, text: string): string[] =>
    readdirSync(path(name)).filter((file) => readFileSync(path(name, file)).includes(text));
  return { path, cli, json, filesWith };
}

export type Workspace = ReturnType<typeof workspace>;

export const statusOf = async ({ admin }: PlannedNode) => JSON.parse(await (await fetch(`${admin}/status`)).text());

export async function metricOf({ admin }: PlannedNode, name: string): Promise<number | undefined> {
  const text = await (await fetch(`${admin}/metrics`)).text();
  const value = new RegExp(`^kimberlite_${name} (.+)$`, 'm').exec(text)?.[1];
  return value === undefined ? undefined : Number(value);
}

/** A single node with the table `t` in tenant 1. */
export async function singleNode(space: Workspace, settings: Record<string, string> = {}, format = formatSmall) {
  const [node] = (await planNodes(space.path(), 1, settings)) as [PlannedNode];
  await format(node.config);
  const running = await serve(node);
  const db = await clientOf([node]);
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
  let id = 0;
  /** Inserts rows in one op each, and returns the last position. */
  const insert = async (count: number, text = 'row'): Promise<number> => {
    for (let i = 0; i < count; i++) await db.tenant(1).table('t').insert({ id: ++id, text });
    return (await statusOf(node)).position;
  };
  const checkpoint = async (): Promise<number> => {
    const { op } = await db.exec({ type: 'Checkpoint' });
    await until('the checkpoint is durable', async () => (await statusOf(node)).checkpoint >= op);
    return op;
  };
  return { ...node, running, db, insert, checkpoint };
}

/** Starts `backup --follow` in a process of its own. */
export function startArchiver(space: Workspace, nodes: readonly PlannedNode[], ...flags: string[]) {
  const endpoints = nodes.map(({ endpoint }) => endpoint).join(',');
  const argv = ['backup', space.path('archive'), '--follow', '--endpoints', endpoints, ...flags];
  const command = startCli([...argv]);
  const reaches = (op: number): Promise<void> =>
    until(`the archive reaches op ${op}`, async () => {
      if (command.child.exitCode !== null) throw new Error(command.err);
      const { ranges = [] } = await space.json('inspect', 'archive', 'archive');
      return ranges.at(-1)?.lastOp >= op;
    });
  const stop = async (): Promise<void> => {
    command.child.kill('SIGTERM');
    expect((await command.ended).code, command.err).toBe(0);
  };
  return { command, reaches, stop };
}

/** Runs the archiver in this process, which allows periods below a second. */
export function followHere(space: Workspace, { endpoint }: PlannedNode, periods: object = {}) {
  const path = space.path('archive');
  mkdirSync(path, { recursive: true });
  const interrupt = new AbortController();
  const events = [];
  let error: unknown = null;
  const options = { path, endpoints: { urls: [endpoint] }, machine: null, signal: interrupt.signal, ...periods };
  const ended = follow({ ...options, onEvent: (event) => events.push(event) }).catch((cause) => (error = cause));
  const stop = async (): Promise<void> => {
    interrupt.abort();
    await ended;
  };
  cleanUp(stop);
  return { events, stop, error: () => error, saw: (name: string) => events.some(({ event }) => event === name) };
}

/** Makes a node trim its whole log. */
export async function eraseLog(
  node: PlannedNode & { db: Awaited<ReturnType<typeof clientOf>> },
  beforeTrim = async () => {},
): Promise<void> {
  await node.db.createTenant({ tenantId: 99, name: 'erased' });
  await node.db.exec({ type: 'DeleteTenant', tenantId: 99 });
  const { op } = await node.db.exec({ type: 'Checkpoint' });
  await beforeTrim();
  await node.db.exec({ type: 'Compact' });
  const request = { method: 'POST', headers: { 'x-kimberlite-action': node.config.clusterId } };
  let tenantId = 100;
  await until('the log is trimmed', async () => {
    // A node also serves its latest ops from memory.
    for (let i = 0; i < 16; i++) await node.db.createTenant({ tenantId: ++tenantId, name: `filler-${tenantId}` });
    const reader = (await fetch(`${node.admin}/backup/log?after=${op - 1}`, request)).body.getReader();
    const { value = [] } = await reader.read();
    await reader.cancel();
    return Buffer.from(value).includes('"Trimmed"');
  });
}

/** Runs `restore` for a new single node. */
export async function restoreOne(space: Workspace, from: string, ...flags: string[]) {
  const [node] = (await planNodes(space.path(), 1)) as [PlannedNode];
  return { node, answer: await space.json('restore', from, '--config', node.file, ...flags) };
}
