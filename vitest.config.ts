import { existsSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { configDefaults, defineConfig } from 'vitest/config';
import type { VitestPluginContext } from 'vitest/node';
import { LongestFirst, timesRecorder } from './test/support/file-times.ts';
import { sharedPool } from './test/support/shared-pool.ts';

const root = dirname(fileURLToPath(import.meta.url));

// Node 20 parses these certificates and all of its own at every start. Only the build of an earlier release needs them.
process.env['INSTALL_CA_CERTS'] ||= process.env['NODE_EXTRA_CA_CERTS'] ?? '';
delete process.env['NODE_EXTRA_CA_CERTS'];

// The tests start thousands of processes. From Node 22 on, these share their compiled code.
process.env['NODE_COMPILE_CACHE'] ??= join(root, 'node_modules/.cache/compiled');

// A test's file name says how it runs; test/README.md has the table.
const named = (kind: 'slow' | 'mock' | 'alone' | 'long'): string => `{packages,sim,test}/**/*.${kind}.test.ts`;

/** The source file that an import of workspace code names, or null for any other import. */
function sourceOf(specifier: string, importer: string): string | null {
  const [, name, entry = ''] = /^@kimberlite\/([\w-]+)(\/.+)?$/.exec(specifier) ?? [];
  if (name === undefined) {
    const path = specifier.startsWith('.') ? resolve(dirname(importer), specifier) : '';
    return /^\/(sim|packages\/[\w-]+)\/src\/.*\.ts$/.test(path.slice(root.length)) ? path : null;
  }
  const directory = join(root, name === 'sim' ? 'sim' : `packages/${name}`);
  const manifest = join(directory, 'package.json');
  const built = existsSync(manifest) && JSON.parse(readFileSync(manifest, 'utf8')).exports[`.${entry}`]?.default;
  return typeof built === 'string' ? join(directory, built.replace('dist/', 'src/').replace(/\.js$/, '.ts')) : null;
}

/**
 * `npx vitest` loads workspace code from source, so it needs no build. `npm test` has just built, and lets Node load the
 * output directly: that is faster than Vitest's loader, and it is the code that ships.
 */
const workspace = (fromBuild: boolean) => ({
  name: 'workspace',
  enforce: 'pre' as const,
  resolveId(specifier: string, importer = root): string | null {
    const source = sourceOf(specifier, importer);
    if (source === null || !fromBuild) return source;
    return root + source.slice(root.length).replace('/src/', '/dist/').replace(/\.ts$/, '.js');
  },
});

const propertySeed = `${root}/test/support/property-seed.ts`;

/** Loading the packages takes longer than most files' tests, so files share a process while they leave it clean. */
const shared = { isolate: false, pool: sharedPool, setupFiles: [propertySeed, `${root}/test/support/report-clean.ts`] };

/** A plugin, because reporters on the command line replace those of the configuration. */
const recordTimes = {
  name: 'record-times',
  configureVitest({ vitest: { config } }: VitestPluginContext): void {
    if (process.env['UPDATE_TIMES'] === '1' && !config.reporters.includes(timesRecorder))
      config.reporters.push(timesRecorder);
  },
};

function project(name: string, test: { exclude?: string[] } & Record<string, unknown>, fromSource = false) {
  const skipped = process.env['TEST_ALL_CASES'] === '1' ? [] : [named('long')];
  return {
    plugins: [workspace(!fromSource && process.env['TEST_FROM_BUILD'] === '1'), recordTimes],
    test: {
      name,
      setupFiles: [propertySeed],
      testTimeout: 120_000,
      hookTimeout: 60_000,
      // A busy machine can exceed the default of one second.
      expect: { poll: { timeout: 30_000 } },
      maxWorkers: availableParallelism(),
      server: { deps: { external: [/\/dist\/.*\.js$/] } },
      ...test,
      exclude: [...configDefaults.exclude, ...skipped, ...(test.exclude ?? [])],
    },
  };
}

/** A few simulator seeds, and one cluster with functions and live queries through failovers. */
const smoke = ['test/e2e/sim/campaign.test.ts', 'test/e2e/watch/live-calls.test.ts'];

/** These packages are pure, so their unit tests always share a process. */
const core = 'packages/{base,language,kernel,vsr,log,host}/test/**/*.test.ts';
const notUnit = [named('slow'), named('long'), named('mock'), named('alone')];

/** The tools around a cluster. On a slow host, `.ci/run` tests them after everything else. */
const tools = 'test/e2e/{browser,cli,drills,health,install,kubernetes,react,sim}/**/*.test.ts';

const onHosts = 'test/hosts/**/*.test.ts';

const clusters = { maxWorkers: 2, sequence: { groupOrder: 1 } };

/** The tests of `npm test`, `npm run test:rest` and `npm run test:hosts`. */
const parts = {
  quick: [
    project('unit-core', { include: [core], exclude: notUnit, isolate: false }),
    project('unit', { include: ['packages/*/test/**/*.test.ts'], exclude: [core, ...notUnit], ...shared }),
    project('smoke', { include: smoke, ...clusters }),
  ],
  rest: [
    // Clusters of real processes. They come first because they often wait, and `.ci/run` starts other tests beside them.
    project('end-to-end', {
      include: ['test/**/*.test.ts'],
      exclude: [named('alone'), onHosts, tools, ...smoke],
      ...clusters,
    }),
    project('tools', { include: [tools], exclude: [named('alone'), ...smoke], ...clusters }),
    // Replacing a module works only on source that Vitest loads itself.
    project('mocking', { include: [named('mock')], sequence: { groupOrder: 2 } }, true),
    project('slow', {
      include: ['packages/*/test/**/*.{slow,long}.test.ts', 'sim/test/**/*.test.ts'],
      exclude: [named('mock')],
      sequence: { groupOrder: 2 },
      ...shared,
    }),
    project('measuring', { include: [named('alone')], maxWorkers: 1, sequence: { groupOrder: 3 } }),
  ],
  // The files share one workstation, which has one lab at a time.
  hosts: [project('hosts', { include: [onHosts], maxWorkers: 1, testTimeout: 1_800_000, hookTimeout: 600_000 })],
};
const part = process.env['TEST_PART'];

export default defineConfig({
  test: {
    sequence: { sequencer: LongestFirst },
    projects: part === 'quick' || part === 'rest' || part === 'hosts' ? parts[part] : [...parts.quick, ...parts.rest],
  },
});
