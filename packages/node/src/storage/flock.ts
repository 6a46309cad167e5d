import { spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

// Node has no flock(2), so the `flock` program of util-linux or BusyBox calls it on a descriptor that it inherits. The
// lock belongs to the open file description: it outlives that program, and ends when this process closes it or dies.

type Refusal = { readonly type: 'busy' } | { readonly type: 'unavailable'; readonly reason: string };
type Attempt = { readonly type: 'locked' } | Refusal;
export type Flock = { readonly type: 'locked'; readonly release: () => void } | Refusal;

/**
 * The attempts at taking the lock. `isFlocked` in another process holds it for an instant, which must not fail a start.
 */
const attemptsMax = 5;
const retryMs = 100;

function runFlock(descriptor: number, mode: '-x' | '-s'): Promise<Attempt> {
  return new Promise<Attempt>((resolve, reject) => {
    // Add the system directories, because a service may run with a PATH that holds only Node.
    const env = { PATH: [process.env['PATH'], '/usr/bin', '/bin'].filter(Boolean).join(':') };
    const child = spawn('flock', ['-n', mode, '3'], { env, stdio: ['ignore', 'ignore', 'pipe', descriptor] });
    let errors = '';
    child.on('error', reject);
    child.stderr?.on('data', (text) => {
      errors += text;
    });
    child.on('close', (code, signal) => {
      if (code === 0) resolve({ type: 'locked' });
      // BusyBox exits with 1 for errors too, but only a conflict is silent.
      else if (code === 1 && errors === '') resolve({ type: 'busy' });
      else reject(new Error(errors.trim() || `flock ended with ${signal ?? code}`));
    });
  }).catch((error: Error) => ({ type: 'unavailable', reason: error.message }));
}

/** Takes an exclusive lock on a file or directory. Throws if it cannot be opened. */
export async function flock(path: string): Promise<Flock> {
  const descriptor = openSync(path, 'r');
  let attempt = await runFlock(descriptor, '-x');
  let wasBusy = false;
  for (let attempts = 1; attempt.type !== 'locked' && attempts < attemptsMax; attempts++) {
    wasBusy ||= attempt.type === 'busy';
    await sleep(retryMs);
    attempt = await runFlock(descriptor, '-x');
  }
  if (attempt.type === 'locked') return { type: 'locked', release: () => closeSync(descriptor) };
  closeSync(descriptor);
  return wasBusy ? { type: 'busy' } : attempt;
}

/** Whether a process holds the exclusive lock. Throws if the path cannot be opened. */
export async function isFlocked(path: string): Promise<boolean> {
  const descriptor = openSync(path, 'r');
  const attempt = runFlock(descriptor, '-s');
  // Close at once, so that the shared lock ends with the child even if this process is paused.
  closeSync(descriptor);
  return (await attempt).type === 'busy';
}
