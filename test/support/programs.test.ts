import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';
import { temporaryDirectory } from './files.ts';
import { findProgram } from './programs.ts';

const directory = temporaryDirectory();
afterAll(directory.remove);
writeFileSync(join(directory.path, 'widget'), '', { mode: 0o644 });
writeFileSync(join(directory.path, 'widget-stable'), '', { mode: 0o755 });
const wanted = { names: ['widget', 'widget-stable'], variable: 'WIDGET', install: 'apt-get install widget' };
const skip = (note?: unknown): never => {
  throw new Error(`skipped: ${note}`);
};

test('finds the first executable name on PATH', () => {
  expect(findProgram(wanted, { PATH: directory.path }).path).toBe(join(directory.path, 'widget-stable'));
});

test('prefers the variable and rejects a wrong value', () => {
  expect(findProgram(wanted, { PATH: directory.path, WIDGET: process.execPath }).path).toBe(process.execPath);
  expect(() => findProgram(wanted, { PATH: directory.path, WIDGET: '/missing' })).toThrow(/WIDGET.*\/missing/);
});

test('a missing program skips the test with a hint, and fails it under CI', () => {
  const warn = vi.spyOn(console, 'warn').mockReturnValue();
  expect(() => findProgram(wanted, {}).require({ skip })).toThrow(/^skipped: .*apt-get install widget/);
  expect(() => findProgram(wanted, { CI: 'true' }).require({ skip })).toThrow(/^CI must run this test/);
  expect(warn).toHaveBeenCalledOnce();
});
