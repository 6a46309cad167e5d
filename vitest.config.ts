import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { configDefaults, defineConfig } from 'vitest/config';
import type { VitestPluginContext } from 'vitest/node';
import { LongestFirst, timesRecorder } from './test/support/runner/file-times.ts';
import { isQuiet, measuredPool } from './test/support/runner/measured-pool.ts';
import { overlappingPool, running } from './test/support/runner/overlapping-pool.ts';
import { Progress } from './test/support/runner/progress.ts';
import { type Sharing, sharedPool } from './test/support/runner/shared-pool.ts';

const root = dirname(fileURLToPath(import.meta.url));

// Node would parse these certificates at every start. Only the build of an earlier release needs them.
process.env['INSTALL_CA_CERTS'] ||= process.env['NODE_EXTRA_CA_CERTS'] ?? '';
delete process.env['NODE_EXTRA_CA_CERTS'];

// The tests start thousands of processes, which share their compiled code.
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

const setupFiles = [`${root}/test/support/property-seed.ts`, `${root}/test/support/compile-cache.ts`];

/** Loading the packages takes longer than most files' tests, so files share a process while they leave it clean. */
const shared = (sharing: Sharing) => ({
  isolate: false,
  pool: sharedPool(sharing),
  setupFiles: [...setupFiles, `${root}/test/support/runner/report-clean.ts`],
});
const sharedByPackages = shared({ runningMin: running.packages.min, filesMax: Infinity });
// A process keeps its reserved ports until it ends, and all processes together have 600 blocks of them.
const sharedByClusters = shared({ runningMin: running.clusters.min, filesMax: 6 });

/**
 * By default, a test's process spends a fifth of its CPU time on full collections: its heap starts small, and simulated
 * disks are arrays outside it. A later V8 may lack these flags. Tests of real nodes keep the defaults, because a node
 * starts collections by allocating such an array.
 */
const fewerCollections = process.versions.v8.startsWith('14.')
  ? [
      '--external-memory-accounted-in-global-limit',
      '--initial-old-space-size=256',
      '--min-semi-space-size=16',
      '--single-threaded-gc',
    ]
  : [];

const reporters = [
  ...(isQuiet ? [new Progress()] : []),
  ...(process.env['TEST_UPDATE_TIMES'] === '1' ? [timesRecorder] : []),
];

/** A plugin, because reporters on the command line replace those of the configuration. */
const addReporters = {
  name: 'add-reporters',
  configureVitest({ vitest: { config } }: VitestPluginContext): void {
    for (const reporter of reporters) if (!config.reporters.includes(reporter)) config.reporters.push(reporter);
  },
};

function project(name: string, test: { exclude?: string[] } & Record<string, unknown>, fromSource = false) {
  const skipped = process.env['TEST_ALL_CASES'] === '1' ? [] : [named('long')];
  return {
    plugins: [workspace(!fromSource && process.env['TEST_FROM_BUILD'] === '1'), addReporters],
    test: {
      name,
      // The cache would keep imports that were resolved to the source for a run on the build, and the reverse.
      fsModuleCache: false,
      pool: overlappingPool,
      setupFiles,
      testTimeout: 120_000,
      hookTimeout: 60_000,
      // A busy machine can exceed the default of one second.
      expect: { poll: { timeout: 30_000 } },
      maxWorkers: running.packages.max,
      server: { deps: { external: [/\/dist\/.*\.js$/] } },
      ...test,
      exclude: [...configDefaults.exclude, ...skipped, ...(test.exclude ?? [])],
    },
  };
}

/** These packages are pure, so their unit tests always share a process. */
const pure = 'packages/{base,language,kernel,vsr,log,host}/test/**';
const core = `${pure}/*.test.ts`;
const notUnit = [named('slow'), named('long'), named('mock'), named('alone')];

const alone = { pool: measuredPool, maxWorkers: 1 };
const onHosts = 'test/hosts/**/*.test.ts';

/** A project says how its files run. `test/src/checks/parts.ts` says which command runs them. */
const projects = [
  project('unit-core', { include: [core], exclude: notUnit, isolate: false, execArgv: fewerCollections }),
  project('unit', { include: ['packages/*/test/**/*.test.ts'], exclude: [core, ...notUnit], ...sharedByPackages }),
  // Replacing a module works only on source that Vitest loads itself.
  project('mocking', { include: [named('mock')] }, true),
  project('simulated', {
    include: [`${pure}/*.{slow,long}.test.ts`, 'sim/test/**/*.test.ts'],
    exclude: [named('mock')],
    execArgv: fewerCollections,
    ...sharedByPackages,
  }),
  project('slow', { include: ['packages/*/test/**/*.{slow,long}.test.ts'], exclude: [pure], ...sharedByPackages }),
  project('end-to-end', {
    include: ['test/**/*.test.ts'],
    exclude: [named('alone'), onHosts],
    ...sharedByClusters,
    maxWorkers: running.clusters.max,
    sequence: { groupOrder: 1 },
  }),
  project('measuring', { include: [named('alone')], ...alone, sequence: { groupOrder: 2 } }),
];

// The files share one workstation, which has one lab at a time.
const hosts = project('hosts', { include: [onHosts], ...alone, testTimeout: 1_800_000, hookTimeout: 600_000 });

export default defineConfig({
  test: { sequence: { sequencer: LongestFirst }, projects: process.env['TEST_PART'] === 'hosts' ? [hosts] : projects },
});
