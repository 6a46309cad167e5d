import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { requireDirectory, withDirectory } from '../src/directory/directory.ts';

/** Root can read everything, so root runs `work` as the user `nobody`. */
function withoutRoot(work: () => void): void {
  const user = process.geteuid?.();
  if (user === 0) process.seteuid?.(65534);
  try {
    work();
  } finally {
    if (user === 0) process.seteuid?.(0);
  }
}

it.skipIf(process.platform === 'win32')('an unreadable file is reported as a permission problem, not as damage', () => {
  const path = mkdtempSync(join(tmpdir(), 'kimberlite-unreadable-'));
  try {
    chmodSync(path, 0o755);
    writeFileSync(join(path, 'superblock'), 'x', { mode: 0o644 });
    mkdirSync(join(path, 'lost+found'), { mode: 0o700 });
    withoutRoot(() => expect(() => requireDirectory(path)).not.toThrow());
    chmodSync(join(path, 'superblock'), 0o200);
    withoutRoot(() => expect(() => requireDirectory(path)).toThrow(/cannot be read: EACCES.*\nRun this as the user/));
  } finally {
    rmSync(path, { recursive: true, force: true });
  }
});

it.runIf(process.platform === 'linux')('a file that is deleted during a read stays readable', async () => {
  const path = mkdtempSync(join(tmpdir(), 'kimberlite-held-'));
  try {
    writeFileSync(join(path, 'old'), 'old');
    const found = await withDirectory(path, async ({ disk }) => {
      rmSync(join(path, 'old'));
      writeFileSync(join(path, 'new'), 'new');
      const read = (name: string) =>
        new Promise((done) =>
          disk.read(name, 0, 3, (result) => done(result.ok && Buffer.from(result.value).toString())),
        );
      return [await read('old'), await read('new')];
    });
    expect(found).toEqual(['old', 'new']);
  } finally {
    rmSync(path, { recursive: true, force: true });
  }
});
