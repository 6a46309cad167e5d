import { openSync, readSync } from 'node:fs';

const msOf = ({ user, system }: NodeJS.CpuUsage): number => (user + system) / 1000;

/**
 * A clock that reads this thread's scheduler statistics, or null where there are none. It can lag by one tick of the
 * scheduler. The file stays open, so that a lack of descriptors cannot fail a later reading.
 */
function schedulerClock(): (() => number) | null {
  try {
    const file = openSync('/proc/thread-self/schedstat', 'r');
    const line = Buffer.alloc(64);
    // `readFileSync` would call `fstat`, whose result overwrites that of any `stat` that the watchdog has interrupted.
    const read = (): number =>
      Number.parseInt(line.toString('latin1', 0, readSync(file, line, 0, line.length, 0)), 10) / 1e6;
    return read() > 0 ? read : null;
  } catch {
    return null;
  }
}

function chooseClock(): () => number {
  const ofThread: typeof process.cpuUsage | undefined = Reflect.get(process, 'threadCpuUsage');
  if (ofThread !== undefined) return () => msOf(ofThread());
  return schedulerClock() ?? (() => msOf(process.cpuUsage()));
}

/** Chosen once, because callers subtract one reading from another. */
let clock: (() => number) | undefined;

/** The CPU time of this thread. Before Node 22.19 only Linux gives it; elsewhere it includes the compiler's threads. */
export const threadCpuMs = (): number => (clock ??= chooseClock())();
