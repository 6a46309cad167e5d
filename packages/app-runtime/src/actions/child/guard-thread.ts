import { writeFileSync } from 'node:fs';
import { Worker } from 'node:worker_threads';

/** The interval between checks of the memory. A handler can fill some tens of megabytes in this time. */
const sampleMs = 10;

/**
 * The thread's code, as text so that no bundler rewrites it. The process leads a process group, which also holds the
 * programs that actions have started.
 */
const source = `
const { parent, memoryBytes } = require('node:worker_threads').workerData;
const residentBytes = () => {
  // Measuring needs a file descriptor, and the handlers may hold them all.
  try { return process.memoryUsage.rss(); } catch { return 0; }
};
setInterval(() => {
  if (process.ppid === parent && residentBytes() <= memoryBytes) return;
  process.kill(process.platform === 'win32' ? process.pid : -process.pid, 'SIGKILL');
}, ${sampleMs});`;

/**
 * Kills this process when its node has gone or its memory passes the limit. V8's own limit does not cover buffers, and
 * only another thread can act while a handler is in a loop.
 */
export function startGuardThread(parent: number, memoryBytes: number): Worker {
  try {
    writeFileSync('/proc/self/oom_score_adj', '1000');
  } catch {
    // This file exists only on Linux, where it makes the OOM killer choose this process before the node.
  }
  return new Worker(source, { eval: true, workerData: { parent, memoryBytes }, execArgv: [], env: {} });
}
