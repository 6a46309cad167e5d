import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

// The `.run.ts` files build the releases from git history, which needs a full clone and the package registry.
// `npm test` therefore leaves them out.
export default defineConfig({
  root: fileURLToPath(new URL('../../..', import.meta.url)),
  test: {
    globalSetup: ['test/compat/release/builds-directory.ts'],
    // The files share the builds.
    fileParallelism: false,
    include: ['test/**/*.run.ts'],
    // Node loads built code faster than Vitest does.
    server: { deps: { external: [/\/dist\/.*\.js$/] } },
    reporters: ['verbose'],
    testTimeout: 600_000,
    hookTimeout: 900_000,
  },
});
