import { totalmem } from 'node:os';
import { besideCacheBytes, heapPerBudgetByte } from '@kimberlite/host';

/**
 * The memory that this process may use: its control group's limit, or else the machine's memory. Without such a limit,
 * Node reports undefined, 0 or a huge number, depending on its version.
 */
export function memoryLimitBytes(
  groupBytes: number | undefined = process.constrainedMemory(),
  machineBytes = totalmem(),
): number {
  return groupBytes > 0 ? Math.min(groupBytes, machineBytes) : machineBytes;
}

const defaultCacheBytesMin = 16 * 1_048_576;

/**
 * The default size of the data cache. It leaves half of the memory to large queries, garbage, and the operating
 * system's page cache, which makes most cache misses cheap.
 */
export function defaultCacheBytes(memoryBytes: number, heapBytes: number): number {
  const fittingBytes = Math.min((memoryBytes - besideCacheBytes) / 2, heapBytes / heapPerBudgetByte);
  return Math.max(defaultCacheBytesMin, Math.floor(fittingBytes));
}
