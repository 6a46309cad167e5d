import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

// To stress the race for longer: ROUNDS=5000 node watched-process.mjs race

const program = fileURLToPath(new URL('watched-process.mjs', import.meta.url));

test.concurrent.each([
  [
    'the watchdog terminates any endless handler, and nothing else',
    ['results', 'endless', 'queues', 'late', 'race', 'lost'],
  ],
  [
    'signals and logging work as usual, and so does the timeout if the watchdog sleeps, waits for the disk or has gone',
    ['signal', 'logged', 'asleep', 'stalledDisk', 'unwatched', 'gates', 'output'],
  ],
  ['a handler is not charged the time of other threads', ['otherThreads']],
])(
  '%s',
  async (_, scenarios) => {
    const options = { timeout: 50_000, killSignal: 'SIGKILL', maxBuffer: Number.POSITIVE_INFINITY } as const;
    const { stderr } = await promisify(execFile)(process.execPath, ['--expose-gc', program, ...scenarios], options);
    expect(stderr.trim().split('\n')).toEqual(scenarios);
  },
  60_000,
);
