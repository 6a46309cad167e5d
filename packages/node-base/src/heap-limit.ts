import { getHeapStatistics } from 'node:v8';
import { heapPerBudgetByte } from '@kimberlite/host';
import { budgetBytesDefault } from '@kimberlite/kernel';

const mebibyte = 1_048_576;
const neededMiB = Math.ceil((budgetBytesDefault * heapPerBudgetByte) / mebibyte);
const heapFlag = `--max-old-space-size=${neededMiB}`;

/** Upper bounds on the young generation that V8 chooses by itself, in bytes and as a share of the heap. */
const youngBytesMax = 192 * mebibyte;
const youngShareMax = 0.1;

/** The heap that long-lived data can use. V8 reports only its sum with the young generation. */
export function oldSpaceLimitBytes(
  flags = [process.env['NODE_OPTIONS'] ?? '', ...process.execArgv].join(' '),
  totalBytes = getHeapStatistics().heap_size_limit,
): number {
  const givenBytes = Number([...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1]) * mebibyte;
  if (givenBytes > 0 && givenBytes <= totalBytes) return givenBytes;
  return totalBytes - Math.min(youngBytesMax, Math.ceil(totalBytes * youngShareMax));
}

const limitMiB = (): number => Math.floor(oldSpaceLimitBytes() / mebibyte);

/** Returns the Node flags that give a process enough heap for the default budget; none if it already has enough. */
export const heapFlags = (heapMiB = limitMiB()): readonly string[] => (heapMiB < neededMiB ? [heapFlag] : []);
