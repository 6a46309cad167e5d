import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { v8Options } from '../src/platform/v8-options.ts';

it('uses only options that this V8 knows, and none on a version that was not checked', () => {
  const options = v8Options(process.versions.v8);
  expect(execFileSync(process.execPath, [...options, '--print', '1'], { encoding: 'utf8' })).toBe('1\n');
  expect(v8Options('11.3.244.8-node.38')).not.toEqual([]);
  expect(v8Options('110.1')).toEqual([]);
});

it.each(['11.3', '12.4', '13.6'])('V8 %s keeps the records of requests in the young generation', (version) => {
  expect(v8Options(version)).toContain('--no-allocation-site-pretenuring');
});
