import { getHeapStatistics } from 'node:v8';
import { heapPerBudgetByte } from '@kimberlite/host';
import { budgetBytesDefault } from '@kimberlite/kernel';
import type { ConfigProblem } from '../config/config-problem.ts';

// State lives on the heap, and Node takes a limit for that from the memory of the machine: 2 GiB on one with 8. A node that
// reaches its limit dies, and so do the others at the same op; the budget of the state is what should stop its growth.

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

export function heapProblems(heapMiB = limitMiB()): readonly ConfigProblem[] {
  if (heapMiB >= neededMiB) return [];
  const message = `is limited to ${heapMiB} MiB, but data within the default budget may need ${neededMiB} MiB`;
  return [{ severity: 'warning', key: 'heap', message, fix: `Set NODE_OPTIONS=${heapFlag}.` }];
}
