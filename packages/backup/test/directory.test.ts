import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { withDirectory } from '../src/directory/directory.ts';

/**
 * What `requireDirectory` throws in a process that may not override permissions, as root otherwise may. Some builds of
 * Node refuse `seteuid`.
 */
function problemWith(path: string): string {
  const built = new URL('../dist/directory/directory.js', import.meta.url).href;
  const script = `import(process.argv[1])
    .then((built) => void built.requireDirectory(process.argv[2]))
    .catch((error) => console.log(error.message))`;
  const limits = process.geteuid?.() === 0 ? ['setpriv', '--bounding-set=-dac_override,-dac_read_search'] : [];
  const [command, ...args] = [...limits, process.execPath, '-e', script, built, path];
  return execFileSync(command, args, { encoding: 'utf8', timeout: 60_000 });
}

it.skipIf(process.platform === 'win32')('an unreadable file is reported as a permission problem, not as damage', () => {
  const path = mkdtempSync(join(tmpdir(), 'kimberlite-unreadable-'));
  try {
    writeFileSync(join(path, 'superblock'), 'x', { mode: 0o644 });
    mkdirSync(join(path, 'lost+found'), { mode: 0 });
    const problem = problemWith(path);
    chmodSync(join(path, 'lost+found'), 0o700);
    expect(problem).toBe('');
    chmodSync(join(path, 'superblock'), 0o200);
    expect(problemWith(path)).toMatch(/cannot be read: EACCES.*\nRun this as the user/);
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
