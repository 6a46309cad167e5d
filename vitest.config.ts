import { availableParallelism } from 'node:os';
import { dirname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { configDefaults, defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

const root = dirname(fileURLToPath(import.meta.url));

/** These replace modules, which works only on source that Vitest loads itself. */
const mocking = [
  'packages/kernel/test/revocation.test.ts',
  'packages/kernel/test/small-limits.test.ts',
  'packages/node/test/format-node.test.ts',
  'packages/wire/test/stored-reply.test.ts',
  'sim/test/performance-phase.test.ts',
];

/** These observe memory, CPU time or pauses, so they run alone. */
const measuring = ['test/e2e/bad-input/overload.alone.test.ts', 'test/e2e/cluster/idle-work.alone.test.ts'];

/** The longest end-to-end tests. They start first, so that no worker idles while the last one finishes. */
const longest = [
  'test/e2e/install/tarballs.test.ts',
  'test/e2e/drills/failover.test.ts',
  'test/e2e/drills/scenarios.test.ts',
  'test/e2e/cli/dev-stop.test.ts',
  'test/e2e/sim/short-campaign.test.ts',
];

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const isLong = ({ moduleId }: TestSpecification): number => Number(longest.some((path) => moduleId.endsWith(path)));
    const group = ({ project }: TestSpecification): number => project.config.sequence.groupOrder;
    return (await super.sort(files)).sort((a, b) => group(a) - group(b) || isLong(b) - isLong(a));
  }
}

/** Slow package tests, which `npm run test:unit` leaves out. */
const slow = [
  'sim/test/**/*.test.ts',
  'packages/log/test/{*crash,checkpoint,damage,erasure,power-loss,single-faults,scrub*,trim,very-many}.test.ts',
  'packages/kernel/test/{big-work,bounds,checkpoint,flipped-state,histories/*,large-queries,memory,properties,sqlite/*}.test.ts',
  'packages/client/test/{lost-answers,session-chaos}.test.ts',
  'packages/cli/test/{import-rows,lines,members,output,rejected-work,sim-failure}.test.ts',
  'packages/host/test/{health,heap-guard,watches}.test.ts',
  'packages/node/test/{client-network,peer-network,start-node}.test.ts',
  'packages/wire/test/{bodies,frames,kernel-state-machine}.test.ts',
  'packages/vsr/test/{walk,conflicting-states,damaged-restarts,random-corruption,member-mishaps,failover}.test.ts',
];

/** The source file that an import of workspace code names, or null for any other import. */
function sourceOf(specifier: string, importer: string): string | null {
  if (specifier === '@kimberlite/wire/client') return `${root}/packages/wire/src/client/index.ts`;
  if (specifier === '@kimberlite/client/embedded') return `${root}/packages/client/src/embedded.ts`;
  if (specifier === '@kimberlite/client/machine') return `${root}/packages/client/src/machine/index.ts`;
  if (specifier === '@kimberlite/sim/front-end') return `${root}/sim/src/front-end/index.ts`;
  if (specifier === '@kimberlite/drill/front-end') return `${root}/packages/drill/src/front-end/index.ts`;
  if (specifier === '@kimberlite/machine/runtime') return `${root}/packages/machine/src/runtime/index.ts`;
  const name = /^@kimberlite\/([\w-]+)$/.exec(specifier)?.[1];
  if (name !== undefined) return `${root}/${name === 'sim' ? 'sim' : `packages/${name}`}/src/index.ts`;
  const path = specifier.startsWith('.') ? resolve(dirname(importer), specifier) : '';
  return /^\/(sim|packages\/[\w-]+)\/src\/.*\.ts$/.test(path.slice(root.length)) ? path : null;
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

function project(name: string, test: object, fromBuild = process.env['TEST_FROM_BUILD'] === '1') {
  return {
    plugins: [workspace(fromBuild)],
    test: {
      name,
      setupFiles: [`${root}/test/support/property-seed.ts`],
      testTimeout: 120_000,
      hookTimeout: 60_000,
      maxWorkers: availableParallelism(),
      server: { deps: { external: [/\/dist\/.*\.js$/] } },
      ...test,
    },
  };
}

const without = (...files: string[]): string[] => [...configDefaults.exclude, ...files];

export default defineConfig({
  test: {
    sequence: { sequencer: LongestFirst },
    projects: [
      project('unit', {
        include: ['packages/*/test/**/*.test.ts'],
        exclude: without(...mocking, ...slow),
      }),
      project('mocking', { include: mocking }, false),
      project('slow', { include: slow, exclude: without(...mocking) }),
      // Clusters of real processes.
      project('end-to-end', {
        include: ['test/**/*.test.ts'],
        exclude: without(...measuring),
        maxWorkers: 2,
        sequence: { groupOrder: 1 },
      }),
      project('measuring', { include: measuring, maxWorkers: 1, sequence: { groupOrder: 2 } }),
    ],
  },
});
