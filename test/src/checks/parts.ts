// Every check of the repository, as a list of named parts. CONTRIBUTING.md describes the three stages.
import { readText } from './checkout.ts';

/** Each stage includes those before it: `npm test`, `.ci/run` and `npm run release-check`. */
export const stages = ['test', 'ci', 'release'] as const;
export type Stage = (typeof stages)[number];

export type Step =
  /** Passes if it exits with 0. */
  | { readonly type: 'command'; readonly name: string; readonly command: readonly string[] }
  /** Passes if each file runs, and no test fails. */
  | { readonly type: 'tests'; readonly files: readonly string[]; readonly flags?: readonly string[] }
  /** Runs every `of`th canary, from the `index`th. */
  | { readonly type: 'canaries'; readonly index: number; readonly of: number };

/** A part takes about an hour at most on two slow cores, so that a release can be checked in pieces. */
export interface Part {
  readonly name: string;
  readonly stage: Stage;
  readonly steps: readonly Step[];
  readonly env?: Readonly<Record<string, string>>;
}

const patterns = {
  core: /^packages\/(base|language|kernel|adapter|vsr|log|host)\/test\/.*(?<!\.slow|\.mock|\.alone)\.test\.ts$/,
  smoke: /^test\/e2e\/(smoke\/.*|sim\/campaign\.test\.ts)$/,
  tools: /^test\/e2e\/(browser|cli|drills|health|install|kubernetes|react|sim)\//,
  // These use the fast paths, and must pass without them too.
  bypassed: /^test\/e2e\/(smoke\/|http\/(?!fast-paths|bursts))/,
  long: /\.long\.test\.ts$/,
  hosts: /^test\/hosts\//,
  upgrade: /\.run\.ts$/,
};

export const isOnHosts = (path: string): boolean => patterns.hosts.test(path);
export const isUpgrade = (path: string): boolean => patterns.upgrade.test(path);

type Group = 'quick' | 'packages' | 'clusters' | 'tools' | 'hosts' | 'release';

/** The part of `.ci/run` that runs a test file, or `release` if none does. */
export function groupOf(path: string): Group {
  if (patterns.long.test(path) || isUpgrade(path)) return 'release';
  if (isOnHosts(path)) return 'hosts';
  if (patterns.core.test(path) || patterns.smoke.test(path)) return 'quick';
  if (!path.startsWith('test/')) return 'packages';
  return patterns.tools.test(path) ? 'tools' : 'clusters';
}

const tests = (files: readonly string[]): Step => ({ type: 'tests', files });
const command = (name: string, ...words: string[]): Step => ({ type: 'command', name, command: words });
const kimberlite = (...args: string[]): Step =>
  command(args.join(' '), 'node', 'packages/cli/bin/kimberlite.js', ...args);
const script = (name: string): Step => command(name, 'npm', 'run', name);

/** The build has checked the types of the source. */
const staticChecks = [
  command("the SDK's public types", 'node', 'node_modules/typescript/bin/tsc', '-p', 'tsconfig.sdk-types.json'),
  script('lint'),
  script('format:check'),
];

function ciParts(files: readonly string[]): Part[] {
  const testsOf = (group: Group): Step => tests(files.filter((path) => groupOf(path) === group));
  const again = (pattern: RegExp): Step =>
    tests(files.filter((path) => pattern.test(path) && groupOf(path) !== 'release'));
  return [
    { name: 'quick', stage: 'test', steps: [...staticChecks, testsOf('quick')] },
    { name: 'packages', stage: 'ci', steps: [testsOf('packages')] },
    { name: 'clusters', stage: 'ci', steps: [testsOf('clusters')] },
    { name: 'tools', stage: 'ci', steps: [testsOf('tools')] },
    { name: 'first-day', stage: 'ci', steps: [testsOf('hosts')] },
    { name: 'no-fast-paths', stage: 'ci', env: { KIMBERLITE_NO_FAST_PATHS: '1' }, steps: [again(patterns.bypassed)] },
  ];
}

