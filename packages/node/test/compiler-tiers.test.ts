import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { earlyOptimizationOptions } from '../src/platform/compiler-tiers.ts';

it('uses only options that this V8 knows, and none on a version that was not checked', () => {
  const options = earlyOptimizationOptions(process.versions.v8);
  expect(execFileSync(process.execPath, [...options, '--print', '1'], { encoding: 'utf8' })).toBe('1\n');
  expect(earlyOptimizationOptions('11.3.244.8-node.38')).not.toEqual([]);
  expect(earlyOptimizationOptions('110.1')).toEqual([]);
});
