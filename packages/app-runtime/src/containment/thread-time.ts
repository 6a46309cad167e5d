/** The CPU time of this thread, which leaves out that of the garbage collector's and the compiler's threads. */
export function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}
