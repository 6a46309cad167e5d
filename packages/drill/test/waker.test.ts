import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { waitFor } from '../src/index.ts';
import { Waker } from '../src/waker.ts';

let sleepers: ChildProcess[] = [];
beforeEach(() => {
  sleepers = [0, 1].map(() => spawn('sleep', ['600'], { stdio: 'ignore' }));
});
afterEach(() => sleepers.forEach((sleeper) => sleeper.kill('SIGKILL')));

const standsStill = (pid: number): boolean => / T /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));

it('resumes only the stopped processes when its pipe closes, as it does when the drill dies', async () => {
  const waker = new Waker();
  const [ours = 0, forgotten = 0] = sleepers.map(({ pid }) => pid);
  for (const pid of [forgotten, ours]) {
    waker.add(pid);
    process.kill(pid, 'SIGSTOP');
    await waitFor('it stands still', async () => standsStill(pid) || undefined);
  }
  waker.delete(forgotten);
  waker.close();
  await waitFor('the process to go on', async () => !standsStill(ours) || undefined);
  expect(standsStill(forgotten)).toBe(true);
});
