import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { canaryOf } from './canaries.ts';
import { patchesOf } from './canary.ts';
import { patchedCopy } from './patched-copy.ts';
import { repositoryRoot } from './repository.ts';

/** A task for a patched build: explain, shrink and save a failing seed, or replay a schedule. */
export type LookTask =
  | { readonly type: 'seed'; readonly seed: number; readonly out?: string; readonly shrinkSeconds?: number }
  | { readonly type: 'replay'; readonly file: string; readonly out?: string };

/** Injects one canary and inspects one run in a child process. Returns that process's exit code. */
export async function lookInto(id: string, task: LookTask): Promise<number> {
  const scratch = mkdtempSync(join(tmpdir(), 'kimberlite-canary-'));
  try {
    const root = join(scratch, 'buggy');
    patchedCopy(root, patchesOf(canaryOf(id)));
    const out = task.type === 'seed' ? (task.out ?? join(tmpdir(), 'kimberlite-sim', `canary-${id}`)) : task.out;
    const script = join(repositoryRoot(), 'sim/canaries/dist/failure-process.js');
    const text = JSON.stringify(out === undefined ? task : { ...task, out });
    const child = spawn(process.execPath, [script, root, id, text], { stdio: ['ignore', 'inherit', 'inherit'] });
    return await new Promise((done, failed) => {
      child.once('error', failed);
      child.once('exit', (code) => done(code ?? 1));
    });
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}
