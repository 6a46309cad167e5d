import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Command } from '@kimberlite/kernel';
import { expect, test } from 'vitest';
import { decodeCommands, encodeCommands } from '../src/index.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

/** Heap bytes retained by the result of `make`. */
function heapBytesOf(make: () => unknown): number {
  collect();
  const before = process.memoryUsage().heapUsed;
  const made = make();
  collect();
  const bytes = process.memoryUsage().heapUsed - before;
  expect(made).toBeDefined();
  return bytes;
}

test('a retained string does not keep its request in memory', () => {
  const task = 'x'.repeat(200);
  const insert = (id: number): Command => ({ type: 'Insert', tenantId: 1, table: 'jobs', row: { id, task } });
  const body = encodeCommands(Array.from({ length: 64 }, (_, id) => insert(id)));
  const keep = () => {
    const commands = decodeCommands(body);
    if (!commands.ok) throw new Error(commands.error.message);
    return (commands.value[32] as Extract<Command, { type: 'Insert' }>).row['task'];
  };
  const kept = 1_000;
  expect(heapBytesOf(() => Array.from({ length: kept }, keep))).toBeLessThan(4 * kept * task.length);
});
