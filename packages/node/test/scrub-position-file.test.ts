import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ScrubPositionFile } from '../src/storage/scrub-position-file.ts';

const position = { at: 'packs', file: 7, piece: 3, lastPack: 9 } as const;

function files() {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-scrub-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return { directory, open: () => new ScrubPositionFile(directory, { write: () => {} }) };
}

it('saves the position at a stop', async () => {
  const { open } = files();
  const file = open();
  file.save(position);
  await file.close();
  expect(open().load()).toEqual(position);
});

it('saves the position periodically, for a node that is killed', async () => {
  const { open } = files();
  const file = open();
  vi.useFakeTimers();
  file.save(position);
  vi.runOnlyPendingTimers();
  vi.useRealTimers();
  await expect.poll(() => open().load(), { timeout: 30_000 }).toEqual(position);
  await file.close();
});

it.each(['', '{"at":"packs"}'])('ignores the damaged contents %j', (text) => {
  const { directory, open } = files();
  writeFileSync(join(directory, 'scrub.json'), text);
  expect(open().load()).toBeNull();
});
