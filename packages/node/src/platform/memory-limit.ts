import { totalmem } from 'node:os';

/**
 * The memory that this process may use: its control group's limit, or else the machine's memory. Without such a limit, Node
 * reports undefined, 0 or a huge number, depending on its version.
 */
export function memoryLimitBytes(
  groupBytes: number | undefined = process.constrainedMemory(),
  machineBytes = totalmem(),
): number {
  return groupBytes > 0 ? Math.min(groupBytes, machineBytes) : machineBytes;
}
