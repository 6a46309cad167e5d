import { mkdirSync, realpathSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { repository } from './files.ts';

/** Lends the examples the libraries that a user would install, because the project has no access to a registry. */
export function linkLibraries(examples: string): void {
  const owners = { react: 'test', 'react-dom': 'test', '@types/react': 'test', '@types/react-dom': 'test' };
  for (const [name, owner] of Object.entries({
    ...owners,
    '@aws-sdk': 'test',
    hono: 'test',
    valibot: 'test',
    '@types/node': '.',
    'better-auth': '.',
    'fast-check': '.',
  })) {
    const link = join(examples, 'node_modules', name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(realpathSync(join(repository, owner, 'node_modules', name)), link);
  }
}
