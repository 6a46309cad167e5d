import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run } from './harness.ts';

it.each([
  ['recover', '--old-machine-is-gone'],
  ['member', 'add'],
])('%s %s fails before contacting the cluster if the directory cannot be created', async (...command) => {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-unmade-'));
  try {
    writeFileSync(join(directory, 'file'), '');
    const replicas = '127.0.0.1:1,127.0.0.1:2,127.0.0.1:3';
    const config = ['--cluster-id', 'a'.repeat(32), '--replica', '2', '--replicas', replicas];
    const dataDir = ['--data-dir', join(directory, 'file/node-2')];
    const { code, err } = await run([...command, ...config, ...dataDir, '--endpoints', 'ws://127.0.0.1:1']);
    expect([code, err]).toEqual([1, expect.stringMatching(/file\/node-2 cannot be created: ENOTDIR/)]);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});

it('backup reports that an existing target is an interrupted backup', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-interrupted-'));
  try {
    for (const name of ['node-0', 'copy']) mkdirSync(join(directory, name));
    writeFileSync(join(directory, 'node-0/superblock'), 'x');
    writeFileSync(join(directory, 'copy/unfinished-superblock'), 'x');
    const { code, err } = await run(['backup', 'node-0', 'copy'], { directory });
    expect([code, err]).toEqual([1, expect.stringMatching(/copy is a backup that was interrupted\.\nDelete it/)]);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});
