import { execFileSync } from 'node:child_process';
import { it, vi } from 'vitest';
import { repository } from '../../support/files.ts';
import { campaign } from './run-campaign.ts';

vi.setConfig({ testTimeout: 600_000 });

/** Derives a seed from the commit hash. Outside a git checkout, the seed is fixed. */
function freshSeed(): number {
  try {
    const commit = execFileSync('git', ['rev-parse', 'HEAD'], { cwd: repository, encoding: 'utf8' });
    return Number.parseInt(commit.slice(0, 7), 16) * 16;
  } catch {
    return 1_000_000;
  }
}

it('two seeds pass with clients that watch all changes', async () => {
  await campaign(100, 2, '--watchers', '2');
});

it('five seeds of this commit pass', async () => {
  const seed = freshSeed();
  process.stdout.write(`seeds of this commit: kimberlite sim --seed ${seed} --runs 5\n`);
  await campaign(seed, 5);
});
