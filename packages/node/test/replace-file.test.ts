import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { replacePrivateFile } from '../src/platform/replace-file.ts';

test('a replacement that fails halfway leaves the previous file and nothing else', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-replace-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'keys');
  await replacePrivateFile(path, (file) => file.writeFile('old'), { flush: 'datasync' });
  const failing = async (file: FileHandle): Promise<void> => {
    await file.writeFile('ne');
    throw new Error('no space');
  };
  await expect(replacePrivateFile(path, failing, { flush: 'sync' })).rejects.toThrow('no space');
  expect([readdirSync(directory), readFileSync(path, 'utf8'), statSync(path).mode & 0o777]).toEqual([
    ['keys'],
    'old',
    0o600,
  ]);
});
