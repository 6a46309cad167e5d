import { expect } from 'vitest';
import { cli } from '../../support/cli.ts';

interface Report {
  readonly passed: number;
  readonly failures: readonly { readonly seed: number; readonly kind: string; readonly message: string }[];
}

/** Runs `kimberlite sim` and expects every seed to pass. */
export async function campaign(seed: number, runs: number, ...flags: readonly string[]): Promise<void> {
  const { out, err } = await cli(['sim', '--seed', `${seed}`, '--runs', `${runs}`, '--jobs', '1', '--json', ...flags]);
  const { failures, passed } = JSON.parse(out) as Report;
  expect(failures, err).toEqual([]);
  expect(passed).toBe(runs);
}
