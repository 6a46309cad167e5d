import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { applyEnvFile } from '../src/dev/env-file.ts';

const directory = mkdtempSync(join(tmpdir(), 'kimberlite-env-'));
afterAll(() => rmSync(directory, { recursive: true }));

test.each(['utf8', 'utf16le'])("a file in %s adds only the application's missing variables", (encoding) => {
  const path = join(directory, '.env');
  const lines = [
    'KEY="é #1"',
    '  # OLD=1',
    '  ',
    'export HOST=a',
    'SET=file',
    'KIMBERLITE_TOKEN=t',
    'NODE_OPTIONS=--inspect',
  ];
  writeFileSync(path, `\ufeff${lines.join('\r\n')}`, encoding);
  const environment = { SET: '' };
  expect(applyEnvFile(path, environment)).toContain('2 of the 5');
  expect(environment).toEqual({ KEY: 'é #1', HOST: 'a', SET: '' });
});

test('a missing file and a directory are ignored', () => {
  expect([join(directory, 'missing'), directory].map((path) => applyEnvFile(path, {}))).toEqual([null, null]);
});

test('values stay whole, and a placeholder is named without its value', () => {
  const path = join(directory, '.env');
  const lines = [
    'FROM="My Shop" <shop@example.com>',
    'EMPTY= ',
    'KEY=1',
    'JSON="{"a":1}"',
    'PEM="a',
    'b\\nc"',
    'URL=secret@${HOST}',
  ];
  writeFileSync(path, lines.join('\r\n'));
  const environment = {};
  const note = applyEnvFile(path, environment);
  expect(environment).toEqual({
    FROM: '"My Shop" <shop@example.com>',
    EMPTY: '',
    KEY: '1',
    JSON: '{"a":1}',
    PEM: 'a\nb\nc',
    URL: 'secret@${HOST}',
  });
  expect(note).toContain('warning: URL contains');
  expect(note).not.toContain('secret');
});
