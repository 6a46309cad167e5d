import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

// To fuzz for longer: TERMINATION_SEED=7 TERMINATION_ROUNDS=2000 npx vitest run terminations
// The seed chooses the APIs and timeouts. The scheduler chooses the exact point of each termination.

const program = fileURLToPath(new URL('terminated-process.mjs', import.meta.url));
const seed = process.env['TERMINATION_SEED'] ?? '1';
const rounds = Number(process.env['TERMINATION_ROUNDS'] ?? 25);
const timeoutMs = 50_000 + 400 * rounds;

/** The lines of the process itself, without the output of the terminated loops. */
async function ownLines(input: Readable): Promise<string[]> {
  const lines: string[] = [];
  for await (const line of createInterface({ input })) if (!/^(step|\{ i:|$)/.test(line)) lines.push(line);
  return lines;
}

/** A stall of the host can defeat the gates, which alone protect timers and loads under `vm`. Repairs cover these. */
const repaired = ['snapshot', 'resource', 'storage', 'event', 'buffer', 'crypto', 'util', 'invalid', 'log', 'cork'];

test.each([
  ['a handler in a node', 'node', []],
  ['a late callback', 'late', []],
  ['a late callback that enters async contexts', 'late', ['resource']],
  ['a late callback that compresses', 'late', ['zlib']],
  ['a handler in a test', 'embedded', []],
  ['a handler without the watchdog', 'vm', repaired],
])(
  'Node works after %s is terminated at any point',
  async (_, mode, steps) => {
    const options = { timeout: timeoutMs, killSignal: 'SIGKILL' } as const;
    const child = spawn(process.execPath, ['--no-warnings', program, mode, seed, String(rounds), ...steps], options);
    const [stdout, stderr, [code]] = await Promise.all([
      ownLines(child.stdout),
      ownLines(child.stderr),
      once(child, 'exit'),
    ]);
    const expected = Array.from({ length: rounds }, (_unused, round) => `round ${round}`);
    expect({ stderr, stdout, code }).toEqual({ stderr: expected, stdout: expected, code: 0 });
  },
  timeoutMs + 10_000,
);
