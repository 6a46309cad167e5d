import {
  closeSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { brotliDecompressSync } from 'node:zlib';
import { readFiles, sparseFile, writeFiles } from '../golden/golden-text.ts';
import type { Release } from './releases.ts';

/** The files that were recorded from one release. */
export class Fixtures {
  /** The id of the cluster that wrote them. */
  readonly clusterId: string;
  /** The packed copies of the tables' data, each with the report of `verify`. */
  readonly copies: readonly string[];
  private readonly id: string;

  constructor({ id, protocol }: Release) {
    this.id = id;
    this.clusterId = `${id}0`.repeat(4);
    this.copies = [
      'directory',
      'backup',
      ...(protocol >= 2 ? ['archive'] : []),
      ...(protocol >= 3 ? ['encrypted'] : []),
    ];
  }

  /** The flags that a command needs to read one of the copies. */
  flagsFor(copy: string): string[] {
    return copy === 'encrypted' ? ['--key-file', this.path('encrypted-key.txt')] : [];
  }

  path(name: string): string {
    return fileURLToPath(new URL(`${this.id}/${name}`, import.meta.url));
  }

  text(name: string): string {
    const stored = readFileSync(this.path(name));
    return (name.endsWith('.br') ? brotliDecompressSync(stored) : stored).toString();
  }

  lines(name: string): string[] {
    return this.text(name).trimEnd().split('\n');
  }

  /** The lines of a fixture that `current` lacks. Additions are allowed. */
  missing(name: string, current: readonly string[]): string[] {
    const present = new Set(current);
    return this.lines(name).filter((line) => !present.has(line) && !current.some((each) => requiresLess(each, line)));
  }
}

/** A command whose mandatory flag has become optional still accepts the released command line. */
function requiresLess(current: string, released: string): boolean {
  const [[command, ...flags], [releasedCommand, ...releasedFlags]] = [current.split(' --'), released.split(' --')];
  return (
    current.startsWith('command ') && command === releasedCommand && flags.every((flag) => releasedFlags.includes(flag))
  );
}

/** The parts of a text by name. Each starts with a line `=== NAME`. */
export function sectionsOf(text: string): ReadonlyMap<string, string> {
  const parts = text.split(/^=== /m).slice(1);
  return new Map(parts.map((part) => [part.slice(0, part.indexOf('\n')), part.slice(part.indexOf('\n') + 1)]));
}

export function packDirectory(path: string, pieceBytes?: number): string {
  const names = readdirSync(path, { recursive: true, encoding: 'utf8' })
    .filter((name) => statSync(join(path, name)).isFile())
    .sort();
  return writeFiles(names.map((name) => sparseFile(name, new Uint8Array(readFileSync(join(path, name))), pieceBytes)));
}

/** Replaces the directory at `path` with the packed one. */
export function unpackDirectory(packed: string, path: string): void {
  rmSync(path, { recursive: true, force: true });
  mkdirSync(path, { mode: 0o700 });
  for (const { file, sizeBytes, pieces } of readFiles(packed)) {
    mkdirSync(dirname(join(path, file)), { recursive: true });
    const descriptor = openSync(join(path, file), 'w');
    ftruncateSync(descriptor, sizeBytes);
    for (const { offset, bytes } of pieces) writeSync(descriptor, bytes, 0, bytes.length, offset);
    closeSync(descriptor);
  }
}
