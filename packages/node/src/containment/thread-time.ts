import { readFileSync } from 'node:fs';

const msOf = ({ user, system }: NodeJS.CpuUsage): number => (user + system) / 1000;

/** The CPU time of this thread. Before Node 22.19 only Linux gives it; elsewhere it includes the compiler's threads. */
export function threadCpuMs(): number {
  const ofThread: typeof process.cpuUsage | undefined = Reflect.get(process, 'threadCpuUsage');
  if (ofThread !== undefined) return msOf(ofThread());
  try {
    const ns = Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10);
    if (ns > 0) return ns / 1e6;
  } catch {
    // Not Linux.
  }
  return msOf(process.cpuUsage());
}