const allCases = { TEST_ALL_CASES: '1' };

/** Names the part of a file that only a release runs: one for each upgrade, test on hosts, or folder of long tests. */
function releasePartOf(path: string): string {
  const file = path.replace(/^.*\/|\..*$/g, '');
  if (isUpgrade(path)) return `upgrade-${file}`;
  if (isOnHosts(path)) return `hosts-${file}`;
  return `long-${/^test\/(?:e2e\/)?([\w-]+)\//.exec(path)?.[1] ?? 'packages'}`;
}

function longParts(files: readonly string[]): Part[] {
  const long = files.filter((path) => groupOf(path) === 'release');
  return [...new Set(long.map(releasePartOf))].sort().flatMap((name): Part | Part[] => {
    const own = long.filter((path) => releasePartOf(path) === name);
    const env = name === 'hosts-soak' ? { TEST_SOAK_MINUTES: '60', ...allCases } : allCases;
    // One drill can saturate two cores, so these files run one at a time.
    if (name === 'long-drills') return { name, stage: 'release', env, steps: own.map((path) => tests([path])) };
    if (name !== 'hosts-drills') return { name, stage: 'release', env, steps: [tests(own)] };
    // Its two tests take half an hour each. The second pattern also selects any test that is added.
    return ['on 5 hosts', '^(?!.*on 5 hosts)'].map((pattern, index) => ({
      name: `${name}-${index + 1}`,
      stage: 'release',
      env,
      steps: [{ type: 'tests', files: own, flags: ['-t', pattern] }],
    }));
  });
}

const canaryParts = 4;

function releaseParts(files: readonly string[]): Part[] {
  const release = (name: string, ...steps: Step[]): Part => ({ name, stage: 'release', steps });
  const ordinary = files.filter((path) => !['release', 'hosts'].includes(groupOf(path)));
  const sampled = ordinary.filter((path) => /TEST_ALL_CASES|\/sample\.ts'/.test(readText(path)));
  // Limit the rate and the noise, because the default load saturates two cores. The delays that `noisy-tenant` measures
  // would then include long waits for a core.
  // `--all` skips `power-cut` where it cannot mount, but naming it makes that a failure.
  const drills = (nodes: number, rate: number): Part =>
    release(
      `drills-${nodes}`,
      ...[['--all', '--noise=2'], ['power-cut']].map((which) =>
        kimberlite('drill', ...which, '--rounds=1', `--nodes=${nodes}`, `--rate=${rate}`),
      ),
    );
  // Packing leaves copies of the packages, which the tests of later parts would load.
  const removeCopies = command('removing the packed copies', 'rm', '-rf', 'dist/node_modules');
  return [
    ...longParts(files),
    drills(3, 500),
    drills(5, 200),
    { env: allCases, ...release('all-cases', tests(sampled), kimberlite('sim', '--seed=1', '--runs=20')) },
    ...Array.from({ length: canaryParts }, (_, index) =>
      release(`canaries-${index + 1}`, { type: 'canaries', index, of: canaryParts }),
    ),
    release('install', script('pack:release'), removeCopies, script('check:git-install')),
  ];
}

export const partsOf = (files: readonly string[]): Part[] => [...ciParts(files), ...releaseParts(files)];

/** A name that ends with `*` selects every part that starts with the rest. Throws if a name selects nothing. */
export function partsNamed(parts: readonly Part[], names: readonly string[]): Part[] {
  const selected = names.flatMap((name) => {
    const found = parts.filter((part) =>
      name.endsWith('*') ? part.name.startsWith(name.slice(0, -1)) : part.name === name,
    );
    if (found.length === 0)
      throw new UsageError(`There is no part "${name}". Choose from: ${parts.map((part) => part.name).join(' ')}`);
    return found;
  });
  return [...new Set(selected)];
}

/** A mistake in the command line or the checkout. Its message is all that the user needs. */
export class UsageError extends Error {}
