import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test, vi } from 'vitest';
import { type FaultKind, faultKinds, type RunOptions } from '../src/options.ts';
import { runSeed } from '../src/run.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { sample } from './sample.ts';

// Each case can take about a minute of simulated time.
vi.setConfig({ testTimeout: 300_000 });

// Each file is a seed that once found a real bug: its name, what was wrong, and the options of the run.
interface Regression {
  readonly bug: string;
  readonly seed: number;
  readonly startVersion: number;
  readonly upgradesVia?: readonly number[];
  readonly nodes?: number;
  readonly faults?: readonly string[];
  readonly seconds?: number;
  /** Of the run that found it, where its draws must not change any more. */
  readonly plan?: RunOptions['plan'];
  readonly script?: RunOptions['script'];
}

const folder = fileURLToPath(new URL('../regressions/', import.meta.url));
const files = readdirSync(folder).filter((name) => name.endsWith('.json'));
const isFault = (name: string): name is FaultKind => faultKinds.some((kind) => kind === name);

test.skipIf(files.length === 0).each(sample(files, 6))('%s stays fixed', (name) => {
  const { bug, seed, startVersion, upgradesVia, nodes, faults, seconds, plan, script }: Regression = JSON.parse(
    readFileSync(`${folder}${name}`, 'utf8'),
  );
  expect(bug).not.toBe('');
  const options = {
    startVersion,
    ...(upgradesVia === undefined ? {} : { upgradesVia }),
    ...(nodes === undefined ? {} : { nodes }),
    ...(faults === undefined ? {} : { faults: faults.filter(isFault) }),
    ...(seconds === undefined ? {} : { seconds }),
    ...(plan === undefined ? {} : { plan }),
    ...(script === undefined ? {} : { script }),
  };
  expect(runSeed(seed, options, platformHasher).failure).toBeNull();
});

test('the regressions folder exists', () => {
  expect(Array.isArray(files)).toBe(true);
});

test('a repeated key that is chained to a call which did not fit its op does not count as executed', () => {
  expect(runSeed(1_200_000_186, { actions: false }, platformHasher).failure).toBeNull();
});

test('a fork does not count as stale after an op in flight has set a timer, which records its session', () => {
  expect(runSeed(3_512_883_340, { endsWhenCalm: true }, platformHasher).failure).toBeNull();
});
