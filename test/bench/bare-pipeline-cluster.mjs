import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';

/** Starts the three processes of the bare pipeline on loopback. */
export async function startBarePipeline(directory) {
  mkdirSync(directory, { recursive: true });
  const processes = [];
  const exits = [];
  const stop = async () => {
    for (const child of processes) child.kill();
    await Promise.all(exits);
  };
  const start = (name, args) =>
    new Promise((resolve, reject) => {
      const script = new URL('./bare-pipeline-node.mjs', import.meta.url);
      const child = fork(script, ['--file', join(directory, name), ...args]);
      processes.push(child);
      exits.push(once(child, 'exit'));
      child.once('message', resolve);
      child.once('exit', (code) => reject(new Error(`the bare pipeline's ${name} exited with code ${code}`)));
    });
  try {
    const backups = await Promise.all([start('backup-1', []), start('backup-2', [])]);
    const endpoint = await start('primary', ['--backups', backups.join(',')]);
    return { endpoint, pids: processes.map((child) => child.pid), stop };
  } catch (error) {
    await stop();
    throw error;
  }
}
