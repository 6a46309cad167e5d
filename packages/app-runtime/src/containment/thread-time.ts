/** Taken before the application loads, so that it cannot replace the clock that limits it. */
const cpuUsage = process.threadCpuUsage.bind(process);

/** The CPU time of this thread, which leaves out that of the garbage collector's and the compiler's threads. */
export function threadCpuMs(): number {
  const { user, system } = cpuUsage();
  return (user + system) / 1000;
}
