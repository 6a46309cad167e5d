import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { v8Options } from '../src/platform/v8-options.ts';

it('uses only options that this V8 knows, and none on a version that was not checked', () => {
  const options = v8Options(process.versions.v8);
  expect(execFileSync(process.execPath, [...options, '--print', '1'], { encoding: 'utf8' })).toBe('1\n');
  expect(v8Options('140.1')).toEqual([]);
});

it('keeps the records of requests in the young generation', () => {
  expect(v8Options(process.versions.v8)).toContain('--no-allocation-site-pretenuring');
});
