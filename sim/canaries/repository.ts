import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The root of the checkout, without a trailing slash, whether this file runs from source or from the build. */
export function repositoryRoot(): string {
  let directory = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(directory, 'pnpm-workspace.yaml'))) {
    const above = dirname(directory);
    if (above === directory)
      throw new Error('canaries patch the built output of the repository; run this command in a checkout');
    directory = above;
  }
  return directory;
}
