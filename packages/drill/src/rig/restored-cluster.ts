import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, type Database } from '@kimberlite/client';
import { answerMsMax } from '../evidence.ts';
import { freeBasePort } from './free-ports.ts';
import type { Rig } from './rig.ts';
import { nodeEnvironment, runCli } from './run-cli.ts';

/** The fields of `restore --json` that the drill uses. */
export interface RestoreOutput {
  readonly source: string;
  readonly op: number;
  readonly position: number;
  readonly endpoints: readonly string[];
}

/**
 * Restores data directories as a new cluster of the rig's size in `out`, as the runbook does. Runs `use` with a client
 * of that cluster, and then kills its nodes.
 */
export async function withRestoredCluster<T>(
  { bin, cluster, halted }: Rig,
  { sources, out }: { readonly sources: readonly string[]; readonly out: string },
  use: (db: Database, restored: RestoreOutput) => Promise<T>,
): Promise<T> {
  const hosts = cluster.members.map(() => '127.0.0.1');
  const flags = ['--hosts', hosts.join(), '--base-port', String(await freeBasePort(hosts.length)), '--out', out];
  const restored = JSON.parse(await runCli(bin, ['restore', ...sources, ...flags, '--json'], halted)) as RestoreOutput;
  const nodes = hosts.map((_, replica): ChildProcess => {
    const log = openSync(join(out, `node-${replica}.log`), 'a');
    const args = [bin, 'start', '--config', join(out, `node-${replica}.yaml`)];
    // Give the node an IPC channel. A node stops when that channel closes, so it cannot outlive the drill.
    const child = spawn(process.execPath, args, { stdio: ['ignore', log, log, 'ipc'], env: nodeEnvironment() });
    closeSync(log);
    return child;
  });
  const exits = nodes.map((node) => once(node, 'exit'));
  let db: Database | undefined;
  try {
    const read = (name: string): string => readFileSync(join(out, name), 'utf8');
    const access = { token: read('admin.token'), tls: { ca: read('ca.pem') } };
    db = await connect({
      endpoints: [...restored.endpoints],
      connectTimeoutMs: answerMsMax,
      signal: halted,
      ...access,
    });
    return await use(db, restored);
  } finally {
    await db?.close();
    for (const node of nodes) node.kill('SIGKILL');
    await Promise.allSettled(exits);
  }
}
