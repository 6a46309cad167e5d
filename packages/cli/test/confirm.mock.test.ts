import { Readable } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import { confirm } from '../src/confirm.ts';

const job = vi.hoisted(() => ({ foreground: 0 }));
vi.mock('node:fs', async (original) => ({
  ...(await original<object>()),
  readFileSync: () => `7 (a) b) R 1 7 1 34816 ${job.foreground} 0`,
  openSync: () => {
    throw new Error('The test has no terminal.');
  },
}));

const onTerminal = { isTTY: true, interactive: true, foreground: 7, isDrastic: false };

test.each([
  ['asks on a terminal', {}, true],
  ['does not ask with stderr redirected', { interactive: false }, false],
  ['asks about a drastic action with stderr redirected', { interactive: false, isDrastic: true }, true],
  ['asks on a terminal that does not control it', { foreground: -1 }, true],
  ['asks in a background job whose stderr is the terminal', { foreground: 8 }, true],
  [
    'does not ask in a background job with stderr redirected',
    { foreground: 8, interactive: false, isDrastic: true },
    false,
  ],
  ['does not ask without a terminal', { isTTY: false, isDrastic: true }, false],
])('a command %s', async (_, scenario, asks) => {
  const { isTTY, interactive, foreground, isDrastic } = { ...onTerminal, ...scenario };
  job.foreground = foreground;
  const stdin = vi.spyOn(process, 'stdin', 'get').mockReturnValue(Object.assign(Readable.from(['n\n']), { isTTY }));
  onTestFinished(() => stdin.mockRestore());
  const err = vi.fn();
  const goesOn = await confirm({ terminal: { interactive, err } }, 'Go on?', { isDrastic });
  expect([goesOn, err.mock.calls]).toEqual(asks ? [false, [['Go on? [y/N] ']]] : [true, []]);
});
