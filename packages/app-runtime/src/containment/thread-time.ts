import { closeSync, openSync, readSync } from 'node:fs';

const msOf = ({ user, system }: NodeJS.CpuUsage): number => (user + system) / 1000;

const line = Buffer.alloc(64);

/**
 * Reads this thread's scheduler statistics without `readFileSync`. That would call `fstat`, whose result overwrites
 * that of any `stat` which the watchdog has just interrupted.
 */
function readSchedstat(): string {
  const file = openSync('/proc/thread-self/schedstat', 'r');
  try {
    return line.toString('latin1', 0, readSync(file, line));
  } finally {
    closeSync(file);
  }
}

/** The CPU time of this thread. Before Node 22.19 only Linux gives it; elsewhere it includes the compiler's threads. */
export function threadCpuMs(): number {
  const ofThread: typeof process.cpuUsage | undefined = Reflect.get(process, 'threadCpuUsage');
  if (ofThread !== undefined) return msOf(ofThread());
  try {
    const ns = Number.parseInt(readSchedstat(), 10);
    if (ns > 0) return ns / 1e6;
  } catch {
    // Only Linux reports a thread's time here. Elsewhere, use that of the process.
  }
  return msOf(process.cpuUsage());
}
