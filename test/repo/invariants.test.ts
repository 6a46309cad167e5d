import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { packageDirectory, sourceFilesOf } from '../support/source-files.ts';

// A README lists each invariant with its checks, in the form `Assertion: [its message](its file)`.

/** For each kind of check, the pattern of the source that precedes its quoted name. */
const declarations: Record<string, string> = {
  Assertion: String.raw`\bassert\([^;]*`,
  'Simulator assertion': String.raw`\bassert\([^;]*`,
  Test: String.raw`(?:\btest|\bit|\))\(\s*`,
  Checker: 'name: ',
};

function exists(directory: string, check: string): boolean {
  const [, kind = '', name = '', file = ''] = /^([\w ]+): \[(.+)\]\((.+)\)$/.exec(check) ?? [];
  const declaration = declarations[kind];
  if (declaration === undefined) return false;
  // A value in a message is written as an ellipsis.
  const source = readFileSync(join(directory, file), 'utf8').replace(/\$\{[^}]*\}|%[is]/g, '…');
  const escaped = name.replace(/[.*+?^${}()|[\]\\]/g, String.raw`\$&`);
  return new RegExp(`${declaration}(['"\`])${escaped}\\1`).test(source);
}

describe.each(['vsr', 'log', 'host', 'kernel'])('the README of %s', (name) => {
  const directory = packageDirectory(name);
  const sections = readFileSync(join(directory, 'README.md'), 'utf8').split('\n## ');
  const section = sections.find((text) => text.startsWith('Invariants\n')) ?? '';
  const rows = (section.match(/^\|.*/gm) ?? []).slice(2).map((line) => {
    const [, folder = '', , checks = ''] = line.split('|').map((cell) => cell.trim());
    return { folder: folder.replaceAll('`', ''), checks: checks.split('<br>') };
  });

  it('states an invariant for every folder', () => {
    const folders = sourceFilesOf(name).map(({ path }) => dirname(path));
    expect(new Set(['.', ...rows.map(({ folder }) => folder)])).toEqual(new Set(folders));
  });

  it('names an existing check for every invariant', () => {
    expect(rows.flatMap(({ checks }) => checks).filter((check) => !exists(directory, check))).toEqual([]);
  });
});

const hostFoldersUsedBy = (folder: string): Set<string> =>
  new Set(sourceFilesOf('host').flatMap(({ path, imports }) => (dirname(path) === folder ? imports.map(dirname) : [])));

it("the host's context imports no other folder", () => {
  expect(hostFoldersUsedBy('context')).toEqual(new Set(['context']));
});

it('live queries import watches, and never the reverse', () => {
  expect(hostFoldersUsedBy('live')).toContain('watches');
  expect(hostFoldersUsedBy('watches')).not.toContain('live');
});
