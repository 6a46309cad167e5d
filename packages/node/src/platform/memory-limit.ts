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

const mebibyte = 1_048_576;
/** Memory for the runtime, the connections and the changes since the last checkpoint. */
const baseBytes = 400 * mebibyte;

/** The other half is left to large queries, garbage, and the system's cache of files, which makes most misses cheap. */
export const defaultCacheBytes = (memoryBytes: number): number =>
  Math.max(16 * mebibyte, Math.floor((memoryBytes - baseBytes) / 2));
