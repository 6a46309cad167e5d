import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseRunSchedule } from '@kimberlite/sim';
import { afterAll, expect, test } from 'vitest';
import { cli } from '../../support/cli.ts';
import { temporaryDirectory } from '../../support/files.ts';

// Runs the replay commands that `kimberlite sim canaries` prints for a caught canary.

const { path: directory, remove } = temporaryDirectory();

/** Runs a printed command, and returns its exit code and all output. */
async function type(command: string): Promise<{ readonly code: number | null; readonly text: string }> {
  const [name, ...words] = command.split(' ');
  if (name !== 'kimberlite') throw new Error(`not a kimberlite command: ${command}`);
  const { code, out, err } = await cli(words);
  return { code, text: `${err}\n${out}` };
}

const found = (text: string, pattern: RegExp): string => pattern.exec(text)?.[1] ?? `no ${pattern.source}`;

afterAll(remove);

test('the printed commands reproduce the traces of the original and the shrunk run', async () => {
  // Canary 42 treats a retried request as a new one. This seed catches it late, which leaves much to shrink.
  const first = await type(`kimberlite sim canaries --only 42 --seed 1 --shrink 90 --out ${directory}`);
  expect(first.code).toBe(1);
  expect(first.text).toMatch(/^seed 1: exactly-once: /);
  const trace = found(first.text, /^trace ([0-9a-f]{16})$/m);
  const again = await type(`${found(first.text, /^replay: (.*)$/m)} --shrink 0 --out ${join(directory, 'again')}`);
  expect(found(again.text, /^trace ([0-9a-f]{16})$/m)).toBe(trace);

  const schedule = parseRunSchedule(readFileSync(join(directory, 'seed-1-exactly-once.json'), 'utf8'));
  if (!schedule.ok) throw new Error(schedule.error);
  const { size, original, traceHash } = schedule.value;
  expect(size.events).toBeLessThanOrEqual(original.size.events / 10);
  expect(original.traceHash).toBe(trace);
  const shrunk = await type(found(first.text, /^replay the shrunk run: (.*)$/m));
  expect(shrunk.code).toBe(1);
  expect(shrunk.text).toContain(`✗ exactly-once: ${schedule.value.failure.message}\ntrace ${traceHash}, the same as`);
}, 240_000);
