import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { configDefaults, defineConfig } from 'vitest/config';

// Tests run from source, so that a failing line is the line somebody wrote; the built output is
// exercised by the end-to-end tests, which start the same `kimberlite` an operator would.
const source = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const rooms = ['base', 'kernel', 'vsr', 'log', 'wire', 'host', 'replay', 'client', 'node', 'dashboard', 'drill', 'cli'];

// These look at memory, processor time or pauses: a neighbour would be measured with them.
const measuring = ['test/bad-input/pressure.test.ts', 'test/idle-work.test.ts', 'test/failover/failover.test.ts'];

export default defineConfig({
  resolve: {
    alias: [
      ...rooms.map((room) => ({
        find: new RegExp(`^@kimberlite/${room}$`),
        replacement: source(`./packages/${room}/src/index.ts`),
      })),
      { find: '@kimberlite/wire/client', replacement: source('./packages/wire/src/client/index.ts') },
      { find: /^@kimberlite\/sim$/, replacement: source('./sim/src/index.ts') },
    ],
  },
  test: {
    testTimeout: 120_000,
    hookTimeout: 60_000,
    projects: [
      {
        extends: true,
        test: {
          name: 'rooms',
          include: ['packages/*/test/**/*.test.ts', 'sim/test/**/*.test.ts'],
          maxWorkers: availableParallelism(),
          sequence: { groupOrder: 0 },
        },
      },
      {
        // Whole clusters of real processes. Most of their time they wait, for an election or a disk: two at once.
        extends: true,
        test: {
          name: 'house',
          include: ['test/**/*.test.ts'],
          exclude: [...configDefaults.exclude, ...measuring],
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: { name: 'alone', include: measuring, maxWorkers: 1, sequence: { groupOrder: 2 } },
      },
    ],
  },
});
