import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

// The `.run.ts` files build the releases from git history, which needs a full clone and the package registry.
// `npm test` therefore leaves them out.
export default defineConfig({
  root: fileURLToPath(new URL('../../..', import.meta.url)),
  // The tests load the build, and a second copy of the kernel from source would define its rejections twice.
  resolve: { alias: [{ find: /^(\..*)\/src\/(.*)\.ts$/, replacement: '$1/dist/$2.js' }] },
  test: {
    globalSetup: ['test/compat/release/builds-directory.ts'],
    // The files share the builds.
    fileParallelism: false,
    // Each concurrent test may run a cluster.
    maxConcurrency: 2,
    include: ['test/**/*.run.ts'],
    // Node loads built code faster than Vitest does.
    server: { deps: { external: [/\/dist\/.*\.js$/] } },
    reporters: ['verbose'],
    testTimeout: 600_000,
    hookTimeout: 900_000,
  },
});
