import { execFileSync } from 'node:child_process';
import { expect, it, vi } from 'vitest';
import { cli } from '../../support/cli.ts';
import { repository } from '../../support/files.ts';

// Whole clusters under all kinds of faults. Long campaigns are a command: `npx kimberlite sim --minutes 60`.
vi.setConfig({ testTimeout: 600_000 });

interface Report {
  readonly passed: number;
  readonly failures: readonly { readonly seed: number; readonly kind: string; readonly message: string }[];
}

async function campaign(seed: number, runs: number, ...flags: readonly string[]): Promise<void> {
  const { out, err } = await cli(['sim', '--seed', `${seed}`, '--runs', `${runs}`, '--jobs', '1', '--json', ...flags]);
  const { failures, passed } = JSON.parse(out) as Report;
  expect(failures, err).toEqual([]);
  expect(passed).toBe(runs);
}

/** Others for each commit, the same for the same one; without a repository around it, always the same. */
function freshSeed(): number {
  try {
    const commit = execFileSync('git', ['rev-parse', 'HEAD'], { cwd: repository, encoding: 'utf8' });
    return Number.parseInt(commit.slice(0, 7), 16) * 16;
  } catch {
    return 1_000_000;
  }
}

it('five fixed seeds pass', async () => {
  await campaign(1, 5);
});

it('two seeds pass with clients that follow all changes', async () => {
  await campaign(100, 2, '--watchers', '2');
});

it('five seeds of this commit pass', async () => {
  const seed = freshSeed();
  process.stdout.write(`seeds of this commit: kimberlite sim --seed ${seed} --runs 5\n`);
  await campaign(seed, 5);
});
