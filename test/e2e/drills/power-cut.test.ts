import { readFileSync } from 'node:fs';
import { obstacleToVolumes, runScenario } from '@kimberlite/drill';
import { runnableScenarios } from '@kimberlite/drill/front-end';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { directoryForTest } from '../../support/files.ts';
import { shippedBin } from './patched-copy.ts';

const short = { nodes: 3, rounds: 1, acknowledgedMin: 50 };

describe.skipIf((await obstacleToVolumes()) !== null)('with the right to mount', () => {
  it('loses no acknowledged write, and leaves nothing mounted', async () => {
    const directory = directoryForTest();
    expect(await runScenario('power-cut', { ...short, bin: shippedBin, directory })).toMatchObject({
      verdict: 'pass',
      faults: [{ evidence: expect.stringContaining('of 3 ext4 volumes lost a file that was not synced') }],
    });
    expect(readFileSync('/proc/mounts', 'utf8')).not.toContain(directory);
  });
});

it('without root, is skipped by --all and refused by name', async () => {
  const getuid = vi.spyOn(process, 'getuid').mockReturnValue(1000);
  onTestFinished(() => getuid.mockRestore());
  const note = vi.fn();
  expect(await runnableScenarios(['kill-all', 'power-cut'], { all: true }, note)).toEqual(['kill-all']);
  expect(note.mock.calls).toEqual([[expect.stringContaining('power-cut is skipped, because it needs root')]]);
  await expect(runnableScenarios(['power-cut'], {}, note)).rejects.toThrow('needs root');
});
