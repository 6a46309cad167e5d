import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { NodeSecrets } from '../src/secrets/node-secrets.ts';
import { redactSecrets } from '../src/secrets/redact.ts';
import { formatSecrets, parseSecrets, problemOfSecrets, secretsDigest } from '../src/secrets/secrets-file.ts';

const salt = 'a'.repeat(32);
const secretsOf = (values: object) => ({ values: new Map(Object.entries(values)), salt });
const awkward = fc.string({
  unit: fc.constantFrom(...'A= \t\n\r"\'\\$`#;é🔑', `\n# salt: ${'b'.repeat(32)}\n`),
  size: 'medium',
});

afterEach(() => vi.unstubAllEnvs());

test('any text survives the file, and any file can be read', () => {
  const property = fc.property(awkward, awkward, (A, B) => {
    expect(parseSecrets(formatSecrets(secretsOf({ A, B })))).toEqual({ ...secretsOf({ A, B }), badLine: null });
    const { values } = parseSecrets(A);
    expect(parseSecrets(formatSecrets({ values, salt })).values).toEqual(values);
  });
  fc.assert(property, { numRuns: 1000 });
});

test.each([
  [' A = b c \r\n; B=1\n', { A: 'b c' }, null],
  ['A=a"b" #c\\\nd\\ ', { A: 'a"b" #cd ' }, null],
  ['A=\'\\n\' "\\n\\$"', { A: '\\n\\n$' }, null],
  ['\nexport A=1\nB=', { B: '' }, 2],
  ['A="cut off', {}, 1],
])('reads %j', (text, values, badLine) => {
  expect(parseSecrets(text)).toEqual({ ...secretsOf(values), salt: '', badLine });
});

test.each(['a\0', '\ud800', '\uffff', 'é'.repeat(70_000)])('refuses value %# with which no process starts', (A) => {
  expect(problemOfSecrets(secretsOf({ A }).values)).toContain('A');
});

test('a digest confirms no guess without the salt', () => {
  const digest = (A: string, key: string) => secretsDigest({ ...secretsOf({ A }), salt: key });
  expect(new Set([digest('1', salt), digest('2', salt), digest('1', 'other')]).size).toBe(3);
  expect(digest('1', '')).toBe(digest('2', ''));
});

test('masks values and their parts', () => {
  expect(redactSecrets('"sk_live_12"... on 🔑 4711', ['sk_live_1234567', 'on', '4711'])).toBe(
    '"[secret]"... on 🔑 [secret]',
  );
});

test('keeps the previous values after a refusal or a bad file, and those that need a restart', () => {
  const [path, logger] = [join(directoryForTest(), 'secrets.env'), { write: () => {} }];
  for (const name of ['ONE', 'TWO', 'NODE_X']) vi.stubEnv(name, undefined);
  const seen = () => [process.env.ONE, process.env.TWO, process.env.NODE_X, secrets.warnings()[0]?.code];
  expect(() => new NodeSecrets(path)).toThrow('ENOENT');
  writeFileSync(path, 'ONE=1');
  const secrets = new NodeSecrets(path);
  writeFileSync(path, 'TWO="2');
  expect(secrets.reread(logger)).toBeNull();
  writeFileSync(path, 'TWO=2\nNODE_X=3');
  const change = secrets.reread(logger);
  change.apply();
  change.refuse('no');
  expect(seen()).toEqual(['1', undefined, undefined, 'secrets-reload-failed']);
  change.apply();
  change.accept();
  expect(seen()).toEqual([undefined, '2', undefined, 'secrets-need-restart']);
});
