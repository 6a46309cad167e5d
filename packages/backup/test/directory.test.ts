import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { requireDirectory, withDirectory } from '../src/directory/directory.ts';

/** Root may read everything, so what root runs here is run as nobody. */
function asSomebody(work: () => void): void {
  const user = process.geteuid?.();
  if (user === 0) process.seteuid?.(65534);
  try {
    work();
  } finally {
    if (user === 0) process.seteuid?.(0);
  }
}

// `verify` as another user than the node's said that the replica must be replaced.
it.skipIf(process.platform === 'win32')(
  'a directory that this user may not read is not taken for a damaged one',
  () => {
    const path = mkdtempSync(join(tmpdir(), 'kimberlite-unreadable-'));
    try {
      chmodSync(path, 0o755);
      writeFileSync(join(path, 'superblock'), 'x', { mode: 0o644 });
      mkdirSync(join(path, 'lost+found'), { mode: 0o700 });
      asSomebody(() => expect(() => requireDirectory(path)).not.toThrow());
      chmodSync(join(path, 'superblock'), 0o200);
      asSomebody(() => expect(() => requireDirectory(path)).toThrow(/cannot be read: EACCES.*\nRun this as the user/));
    } finally {
      rmSync(path, { recursive: true, force: true });
    }
  },
);

// `verify` beside a busy node called checkpoints damaged that the node had let go of since.
it.runIf(process.platform === 'linux')('what a node lets go of can be read by whoever has begun to look', async () => {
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
