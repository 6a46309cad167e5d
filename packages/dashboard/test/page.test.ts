import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

it('the source never turns text into markup or code', () => {
  const source = new URL('../src/', import.meta.url);
  const files = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((file) => /\.tsx?$/.test(file));
  expect(files).toContain('page.ts');
  const sinks = /innerHTML|outerHTML|insertAdjacentHTML|document\.write|\beval\b/i;
  expect(files.filter((file) => sinks.test(readFileSync(new URL(file, source), 'utf8')))).toEqual([]);
});
