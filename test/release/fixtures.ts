import { closeSync, ftruncateSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readFiles, sparseFile, writeFiles } from '../golden/golden-text.ts';
import { releaseCommit } from './build.ts';

export const fixturePath = (name: string): string =>
  fileURLToPath(new URL(`${releaseCommit.slice(0, 7)}/${name}`, import.meta.url));

export const fixture = (name: string): string => readFileSync(fixturePath(name), 'utf8');
export const fixtureLines = (name: string): string[] => fixture(name).trimEnd().split('\n');

/** The lines of a fixture that `current` lacks. Additions are allowed. */
export const missingLines = (name: string, current: readonly string[]): string[] =>
  fixtureLines(name).filter((line) => !current.includes(line));

/** The id of the cluster that wrote the fixtures. */
export const clusterId = '72911780'.repeat(4);

export function packDirectory(path: string): string {
  const names = readdirSync(path).sort();
  return writeFiles(names.map((name) => sparseFile(name, new Uint8Array(readFileSync(join(path, name))))));
}

/** Replaces the directory at `path` with the packed one. */
export function unpackDirectory(packed: string, path: string): void {
  rmSync(path, { recursive: true, force: true });
  mkdirSync(path, { mode: 0o700 });
  for (const { file, sizeBytes, pieces } of readFiles(packed)) {
    const descriptor = openSync(join(path, file), 'w');
    ftruncateSync(descriptor, sizeBytes);
    for (const { offset, bytes } of pieces) writeSync(descriptor, bytes, 0, bytes.length, offset);
    closeSync(descriptor);
  }
}
